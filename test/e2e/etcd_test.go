package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// documented returns the first shell block that follows some text in a documentation page.
func documented(t *testing.T, page, after string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("../../docs", page))
	if err != nil {
		t.Fatal(err)
	}
	_, script, found := strings.Cut(string(content), after)
	_, script, fenced := strings.Cut(script, "```sh\n")
	script, _, ended := strings.Cut(script, "```")
	if !found || !fenced || !ended {
		t.Fatalf("docs/%s has no commands after %q any more", page, after)
	}
	return script
}

// localEtcd is a real three-member etcd cluster on loopback, for behavior that the fake only simulates.
type localEtcd struct {
	dir      string
	urls     []string // client URLs, then peer URLs
	programs []*exec.Cmd
	ca       pki.KeyPair
}

func newLocalEtcd(t *testing.T) *localEtcd {
	t.Helper()
	ca, err := pki.NewCA("etcd", pki.ECDSAP256, time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	e := &localEtcd{dir: t.TempDir(), programs: make([]*exec.Cmd, 3), ca: ca}
	etcdPrograms(t, e.dir)
	if err := os.WriteFile(filepath.Join(e.dir, "ca.crt"), ca.Certificate, 0o600); err != nil {
		t.Fatal(err)
	}

	loopback := []netip.Addr{netip.MustParseAddr("127.0.0.1")}
	signed(t, ca, filepath.Join(e.dir, "server"), pki.Request{CommonName: "member", Server: true, Client: true,
		Addresses: loopback})

	for range 6 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = l.Close() }()
		e.urls = append(e.urls, "https://"+l.Addr().String())
	}
	return e
}

// start starts or restarts a member.
func (e *localEtcd) start(t *testing.T, i int) {
	t.Helper()
	file := func(name string) string { return filepath.Join(e.dir, name) }
	log, err := os.Create(file(fmt.Sprintf("log%d", i)))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = log.Close() }()

	c := exec.Command(file("etcd"), fmt.Sprintf("--name=m%d", i), "--data-dir="+file(fmt.Sprintf("data%d", i)),
		"--listen-client-urls="+e.urls[i], "--advertise-client-urls="+e.urls[i], "--listen-peer-urls="+e.urls[3+i],
		"--initial-advertise-peer-urls="+e.urls[3+i],
		fmt.Sprintf("--initial-cluster=m0=%s,m1=%s,m2=%s", e.urls[3], e.urls[4], e.urls[5]),
		"--cert-file="+file("server.crt"), "--key-file="+file("server.key"), "--trusted-ca-file="+file("ca.crt"),
		"--client-cert-auth",
		"--peer-cert-file="+file("server.crt"), "--peer-key-file="+file("server.key"), "--peer-trusted-ca-file="+
			file("ca.crt"), "--peer-client-cert-auth")
	c.Stdout = log
	c.Stderr = log
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	e.programs[i] = c
	t.Cleanup(func() { e.kill(i) })
}

func (e *localEtcd) kill(i int) {
	if c := e.programs[i]; c.ProcessState == nil {
		_ = c.Process.Kill() // the process may have exited already
		_ = c.Wait()
	}
}

