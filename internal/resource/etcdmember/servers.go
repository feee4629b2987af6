package etcdmember

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/etcd"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

const (
	// etcdPatience is how long etcd may refuse a change of its members that it will not refuse for ever: members count
	// as healthy once they were connected for 5 s.
	etcdPatience = time.Minute
	// etcdPause is between asking etcd and asking it again.
	etcdPause = 500 * time.Millisecond
)

// EventsClient is the certificate, by the name of its file without extension, that members of the etcd for events are
// asked with.
const EventsClient = "events-healthcheck-client"

// etcdCredentials are what etcd members are asked with: a certificate that lies on the machine for such questions,
// that of kubeadm's name if no other is named.
func etcdCredentials(env *resource.Env, client string) (*tls.Config, error) {
	const dir = credential.PKIDir + "/etcd"
	c, err := systemd.HTTPAnswers{CA: dir + "/ca.crt",
		Certificate: dir + "/" + cmp.Or(client, "healthcheck-client")}.TLS(env)
	if err != nil {
		return nil, fmt.Errorf("etcd cannot be asked: %w", err)
	}
	return c, nil
}

// etcdServers are client URLs of members of a running cluster, in the order in which they are asked:
// "https://127.0.0.1:2379".
type etcdServers []string

// etcdAgreed is which members there are, as most of them agree.
type etcdAgreed struct {
	// server is the first one that said so, so it has a quorum with it, and votes.
	server  string
	members []etcd.Member
}

// agreed asks one after the other. That nobody answers who has a quorum is an error that may pass: of such a cluster it
// is not known which members it has.
func (s etcdServers) agreed(ctx context.Context, config *tls.Config) (etcdAgreed, error) {
	var why []string
	for _, server := range s {
		members, err := etcd.Members(ctx, config, server)
		if ctx.Err() != nil {
			return etcdAgreed{}, ctx.Err()
		}
		if err == nil {
			return etcdAgreed{server, members}, nil
		}
		why = append(why, fmt.Sprintf("%s: %v", server, err))
	}
	if len(why) == 0 {
		return etcdAgreed{}, errors.New("no etcd client URL is given")
	}
	return etcdAgreed{}, resource.TransientError{
		Err: fmt.Errorf("no reachable etcd member has quorum: %s", strings.Join(why, "; "))}
}

// look asks once.
func (s etcdServers) look(ctx context.Context, env *resource.Env, client string) (etcdAgreed, error) {
	config, err := etcdCredentials(env, client)
	if err != nil {
		return etcdAgreed{}, err
	}
	return s.agreed(ctx, config)
}

// change has etcd change its members: it is tried until etcd takes it, or fails. Why says why it has not in time.
func (s etcdServers) change(ctx context.Context, env *resource.Env, client string, limit time.Duration,
	try func(ctx context.Context, config *tls.Config, a etcdAgreed) (why string, err error)) (why string, err error) {
	config, err := etcdCredentials(env, client)
	if err != nil {
		return "", err
	}
	return resource.Patiently(ctx, env, etcdPause, limit, func(ctx context.Context) (string, error) {
		a, err := s.agreed(ctx, config)
		if err != nil {
			return "", err
		}
		return try(ctx, config, a)
	})
}

// etcdName names what is of a member, apart from what is of the member of that name in another cluster.
func etcdName(client, name string) string {
	if client == "" {
		return name
	}
	return strings.TrimSuffix(client, "-healthcheck-client") + " " + name
}

// id is the member of an ID.
func (a etcdAgreed) id(id string) (etcd.Member, bool) {
	i := slices.IndexFunc(a.members, func(m etcd.Member) bool { return m.ID == id })
	if i < 0 {
		return etcd.Member{}, false
	}
	return a.members[i], true
}

// find is the member with a peer URL, or else the one of a name, whose address was another one then. The one of the ID
// but does not count.
func (a etcdAgreed) find(peerURL, name, but string) (etcd.Member, bool) {
	for _, is := range []func(m etcd.Member) bool{
		func(m etcd.Member) bool { return slices.Contains(m.PeerURLs, peerURL) },
		func(m etcd.Member) bool { return m.Name == name && name != "" },
	} {
		if i := slices.IndexFunc(a.members, func(m etcd.Member) bool { return m.ID != but && is(m) }); i >= 0 {
			return a.members[i], true
		}
	}
	return etcd.Member{}, false
}

// observe says what a member is like.
func (a etcdAgreed) observe(m etcd.Member) resource.Observed {
	return resource.Observed{State: resource.Present, Values: map[string]string{
		"id": m.ID, "name": m.Name, "peer URLs": strings.Join(m.PeerURLs, ","), "learner": resource.YesNo(m.Learner),
	}}
}

// called is how a member is called where users read it; those that were never started have no name.
func called(m etcd.Member) string {
	if m.Name == "" {
		return "the member that shall be at " + strings.Join(m.PeerURLs, " or ")
	}
	return m.Name
}
