// Package etcdtest provides an in-memory etcd cluster for tests. Its members serve gRPC and reject requests like those
// of etcd v3.7. It tracks membership, voting, leadership and lagging learners. It stores no data, and a member that has
// connected once counts as connected forever.
package etcdtest

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"hash/fnv"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// maxLearners is the number of learners that etcd allows at once (--max-learners).
const maxLearners = 1

// Cluster is a fake etcd cluster. It is safe for concurrent use.
type Cluster struct {
	// CA is the CA certificate. Certificate and Key are client credentials. All are PEM.
	CA, Certificate, Key []byte

	server   *tls.Config
	mu       sync.Mutex
	members  []*member
	gone     []*member // removed members, whose servers must still be closed
	leader   *member   // the current or last leader
	fail     func(member, question string) string
	requests []string
	added    int
	// live and inUse are the bytes in each database without and with uncompacted old revisions.
	live, inUse int64
	alarms      []*pb.AlarmMember
}

// member is one member of the cluster.
type member struct {
	id       uint64
	name     string // empty until the member has started
	peerURLs []string
	learner  bool
	behind   bool
	down     bool
	server   *grpc.Server // nil until the member has started
	url      string
	size     int64 // database size in bytes
}

// New returns a cluster of healthy voting members, with the first as leader. Their peer URLs start at
// https://10.0.0.11:2380. The caller must close it.
func New(names ...string) *Cluster {
	c := &Cluster{}
	c.createCredentials()
	for i, name := range names {
		peer := fmt.Sprintf("https://10.0.0.%d:2380", 11+i)
		m := c.add([]string{peer})
		m.learner = false
		c.start(m, name)
	}
	return c
}

// createCredentials creates a CA, and sets c's client credentials and the TLS configuration of its members.
func (c *Cluster) createCredentials() {
	ca, err := pki.NewCA("etcd-ca", pki.ECDSAP256, time.Hour, time.Now())
	if err != nil {
		panic(err) // unreachable, here and below: the inputs are constants
	}

	sign := func(r pki.Request) (certificate, key []byte) {
		r.Algorithm = pki.ECDSAP256
		r.Validity = time.Hour
		key, err := pki.NewKey(r.Algorithm)
		if err != nil {
			panic(err)
		}

		request, err := pki.NewRequest(key)
		if err != nil {
			panic(err)
		}
		certificate, err = pki.Sign(ca, r, request, time.Now())
		if err != nil {
			panic(err)
		}
		return certificate, key
	}

	c.CA = ca.Certificate
	c.Certificate, c.Key = sign(pki.Request{CommonName: "kube-etcd-healthcheck-client", Client: true})
	pair, err := tls.X509KeyPair(sign(pki.Request{CommonName: "member",
		Addresses: []netip.Addr{netip.MustParseAddr("127.0.0.1")}, Server: true}))
	if err != nil {
		panic(err)
	}
	c.server = &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAndVerifyClientCert,
		ClientCAs: c.pool(), MinVersion: tls.VersionTLS12}
}

func (c *Cluster) pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(c.CA)
	return pool
}