// as returns client credentials for a user.
func (e *localEtcd) as(t *testing.T, name string) *tls.Config {
	t.Helper()
	path := filepath.Join(e.dir, name)
	signed(t, e.ca, path, pki.Request{CommonName: name, Client: true})
	pair, err := tls.LoadX509KeyPair(path+".crt", path+".key")
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(e.ca.Certificate)
	return &tls.Config{RootCAs: pool, Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
}

// TestEtcdElection repeatedly kills the leader of a real etcd. The other members must never be reported as unhealthy.
func TestEtcdElection(t *testing.T) {
	e := newLocalEtcd(t)
	for i := range 3 {
		e.start(t, i)
	}

	config := e.as(t, "root")
	ask := func(i int) (etcd.Status, error) { return etcd.GetStatus(t.Context(), config, e.urls[i]) }
	for round := range 5 {
		leader := -1
		for i := range 3 {
			wait(t, fmt.Sprintf("member %d to be healthy", i), func(context.Context) error {
				s, err := ask(i)
				if err == nil && s.Unhealthy != "" {
					err = errors.New(s.Unhealthy)
				}
				if err == nil && s.ID == s.Leader {
					leader = i
				}
				return err
			})
		}

		led, err := ask(leader)
		if err != nil {
			t.Fatal(err)
		}

		e.kill(leader)
		start := time.Now()
		for i := range 3 {
			if i == leader {
				continue
			}
			for asked, elected := 0, false; !elected; asked++ {
				s, err := ask(i)
				if err != nil || s.Unhealthy != "" {
					t.Fatalf("round %d, %v after the leader was killed: %+v, %v", round, time.Since(start), s, err)
				}
				elected = s.Leader != led.ID
			}
		}

		testlog.Printf(t, "round %d: a new leader was elected within %v", round,
			time.Since(start).Round(time.Millisecond))
		e.start(t, leader)
	}
}

// TestEtcdWithUsers queries a real etcd that grants only the permissions that API servers need.
func TestEtcdWithUsers(t *testing.T) {
	e := newLocalEtcd(t)
	for i := range 3 {
		e.start(t, i)
	}

	root := e.as(t, "root")
	wait(t, "etcd to be healthy", func(context.Context) error {
		if s := etcd.QueryServer(t.Context(), root, e.urls[0], "/registry"); s.Unhealthy != "" {
			return errors.New(s.Unhealthy)
		}
		return nil
	})

	for _, args := range []string{
		"put /registry/x y", "user add root --no-password", "user grant-role root root", "user add api --no-password",
		"user add other --no-password",
		"role add api", "role grant-permission api --prefix readwrite /registry/",
		"role grant-permission api readwrite compact_rev_key", "user grant-role api api", "auth enable",
	} {
		file := func(name string) string { return filepath.Join(e.dir, name) }
		must(t, file("etcdctl"), append([]string{"--endpoints=" + e.urls[0], "--cacert=" + file("ca.crt"),
			"--cert=" + file("root.crt"), "--key=" + file("root.key")}, strings.Fields(args)...)...)
	}

	if s := etcd.QueryServer(t.Context(), e.as(t, "api"), e.urls[0], "/registry"); s.Unhealthy != "" ||
		s.Cluster == "" || s.ID == "" || s.Holds != 1 {
		t.Errorf("with an API server's permissions: got %+v", s)
	}
	other := e.as(t, "other")
	if s := etcd.QueryServer(t.Context(), other, e.urls[0], "/registry"); s.Unhealthy != "permission denied" {
		t.Errorf("without permissions: got %+v", s)
	}
}

// etcdPrograms extracts etcd and etcdctl from the bundle's image into a directory.
func etcdPrograms(t *testing.T, dir string) {
	t.Helper()
	image := ""
	for _, p := range bundles(t)[0].Parts {
		if p.ShortName() == "etcd" {
			image = p.Name
		}
	}
	unpacked := t.TempDir()
	must(t, "skopeo", "copy", "--quiet", "oci:"+store(t)+":"+image, "dir:"+filepath.Join(unpacked, "image"))
	must(t, "bash", "-c", "cd "+unpacked+
		"; mkdir root; for layer in image/*; do tar -x -C root -f $layer 2>/dev/null; done; cp -L $(find root -name "+
		"etcd -o -name etcdctl) "+dir)
}

// signed writes a certificate issued by ca and its key to path.crt and path.key.
func signed(t *testing.T, ca pki.KeyPair, path string, r pki.Request) {
	t.Helper()
	r.Algorithm = pki.ECDSAP256
	r.Validity = 365 * 24 * time.Hour
	key, err := pki.NewKey(r.Algorithm)
	if err != nil {
		t.Fatal(err)
	}

	request, err := pki.NewRequest(key)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := pki.Sign(ca, r, request, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	for name, content := range map[string][]byte{path + ".crt": certificate, path + ".key": key} {
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
