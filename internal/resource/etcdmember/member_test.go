package etcdmember_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/etcd/etcdtest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const peer4, peer5 = "https://10.0.0.14:2380", "https://10.0.0.15:2380"

// withEtcd returns a fake etcd cluster, a machine with credentials for it, and the members' client URLs.
func withEtcd(t *testing.T, names ...string) (*etcdtest.Cluster, *resource.Env, []string) {
	t.Helper()
	c := etcdtest.New(names...)
	t.Cleanup(c.Close)
	env := hosttest.New("m", nil).Env(nil)
	resourcetest.WriteFile(t, env, "/etc/kubernetes/pki/etcd/ca.crt", string(c.CA))
	resourcetest.WriteFile(t, env, "/etc/kubernetes/pki/etcd/healthcheck-client.crt", string(c.Certificate))
	resourcetest.WriteFile(t, env, "/etc/kubernetes/pki/etcd/healthcheck-client.key", string(c.Key))
	var servers []string
	for _, name := range names {
		servers = append(servers, c.URL(name))
	}
	return c, env, servers
}

// pendingChanges observes a resource and returns its changes as text.
func pendingChanges(t *testing.T, r resource.Resource, env *resource.Env) string {
	t.Helper()
	o, err := r.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	return resourcetest.FormatChanges(r.Diff(o))
}

// wantTransient checks that an error is transient and contains the given strings.
func wantTransient(t *testing.T, err error, says ...string) {
	t.Helper()
	if _, transient := errors.AsType[resource.TransientError](err); !transient {
		t.Errorf("the error is not transient: %v", err)
		return
	}
	for _, s := range says {
		if !strings.Contains(err.Error(), s) {
			t.Errorf("got %v; want %q", err, s)
		}
	}
}

// refuse makes etcd reject a kind of request with a message, until end is called.
func refuse(c *etcdtest.Cluster, kind, message string) (end func()) {
	c.SetFailure(func(_, at string) string {
		if at == kind {
			return message
		}
		return ""
	})
	return func() { c.SetFailure(nil) }
}

func TestEtcdMember(t *testing.T) {
	c, env, servers := withEtcd(t, "cp1", "cp2", "cp3")
	m := etcdmember.Member{Servers: servers, Name: "cp4", PeerURL: peer4}
	if got := pendingChanges(t, m, env); got != "member: absent → learner" {
		t.Errorf("changes for the new member cp4 = %q; want absent → learner", got)
	}
	resourcetest.Settled(t, m, env)
	if got, want := c.Changes(), []string{"cp1 add " + peer4}; !slices.Equal(got, want) {
		t.Errorf("requests = %q; want %q", got, want)
	}

	o := resourcetest.Settled(t, m, env)
	if o.Value("peer URLs") != peer4 || o.Value("learner") != "yes" || o.Value("id") != c.Members()[3].ID ||
		o.Value("name") != "" {
		t.Errorf("after adding cp4, Observe() = %v; want an unnamed learner at %s with ID %s",
			o, peer4, c.Members()[3].ID)
	}
	if err := c.Start("cp4", peer4); err != nil {
		t.Fatal(err)
	}

	o = resourcetest.Settled(t, m, env)
	if o.Value("name") != "cp4" {
		t.Errorf("after starting the member, Observe() = %v; want the name cp4", o)
	}

	// The member's address changes.
	m.PeerURL = peer5
	if got := pendingChanges(t, m, env); got != "peer URL: "+peer4+" → "+peer5 {
		t.Errorf("changes for a new address = %q; want the peer URL to change from %s to %s", got, peer4, peer5)
	}
	if d := m.Diff(o); len(d) != 1 || !d[0].Disturbs {
		t.Errorf("the changes are not marked as disruptive: %v", d)
	}

	resourcetest.Settled(t, m, env)
	if got, want := c.Changes(), []string{"cp1 update cp4"}; !slices.Equal(got, want) || len(c.Members()) != 4 {
		t.Errorf("requests = %q; want %q", got, want)
	}
	wantTransient(t, (etcdmember.Member{Servers: servers, Name: "cp5", PeerURL: peer4}).Apply(t.Context(), env,
		resource.Observed{}), "cp4 has not been promoted yet: cp5 must wait")
}

// A member is identified by its peer URL. Its name is whatever it was started with.
func TestEtcdMemberOfAnotherName(t *testing.T) {
	_, env, servers := withEtcd(t, "cp1", "cp2", "cp3")
	if got := pendingChanges(t, etcdmember.Member{Servers: servers, Name: "cp2", PeerURL: "https://10.0.0.13:2380"},
		env); got != "" {
		t.Errorf("changes for cp2 at the peer URL of cp3 = %q; want none", got)
	}
}

