package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// removingCluster is a stagedCluster with one change left, in "manifest a".
type removingCluster struct {
	stagedCluster
	snapshot engine.Snapshot
	backup   engine.Backup
}

// newRemovingCluster returns a cluster whose change removes a subject named x, or only an object if kind is empty.
func newRemovingCluster(kind resource.SubjectKind) *removingCluster {
	change := resource.Change{What: "object", Action: resource.Delete}
	if kind != "" {
		change.Removes = []resource.Subject{{Kind: kind, Name: "x"}}
	}
	c := &removingCluster{}
	c.done = []string{"one", "two", "last", "manifest b", "manifest c"}
	c.observe = observing("manifest a", func(_ *stagedCluster, _ context.Context, o *resource.Observed) error {
		*o = o.WithDetails([]resource.Change{change})
		return nil
	})
	return c
}

func (c *removingCluster) Snapshot(context.Context, engine.Needs) (engine.Snapshot, error) {
	return c.snapshot, nil
}

func (c *removingCluster) Next(v engine.Snapshot) (engine.Round, error) {
	r, err := c.stagedCluster.Next(v)
	r.Backup = c.backup
	return r, err
}

// run runs the loop, and returns the messages of its warnings.
func (c *removingCluster) run(t *testing.T, l engine.Loop) (warnings []string, err error) {
	l.Target = c
	l.Events = func(v event.Event) {
		if v.Kind == event.Warning {
			warnings = append(warnings, v.Message)
		}
	}
	synctest.Test(t, func(t *testing.T) { _, err = l.Run(t.Context(), c) })
	return warnings, err
}

func TestDeletionProtectionNeedsConfirmation(t *testing.T) {
	for name, tc := range map[string]struct {
		removes          resource.SubjectKind
		file             *bool
		stored, confirms bool
		refused          bool
	}{
		"off":                    {removes: resource.SubjectChart},
		"omitted from the file":  {removes: resource.SubjectChart, stored: true, refused: true},
		"turned off by this run": {removes: resource.SubjectManifest, stored: true, file: new(false), refused: true},
		"turned on by this run":  {removes: resource.SubjectAddon, file: new(true), refused: true},
		"confirmed":              {removes: resource.SubjectHost, stored: true, confirms: true},
		"one object of an entry": {stored: true},
	} {
		c := newRemovingCluster(tc.removes)
		c.snapshot.Stored.DeletionProtection = tc.stored
		c.snapshot.Cluster = &cluster.Cluster{Cluster: &v1alpha1.Cluster{DeletionProtection: tc.file}}
		l := engine.Loop{Allow: condition.Allowed{All: true}}
		if tc.confirms {
			l.ConfirmRemovals = func(*engine.ProtectedError) error { return nil }
		}
		_, err := c.run(t, l)
		if _, refused := errors.AsType[*engine.ProtectedError](err); refused != tc.refused ||
			c.finished("manifest a") == tc.refused {
			t.Errorf("%s: ran %q and returned %v", name, c.log, err)
		}
	}
}

