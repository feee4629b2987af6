package etcdmember_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/client/etcd/etcdtest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestEtcdMemberAbsent(t *testing.T) {
	for _, tt := range []struct {
		name    string
		members []string
		happens func(c *etcdtest.Cluster)
		leaves  string
		differs string
		asked   []string // expected requests to etcd
		blocked string
	}{
		{name: "a follower", members: []string{"cp1", "cp2", "cp3"}, leaves: "cp2", differs: "listed: yes → no",
			asked: []string{"cp1 remove cp2"}},
		{name: "the leader", members: []string{"cp1", "cp2", "cp3"}, leaves: "cp1",
			differs: "listed: yes → no (it is the leader: leadership is transferred first)",
			asked:   []string{"cp1 move leader cp2", "cp2 remove cp1"}},
		{name: "the leader, with the next member stopped", members: []string{"cp1", "cp2", "cp3", "cp4"},
			leaves: "cp1", differs: "listed: yes → no (it is the leader: leadership is transferred first)",
			happens: func(c *etcdtest.Cluster) { c.Stop("cp2") }, asked: []string{"cp1 move leader cp3",
				"cp3 remove cp1"}},
		{name: "a stopped former leader", members: []string{"cp1", "cp2", "cp3"}, leaves: "cp1",
			differs: "listed: yes → no",
			happens: func(c *etcdtest.Cluster) { c.Stop("cp1") }, asked: []string{"cp2 remove cp1"}},
		{name: "one of two", members: []string{"cp1", "cp2"}, leaves: "cp2", differs: "listed: yes → no",
			asked: []string{"cp1 remove cp2"}},
		{name: "one of three, with another stopped", members: []string{"cp1", "cp2", "cp3"},
			leaves: "cp2", differs: "listed: yes → no",
			happens: func(c *etcdtest.Cluster) { c.Stop("cp3") },
			blocked: "cp2 cannot be removed from etcd: only 1 of the 2 remaining voting members are healthy, and " +
				"quorum needs 2 (cp3: connection refused). Restart the unreachable members, or remove " +
				"permanently lost ones first"},
		{name: "one of five, with another stopped", members: []string{"cp1", "cp2", "cp3", "cp4", "cp5"},
			leaves: "cp2", differs: "listed: yes → no",
			happens: func(c *etcdtest.Cluster) { c.Stop("cp5") }, asked: []string{"cp1 remove cp2"}},
		{name: "the only one", members: []string{"cp1"}, leaves: "cp1",
			differs: "listed: yes → no (it is the leader: leadership is transferred first)",
			blocked: "cp1 cannot be removed from etcd: it is the only voting member"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, env, servers := withEtcd(t, tt.members...)
			if tt.happens != nil {
				tt.happens(c)
			}
			r := etcdmember.Absent{Servers: servers, MemberID: c.ID(tt.leaves), Name: tt.leaves}
			o, err := r.Observe(t.Context(), env)
			if err != nil {
				t.Fatal(err)
			}

			leads := o.Value("leader") == "yes"
			if d := r.Diff(o); resourcetest.FormatChanges(d) != tt.differs || d[0].Disturbs != leads ||
				leads != (c.Leader() == tt.leaves) || o.Value("name") != tt.leaves {
				t.Errorf("observed %v, changes %+v; want %s", o, d, tt.differs)
			}

			if tt.blocked != "" {
				err := r.Apply(t.Context(), env, resource.Observed{})
				if _, blocked := errors.AsType[resource.BlockedError](err); !blocked || err.Error() != tt.blocked {
					t.Errorf("got %v; want %s", err, tt.blocked)
				}
				if got := c.Changes(); got != nil || len(c.Members()) != len(tt.members) {
					t.Errorf("requests = %q", got)
				}
				return
			}

			resourcetest.Settled(t, r, env)
			resourcetest.Settled(t, r, env)
			if got := c.Changes(); !slices.Equal(got, tt.asked) {
				t.Errorf("requests = %q; want %q", got, tt.asked)
			}
			if len(c.Members()) != len(tt.members)-1 || c.Leader() == tt.leaves || c.Leader() == "" {
				t.Errorf("leader %q, members %+v", c.Leader(), c.Members())
			}
		})
	}
}

// A learner can be removed regardless of the voters' health, because quorum does not change.
func TestEtcdLearnerAbsent(t *testing.T) {
	c, env, servers := withEtcd(t, "cp1", "cp2", "cp3")
	resourcetest.Settled(t, etcdmember.Member{Servers: servers, Name: "cp4", PeerURL: peer4}, env)
	c.Stop("cp3")
	r := etcdmember.Absent{Servers: servers, MemberID: c.Members()[3].ID}
	if r.ID().Name != r.MemberID {
		t.Errorf("ID = %s", r.ID())
	}
	resourcetest.Settled(t, r, env)
	if len(c.Members()) != 3 {
		t.Errorf("members = %+v", c.Members())
	}
}

func TestEtcdMemberAbsentIsTriedAgain(t *testing.T) {
	c, env, servers := withEtcd(t, "cp1", "cp2", "cp3")
	r := etcdmember.Absent{Servers: servers, MemberID: c.ID("cp1"), Name: "cp1"}
	refuse(c, "move leader", "etcdserver: request timed out, leader transfer took too long")
	wantTransient(t, r.Apply(t.Context(), env, resource.Observed{}),
		"transferring etcd leadership to cp2 from cp1: request timed out, leader transfer took too long")
	refuse(c, "remove", "etcdserver: no leader")
	wantTransient(t, r.Apply(t.Context(), env, resource.Observed{}), "removing cp1 from etcd: no leader")
	refuse(c, "remove", "etcdserver: member not found")
	if err := r.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Errorf("a member that was already removed caused an error: %v", err)
	}

	end := refuse(c, "remove", "etcdserver: unhealthy cluster")
	var said []string
	env.Progress = func(message string) {
		said = append(said, message)
		end()
	}

	resourcetest.Settled(t, r, env)
	if want := []string{"etcd temporarily refuses to remove cp1: too few members are healthy: unhealthy " +
		"cluster"}; !slices.Equal(
		said, want) {
		t.Errorf("got %q; want %q", said, want)
	}
}