// A member that lost its data is removed and rejoins.
func TestEtcdMemberInPlaceOfAnother(t *testing.T) {
	c, env, servers := withEtcd(t, "cp1", "cp2", "cp3")
	old := c.ID("cp3")
	c.Stop("cp3")
	m := etcdmember.Member{Servers: servers, Name: "cp3", PeerURL: "https://10.0.0.13:2380", Replaces: old}
	vote := etcdmember.Vote{Member: m}
	if member, voter := pendingChanges(t, m, env), pendingChanges(t, vote, env); member != "member: absent → learner" ||
		voter != "member: absent → voter" {
		t.Errorf("changes for replacing cp3 = %q and %q; want absent → learner and absent → voter", member, voter)
	}
	wantTransient(t, vote.Apply(t.Context(), env, resource.Observed{}), "no member is listed at https://10.0.0.13:2380")

	end := refuse(c, "add", "etcdserver: Peer URLs already exists")
	wantTransient(t, m.Apply(t.Context(), env, resource.Observed{}), "etcd has another member at https://10.0.0.13:2380")
	end()
	resourcetest.Settled(t, etcdmember.Absent{Servers: servers, MemberID: old, Name: "cp3"}, env)
	resourcetest.Settled(t, m, env)
	if err := c.Start("cp3", m.PeerURL); err != nil {
		t.Fatal(err)
	}

	resourcetest.Settled(t, vote, env)
	if l := c.Members(); len(l) != 3 || l[2].ID == old || l[2].Learner || l[2].Name != "cp3" {
		t.Errorf("members = %+v", l)
	}
}

// Without quorum, a member must not be reported as absent.
func TestEtcdWithoutAQuorum(t *testing.T) {
	c, env, servers := withEtcd(t, "cp1", "cp2", "cp3")
	m := etcdmember.Member{Servers: servers, Name: "cp4", PeerURL: peer4}
	all := []resource.Resource{m, etcdmember.Vote{Member: m}, etcdmember.Absent{Servers: servers, MemberID: c.ID("cp3"),
		Name: "cp3"}}
	c.Stop("cp1")
	if got := pendingChanges(t, m, env); got != "member: absent → learner" {
		t.Errorf("with the first of three members stopped: %s", got)
	}
	c.Stop("cp2")

	for _, r := range all {
		_, err := r.Observe(t.Context(), env)
		wantTransient(t, err, "no reachable etcd member has quorum: "+servers[0]+": connection refused; ",
			servers[2]+": request timed out")
		wantTransient(t, r.Apply(t.Context(), env, resource.Observed{}), "has quorum")
	}

	if err := env.Files.Remove("/etc/kubernetes/pki/etcd/ca.crt"); err != nil {
		t.Fatal(err)
	}

	for _, r := range all {
		_, observed := r.Observe(t.Context(), env)
		for _, err := range []error{observed, r.Apply(t.Context(), env, resource.Observed{})} {
			if err == nil || !strings.Contains(err.Error(), "cannot load the credentials for etcd: ") {
				t.Errorf("without credentials: %v", err)
			}
		}
	}

	if got := c.Changes(); got != nil {
		t.Errorf("requests = %q", got)
	}
}

func TestEtcdMemberIsTriedAgain(t *testing.T) {
	c, env, servers := withEtcd(t, "cp1", "cp2", "cp3")
	m := etcdmember.Member{Servers: servers, Name: "cp4", PeerURL: peer4}
	end := refuse(c, "add", "etcdserver: unhealthy cluster")
	var said []string
	env.Progress = func(message string) {
		said = append(said, message)
		end()
	}

	resourcetest.Settled(t, m, env)
	if want := []string{"etcd temporarily refuses to accept cp4: too few members are healthy: unhealthy " +
		"cluster"}; !slices.Equal(
		said, want) {
		t.Errorf("got %q; want %q", said, want)
	}

	m.Name = "cp5"
	m.PeerURL = peer5
	wantTransient(t, m.Apply(t.Context(), env, resource.Observed{}), "the unstarted member at "+peer4+
		" has not been promoted yet: cp5 must wait")
	refuse(c, "add", "etcdserver: request timed out")
	wantTransient(t, m.Apply(t.Context(), env, resource.Observed{}), "adding or updating the etcd member cp5 at "+peer5+
		": request timed out")

	// An interrupted Apply stops waiting.
	refuse(c, "add", "etcdserver: unhealthy cluster")
	ctx, cancel := context.WithCancel(t.Context())
	env.Progress = func(string) { cancel() }
	if err := m.Apply(ctx, env, resource.Observed{}); !errors.Is(err, context.Canceled) {
		t.Errorf("after an interruption: %v", err)
	}
}