// Client returns a TLS configuration with client credentials.
func (c *Cluster) Client() *tls.Config {
	pair, err := tls.X509KeyPair(c.Certificate, c.Key)
	if err != nil {
		panic(err)
	}
	return &tls.Config{RootCAs: c.pool(), Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
}

// Close stops all members.
func (c *Cluster) Close() {
	c.mu.Lock()
	all := slices.Concat(c.members, c.gone)
	c.mu.Unlock()
	for _, m := range all {
		if m.server != nil {
			m.server.Stop()
		}
	}
}

// Start starts or restarts the member with a peer URL, under the given name. The member catches up immediately unless
// SetBehind was called. Start fails if no such member is listed.
func (c *Cluster) Start(name, peerURL string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.members {
		if slices.Contains(m.peerURLs, peerURL) {
			c.start(m, name)
			return nil
		}
	}
	return fmt.Errorf("member %s has not been added: the cluster has none with the peer URL %s", name, peerURL)
}

// start marks a member as running under a name. On the member's first start, it also starts its gRPC server on the
// loopback interface.
func (c *Cluster) start(m *member, name string) {
	m.name = name
	m.down = false
	if m.server != nil {
		return
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}

	m.server = grpc.NewServer(grpc.Creds(credentials.NewTLS(c.server)))
	m.url = "https://" + listener.Addr().String()
	services := handler{cluster: c, member: m}
	pb.RegisterClusterServer(m.server, services)
	pb.RegisterKVServer(m.server, services)
	pb.RegisterMaintenanceServer(m.server, services)
	go func() { _ = m.server.Serve(listener) }() // runs until Close
}

// Stop makes a member stop responding.
func (c *Cluster) Stop(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.named(name).down = true
}

// SetBehind sets whether a learner lags behind the leader.
func (c *Cluster) SetBehind(name string, behind bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.named(name).behind = behind
}

// SetFailure makes the requests fail for which fail returns an etcd error message ("etcdserver: unhealthy cluster").
// The function receives the name of the queried member and the kind of request: "status", "range", "list", "add",
// "promote", "update", "remove" or "move leader". A nil function disables this.
func (c *Cluster) SetFailure(fail func(member, question string) string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fail = fail
}

// URL returns a member's client URL.
func (c *Cluster) URL(name string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.named(name).url
}

// Members returns all members in the order in which they were added.
func (c *Cluster) Members() []etcd.Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	var list []etcd.Member
	for _, m := range c.members {
		list = append(list, etcd.Member{ID: strconv.FormatUint(m.id, 16), Name: m.name, Learner: m.learner,
			PeerURLs: slices.Clone(m.peerURLs), ClientURLs: m.clientURLs()})
	}
	return list
}

// ID returns a member's ID.
func (c *Cluster) ID(name string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strconv.FormatUint(c.named(name).id, 16)
}

// Leader returns the name of the leader, or "" without quorum.
func (c *Cluster) Leader() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.currentLeader(); m != nil {
		return m.name
	}
	return ""
}

// Changes returns the changes requested since its last call, including rejected ones. Each names the queried member,
// the operation and the target: "cp1 promote cp4". An unnamed target is shown by its peer URL.
func (c *Cluster) Changes() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.requests
	c.requests = nil
	return r
}

// named returns the member with a name, even if it was removed.
func (c *Cluster) named(name string) *member {
	for _, m := range slices.Concat(c.members, c.gone) {
		if m.name == name {
			return m
		}
	}
	panic("the test refers to a member that does not exist: " + name)
}

func (c *Cluster) byID(id uint64) *member {
	for _, m := range c.members {
		if m.id == id {
			return m
		}
	}
	return nil
}

func (c *Cluster) add(peerURLs []string) *member {
	c.added++
	h := fnv.New64a()
	_, _ = fmt.Fprintln(h, c.added, peerURLs)
	m := &member{id: h.Sum64(), peerURLs: peerURLs, learner: true, size: 20480}
	c.members = append(c.members, m)
	return m
}

func (m *member) clientURLs() []string {
	if m.server == nil {
		return nil
	}
	return []string{m.url}
}

func (m *member) up() bool { return m.server != nil && !m.down }

// voters returns the voting members, and how many of them are running.
func (c *Cluster) voters() (voters []*member, up int) {
	for _, m := range c.members {
		if m.learner {
			continue
		}
		voters = append(voters, m)
		if m.up() {
			up++
		}
	}
	return voters, up
}

func quorum(n int) int { return n/2 + 1 }

// currentLeader returns the leader, and elects another member if the leader is gone. It returns nil without quorum.
func (c *Cluster) currentLeader() *member {
	voters, up := c.voters()
	if up < quorum(len(voters)) {
		return nil
	}
	if !slices.Contains(voters, c.leader) || !c.leader.up() {
		c.leader = voters[slices.IndexFunc(voters, (*member).up)]
	}
	return c.leader
}
