package etcdmember_test

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestEtcdVote(t *testing.T) {
	c, env, servers := withEtcd(t, "cp1", "cp2", "cp3")
	v := etcdmember.Vote{Member: etcdmember.Member{Servers: servers, Name: "cp4", PeerURL: peer4}}
	if got := pendingChanges(t, v, env); got != "member: absent → voter" {
		t.Errorf("changes before cp4 is added = %q; want absent → voter", got)
	}
	wantTransient(t, v.Apply(t.Context(), env, resource.Observed{}),
		"cp4 cannot be promoted in etcd: no member is listed at "+peer4)
	resourcetest.Settled(t, v.Member, env)
	if got := pendingChanges(t, v, env); got != "member: learner → voter" {
		t.Errorf("changes after cp4 is added = %q; want learner → voter", got)
	}

	var said []string
	env.Progress = func(message string) {
		said = append(said, message)
		switch len(said) {
		case 1:
			if err := c.Start("cp4", peer4); err != nil {
				t.Error(err)
			}
			c.SetBehind("cp4", true)
		case 2:
			c.SetBehind("cp4", false)
			refuse(c, "promote", "etcdserver: re-configuration failed due to not enough started members")
		case 3:
			c.SetFailure(nil)
		}
	}

	o := resourcetest.Settled(t, v, env)
	if want := []string{"cp4 has not been started yet", "cp4 has not caught up yet",
		"etcd temporarily refuses to promote cp4: too few members are healthy: re-configuration failed due to not enough " +
			"started " +
			"members"}; !slices.Equal(said, want) {
		t.Errorf("got %q; want %q", said, want)
	}
	if o.Value("learner") != "no" || c.Members()[3].Learner {
		t.Errorf("after the promotion, Observe() = %v and etcd lists %+v; want a voter", o, c.Members()[3])
	}

	c.Changes()
	resourcetest.Settled(t, v, env)
	if got := c.Changes(); got != nil {
		t.Errorf("requests to etcd for a member that already votes: %q", got)
	}
}

func TestEtcdVoteFails(t *testing.T) {
	c, env, servers := withEtcd(t, "cp1")
	m := etcdmember.Member{Servers: servers, Name: "cp4", PeerURL: peer4}
	resourcetest.Settled(t, m, env)
	refuse(c, "promote", "etcdserver: no leader")
	wantTransient(t, (etcdmember.Vote{Member: m}).Apply(t.Context(), env, resource.Observed{}),
		"promoting cp4 in etcd: no leader")
	// A member that was promoted meanwhile is not an error.
	refuse(c, "promote", "etcdserver: can only promote a learner member")
	if err := (etcdmember.Vote{Member: m}).Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Error(err)
	}
}