func TestBackupPrecedesRemovals(t *testing.T) {
	const chart, host = resource.SubjectChart, resource.SubjectHost
	for name, tc := range map[string]struct {
		removes                        resource.SubjectKind
		attempts                       string
		force, reachable, blocked, off bool
		want, says                     string
	}{
		"a chart": {removes: chart, attempts: "good spare", want: "good, a",
			says: "etcd will be taken"},
		"a definition":            {removes: resource.SubjectCRD, attempts: "good", want: "good, a"},
		"a manifest":              {removes: resource.SubjectManifest, attempts: "good", want: "a"},
		"unavailable":             {removes: chart, says: "apply --allow BackupFailed"},
		"backups are off":         {removes: chart, off: true, want: "a", says: "no backup will be taken before removing"},
		"unavailable, no removal": {want: "a"},
		"unavailable, forced": {removes: chart, force: true, want: "a",
			says: "no backup can be taken before removing chart x: no etcd"},
		"unavailable, a live host": {removes: host, reachable: true, says: "apply --allow BackupFailed"},
		"unavailable, a dead host": {removes: host, want: "a", says: "no backup will be taken before removing host x"},
		"blocked":                  {removes: chart, attempts: "good", blocked: true},
		"second host":              {removes: chart, attempts: "bad good", want: "bad fails, good, a"},
		"failed": {removes: chart, attempts: "bad", want: "bad fails",
			says: "apply --allow BackupFailed"},
		"forced": {removes: chart, attempts: "bad", force: true, want: "bad fails, a", says: "continuing"},
		"a live host": {removes: host, attempts: "bad", reachable: true, want: "bad fails",
			says: "apply --allow BackupFailed"},
		"a dead host": {removes: host, attempts: "bad", want: "bad fails, a", says: "continuing"},
	} {
		c := newRemovingCluster(tc.removes)
		c.fails = "bad"
		c.backup.Unavailable = "no etcd"
		c.backup.Off = tc.off
		c.findings = []plan.Finding{{Message: "wrong", Severity: plan.ErrorIf(tc.blocked)}}
		for step := range strings.FieldsSeq(tc.attempts) {
			c.backup.Attempts = append(c.backup.Attempts, plan.Step{StepID: plan.StepID{Host: "m1", Name: step},
				Resources: []resource.Resource{stepResource{name: step}}})
		}

		c.snapshot.Leaving = []facts.Leaver{{InventoryHost: facts.InventoryHost{Name: "x"}}}
		if tc.reachable {
			c.snapshot.Leaving[0].Host = &facts.Host{}
		}

		allow := condition.Allowed{Reasons: []condition.Reason{condition.MassRemoval}}
		if tc.force {
			allow.Reasons[0] = condition.BackupFailed
		}
		said := fmt.Sprint(c.run(t, engine.Loop{Allow: allow}))
		if got := strings.Join(c.log, ", "); got != tc.want || !strings.Contains(said, tc.says) {
			t.Errorf("%s: ran %q and said %s; want %q and %q", name, got, said, tc.want, tc.says)
		}
	}
}

func TestPlanRefusesARemovalWithoutABackup(t *testing.T) {
	for _, allowed := range []bool{false, true} {
		c := newRemovingCluster(resource.SubjectChart)
		c.backup.Unavailable = "no etcd"
		p, err := engine.Loop{Target: c, Events: func(event.Event) {}, Allow: condition.Allowed{All: allowed}}.
			Plan(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		if p.Blocked() == allowed || !strings.Contains(fmt.Sprint(p.Problems), "--allow BackupFailed") {
			t.Errorf("allowed: %t: the plan has the findings %v", allowed, p.Problems)
		}
	}
}

func TestWarningsOfAllRoundsAreEmittedOnce(t *testing.T) {
	c := &removingCluster{}
	c.findings = []plan.Finding{{Severity: plan.Risky, Message: "always"}, {Message: "harmless"}}
	c.observe = func(c *stagedCluster, _ context.Context, step string, o *resource.Observed) error {
		if step == "two" || (step == "manifest b" && c.finished("manifest a")) {
			o.Warning = step
			o.Remedy = "Fix it"
		}
		return nil
	}

	got, err := c.run(t, engine.Loop{})
	if want := []string{"always", "two. Fix it", "manifest b. Fix it"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestLaterRoundsPruneNothingUnannounced(t *testing.T) {
	c := &removingCluster{}
	c.observe = observing("two", func(_ *stagedCluster, _ context.Context, o *resource.Observed) error {
		*o = o.WithDetails([]resource.Change{{What: "Deployment ingress", Action: resource.Delete}})
		return nil
	})
	_, err := c.run(t, engine.Loop{})
	if c.finished("two") || !strings.Contains(fmt.Sprint(err), "not in the plan: Deployment ingress") {
		t.Errorf("ran %q and returned %v", c.log, err)
	}
}

func TestDeletionsHiddenByADeadAPIAskForASecondApply(t *testing.T) {
	for _, dead := range []bool{true, false} {
		c := &removingCluster{}
		c.observe = observing("manifest a", func(c *stagedCluster, _ context.Context, o *resource.Observed) error {
			if c.finished("one") {
				*o = o.WithDetails([]resource.Change{{What: "Deployment web", Action: resource.Delete}})
			} else if dead {
				*o = resource.Observed{State: resource.Unknown, Reason: "connection refused"}
			}
			return nil
		})

		_, err := c.run(t, engine.Loop{})
		if err == nil || c.finished("manifest a") || strings.Contains(err.Error(), "responds now. A second") != dead {
			t.Errorf("API dead: %t: the first apply ran %q and returned %v", dead, c.log, err)
		}
		if _, err := c.run(t, engine.Loop{}); err != nil || !c.finished("manifest a") {
			t.Errorf("API dead: %t: the second apply ran %q and returned %v", dead, c.log, err)
		}
	}
}
