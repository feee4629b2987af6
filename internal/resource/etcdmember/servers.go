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

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

const (
	// etcdPatience is how long a temporarily refused membership change is retried. etcd counts members as healthy only
	// after they have been connected for 5 s.
	etcdPatience = time.Minute
	// etcdPause is the time between attempts.
	etcdPause = 500 * time.Millisecond
)

// EventsClient is the file name, without extension, of the client certificate for the events etcd.
const EventsClient = "events-healthcheck-client"

// etcdCredentials loads a client certificate for etcd from the host. The default is kubeadm's healthcheck-client.
func etcdCredentials(env *resource.Env, client string) (*tls.Config, error) {
	const dir = credential.PKIDir + "/etcd"
	c, err := systemd.HTTPAnswers{CA: dir + "/ca.crt",
		Certificate: dir + "/" + cmp.Or(client, "healthcheck-client")}.TLS(env)
	if err != nil {
		return nil, fmt.Errorf("cannot load the credentials for etcd: %w", err)
	}
	return c, nil
}

// etcdServers lists the client URLs of a running cluster's members in the order in which they are tried:
// "https://127.0.0.1:2379".
type etcdServers []string

// membership is the member list as confirmed by a quorum.
type membership struct {
	// server is the URL that returned the list. That member is a voter and has quorum.
	server  string
	members []etcd.Member
}

// members returns the member list from the first server that has quorum. If none has, the membership is unknown, and
// the error is transient.
func (s etcdServers) members(ctx context.Context, config *tls.Config) (membership, error) {
	var why []string
	for _, server := range s {
		members, err := etcd.Members(ctx, config, server)
		if ctx.Err() != nil {
			return membership{}, ctx.Err()
		}
		if err == nil {
			return membership{server: server, members: members}, nil
		}
		why = append(why, fmt.Sprintf("%s: %v", server, err))
	}

	if len(why) == 0 {
		return membership{}, errors.New("no etcd client URL is given")
	}
	return membership{}, resource.TransientError{
		Err: fmt.Errorf("no reachable etcd member has quorum: %s", strings.Join(why, "; "))}
}

// loadMembers loads the credentials and queries the member list once.
func (s etcdServers) loadMembers(ctx context.Context, env *resource.Env, client string) (membership, error) {
	config, err := etcdCredentials(env, client)
	if err != nil {
		return membership{}, err
	}
	return s.members(ctx, config)
}

// retry calls try with the current member list until it succeeds or fails. While try is not done, it returns a reason,
// which retry returns as why on timeout. client names the client certificate.
func (s etcdServers) retry(ctx context.Context, env *resource.Env, client string, limit time.Duration,
	try func(ctx context.Context, config *tls.Config, a membership) (why string, err error)) (why string, err error) {
	config, err := etcdCredentials(env, client)
	if err != nil {
		return "", err
	}
	return resource.Poll(ctx, env, etcdPause, limit, func(ctx context.Context) (string, error) {
		a, err := s.members(ctx, config)
		if err != nil {
			return "", err
		}
		return try(ctx, config, a)
	})
}

// etcdName qualifies a name so that members of different etcd clusters have different resource IDs.
func etcdName(client, name string) string {
	if client == "" {
		return name
	}
	return strings.TrimSuffix(client, "-healthcheck-client") + " " + name
}

// byID returns the member with the given ID.
func (a membership) byID(id string) (etcd.Member, bool) {
	return lists.Find(a.members, func(m etcd.Member) bool { return m.ID == id })
}

// find returns the member with the peer URL, or else the member with the name, whose address has then changed. It
// ignores the member whose ID is exceptID.
func (a membership) find(peerURL, name, exceptID string) (etcd.Member, bool) {
	for _, matches := range []func(m etcd.Member) bool{
		func(m etcd.Member) bool { return slices.Contains(m.PeerURLs, peerURL) },
		func(m etcd.Member) bool { return m.Name == name && name != "" },
	} {
		i := slices.IndexFunc(a.members, func(m etcd.Member) bool { return m.ID != exceptID && matches(m) })
		if i >= 0 {
			return a.members[i], true
		}
	}
	return etcd.Member{}, false
}

// observe converts a member to an observation.
func (a membership) observe(m etcd.Member) resource.Observed {
	return resource.Observed{State: resource.Present, Values: map[string]string{
		"id": m.ID, "name": m.Name, "peer URLs": strings.Join(m.PeerURLs, ","), "learner": resource.YesNo(m.Learner),
	}}
}

// displayName returns a member's name for messages. A member that has never started has no name.
func displayName(m etcd.Member) string {
	return cmp.Or(m.Name, "the unstarted member at "+strings.Join(m.PeerURLs, " or "))
}
