package etcd_test

import (
	"crypto/tls"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/client/etcd/etcdtest"
)

const fourth = "https://10.0.0.14:2380"

func three(t *testing.T) (*etcdtest.Cluster, *tls.Config) {
	t.Helper()
	c := etcdtest.New("cp1", "cp2", "cp3")
	t.Cleanup(c.Close)
	return c, c.Client()
}

// A member is added, promoted, given a new peer URL, made leader and removed.
func TestLifeOfAMember(t *testing.T) {
	c, config := three(t)
	cp1 := c.URL("cp1")
	added, err := etcd.AddLearner(t.Context(), config, cp1, []string{fourth})
	if want := c.Members()[3]; err != nil || !reflect.DeepEqual(added, want) || !added.Learner {
		t.Fatalf("%+v was added, %v; want %+v", added, err, want)
	}
	if err := c.Start("cp4", fourth); err != nil {
		t.Fatal(err)
	}

	if list, err := etcd.Members(t.Context(), config, cp1); err != nil || !reflect.DeepEqual(list, c.Members()) ||
		list[3].Name != "cp4" || len(list[3].ClientURLs) != 1 {
		t.Fatalf("members = %+v, %v; want %+v", list, err, c.Members())
	}
	if s, err := etcd.GetStatus(t.Context(), config, c.URL("cp4")); err != nil || !s.Learner || s.ID != added.ID ||
		s.Leader != c.ID("cp1") {
		t.Fatalf("status of the learner = %+v, %v", s, err)
	}
	if err := etcd.Promote(t.Context(), config, cp1, added.ID); err != nil || c.Members()[3].Learner {
		t.Fatalf("%v, members = %+v", err, c.Members())
	}

	if err := etcd.UpdatePeers(t.Context(), config, cp1, added.ID, []string{"https://10.0.0.24:2380"}); err != nil ||
		!slices.Equal(c.Members()[3].PeerURLs, []string{"https://10.0.0.24:2380"}) {
		t.Fatalf("%v, members = %+v", err, c.Members())
	}
	if err := etcd.MoveLeader(t.Context(), config, cp1, added.ID); err != nil || c.Leader() != "cp4" {
		t.Fatalf("%v, the leader is %s", err, c.Leader())
	}
	if err := etcd.Remove(t.Context(), config, cp1, added.ID); err != nil || len(c.Members()) != 3 {
		t.Fatalf("%v, members = %+v", err, c.Members())
	}
}

func TestRefusals(t *testing.T) {
	c, config := three(t)
	cp1 := c.URL("cp1")
	ctx := t.Context()
	said := func(message string) func() error {
		return func() error {
			c.SetFailure(func(string, string) string { return message })
			defer c.SetFailure(nil)
			return etcd.Promote(ctx, config, cp1, c.ID("cp2"))
		}
	}

	var learner string
	for _, tt := range []struct {
		name string
		do   func() error
		want error
	}{
		{"no such member", func() error { return etcd.Remove(ctx, config, cp1, "7") }, etcd.ErrNotFound},
		{"already a voter", func() error { return etcd.Promote(ctx, config, cp1, c.ID("cp2")) }, etcd.ErrNotLearner},
		{"not the leader", func() error { return etcd.MoveLeader(ctx, config, c.URL("cp2"), c.ID("cp3")) },
			etcd.ErrNotLeader},
		{"update to an existing peer URL", func() error {
			return etcd.UpdatePeers(ctx, config, cp1, c.ID("cp2"), []string{"https://10.0.0.11:2380"})
		}, etcd.ErrExists},
		{"add an existing peer URL", func() error {
			_, err := etcd.AddLearner(ctx, config, cp1, []string{"https://10.0.0.12:2380"})
			return err
		}, etcd.ErrExists},
		{"duplicate member ID", said("etcdserver: member ID already exist"), etcd.ErrExists},
		{"learner not started", func() error {
			m, err := etcd.AddLearner(ctx, config, cp1, []string{fourth})
			learner = m.ID
			if err != nil {
				return err
			}
			return etcd.Promote(ctx, config, cp1, learner)
		}, etcd.ErrNotInSync},
		{"too many learners", func() error {
			_, err := etcd.AddLearner(ctx, config, cp1, []string{"https://10.0.0.15:2380"})
			return err
		}, etcd.ErrTooManyLearners},
		{"not enough started", said("etcdserver: re-configuration failed due to not enough started members"),
			etcd.ErrUnhealthy},
		{"not enough are healthy", func() error {
			if err := etcd.Remove(ctx, config, cp1, learner); err != nil {
				return err
			}
			c.Stop("cp3")
			return etcd.Remove(ctx, config, cp1, c.ID("cp2"))
		}, etcd.ErrUnhealthy},
	} {
		if err := tt.do(); !errors.Is(err, tt.want) {
			t.Errorf("%s: %v; want %v", tt.name, err, tt.want)
		}
	}

	if err := said("etcdserver: no leader")(); err == nil || err.Error() != "no leader" {
		t.Errorf("unclassified error = %v", err)
	}
	if err := etcd.Remove(ctx, config, cp1, "cp2"); err == nil ||
		!strings.Contains(err.Error(), "invalid etcd member ID") ||
		len(c.Members()) != 3 {
		t.Errorf("a name was accepted as an ID: %v", err)
	}
}

// Without quorum, Members must fail, so that no member is mistaken for absent.
func TestMembersWithoutAQuorum(t *testing.T) {
	t.Parallel() // the test waits for an election that never ends
	c, config := three(t)
	c.Stop("cp2")
	if list, err := etcd.Members(t.Context(), config, c.URL("cp1")); err != nil || len(list) != 3 {
		t.Errorf("with two of three members: %+v, %v", list, err)
	}
	if _, err := etcd.Members(t.Context(), config, c.URL("cp2")); err == nil {
		t.Error("a stopped member returned a member list")
	}

	c.Stop("cp3")
	if list, err := etcd.Members(t.Context(), config, c.URL("cp1")); err == nil {
		t.Errorf("with one of three members: got %+v, want an error", list)
	}
	if s, err := etcd.GetStatus(t.Context(), config, c.URL("cp1")); err != nil || len(s.Members) != 3 ||
		s.Leader != "" || s.Unhealthy != "no leader" {
		t.Errorf("status without quorum = %+v, %v", s, err)
	}
}

// A running member is not reported as unhealthy during an election, and its status names the new leader.
func TestElection(t *testing.T) {
	c, config := three(t)
	c.Stop("cp1")
	for _, message := range []string{"etcdserver: no leader", "etcdserver: leader changed"} {
		times := 0
		c.SetFailure(func(_, question string) string {
			times++
			if question == "status" || times > 3 {
				return ""
			}
			return message
		})

		if s, err := etcd.GetStatus(t.Context(), config, c.URL("cp3")); err != nil || s.Unhealthy != "" ||
			s.Leader != c.ID("cp2") {
			t.Errorf("GetStatus() after %q = %+v, %v; want a healthy member with leader cp2", message, s, err)
		}
		times = 0
		if list, err := etcd.Members(t.Context(), config, c.URL("cp3")); err != nil || len(list) != 3 {
			t.Errorf("%s: members = %+v, %v", message, list, err)
		}
	}
}
