package operation

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// etcd revisions never decrease, even if an old backup is restored after a newer backup.
func TestBump(t *testing.T) {
	now := time.Date(2026, 12, 20, 13, 0, 0, 0, time.UTC)
	latest := int64(0)
	for _, of := range []int64{400, 400, 90_000, 0} { // 0 stands for the revision reached after the last restore
		now = now.Add(time.Minute)
		revision := of
		if of == 0 {
			revision = latest
		}
		restored := revision + revisionBump(revision, now)
		if restored <= latest {
			t.Errorf("a backup at revision %d is restored as %d, but the cluster had already reached %d", revision,
				restored, latest)
		}
		latest = restored + 50_000 // simulate 50,000 writes in the minute after the restore
	}

	if got := revisionBump(7, time.Unix(0, 0)); got != minRevisionBump {
		t.Errorf("with a wrong clock, the revision is raised by %d", got)
	}
}

func TestClosure(t *testing.T) {
	step := func(name string, after ...string) plan.Step {
		s := plan.Step{StepID: plan.StepID{Host: "m1", Name: name}, Disruption: plan.Disruption{Group: "g"}}
		for _, a := range after {
			s.Requires = append(s.Requires, plan.After(plan.StepID{Host: "m1", Name: a}))
		}
		return s
	}

	var names []string
	for _, s := range withPrerequisites([]plan.Step{step("a"), step("b", "a"), step("addon", "api"),
		step("api", "b", "c"),
		step("c", "a")}, []plan.StepID{{Host: "m1", Name: "api"}}) {
		names = append(names, s.Name)
		if s.Group != "" {
			t.Errorf("%s is still in group %s", s.Name, s.Group)
		}
	}

	if !slices.Equal(names, []string{"a", "b", "api", "c"}) {
		t.Errorf("got steps %v", names)
	}
}

func TestRestoreDoesNotSpreadAHeldChange(t *testing.T) {
	steps := []string{"kubelet"}
	edited := facts.PendingProof{Steps: steps, Canary: true, Settings: []string{"file /etc/own"}}
	failed := facts.PendingProof{Steps: steps, Failure: condition.New(condition.NotReady, "", "not Ready")}
	for _, c := range []struct {
		pending        facts.PendingProof
		file, accepted string
		refused        bool
	}{
		{failed, "bad", "w2", true}, {facts.PendingProof{Steps: steps, Canary: true}, "bad", "", true},
		{edited, "healthy", "", true}, {facts.PendingProof{Steps: []string{"drain"}, Canary: true}, "bad", "", false},
		{failed, "healthy", "", false}, {failed, "bad", "w1", false},
		{facts.PendingProof{Steps: steps}, "bad", "", false},
	} {
		v := engine.Snapshot{Cluster: clustertest.RingCluster(t, ""), Hosts: map[string]facts.Host{
			"cp1": {Proofs: facts.Proofs{Serial: 1, Pending: map[string]facts.PendingProof{"w1": c.pending}}}}}
		v.Cluster.Files = make([]cluster.File, 1)
		v.Cluster.Files[0].Path = "/etc/own"
		r := Restore{Apply: Apply{File: []byte(c.file)}, Allow: condition.Allowed{RegressionsOn: []string{c.accepted}}}
		err := r.checkHeldChange(v, func() (StoredConfig, error) { return StoredConfig{File: []byte("healthy")}, nil })
		if strings.Contains(fmt.Sprint(err), "--allow Regression=w1") != c.refused {
			t.Errorf("%+v: checkHeldChange() = %v; want a refusal for w1: %t", c, err, c.refused)
		}
	}
}

func TestRestoreRefusesAFileThatFailedTheClusterTest(t *testing.T) {
	failed := &facts.PendingProof{Failure: condition.New(condition.LookupFailed, "", "no address")}
	v := engine.Snapshot{Cluster: clustertest.RingCluster(t, ""),
		Hosts: map[string]facts.Host{"cp1": {Proofs: facts.Proofs{Serial: 1, Cluster: failed}}}}
	for _, file := range []string{"bad", "healthy", "accepted"} {
		r := Restore{Apply: Apply{File: []byte(file)}}
		if file == "accepted" {
			r.Allow.Reasons = []condition.Reason{condition.Regression}
		}
		err := r.checkHeldChange(v, func() (StoredConfig, error) { return StoredConfig{File: []byte("healthy")}, nil })
		if strings.HasSuffix(fmt.Sprint(err), "--allow Regression") != (file == "bad") {
			t.Errorf("with the file %q, checkHeldChange() = %v; want a refusal only of the bad file", file, err)
		}
	}
}
