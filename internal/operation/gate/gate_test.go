package gate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// problem is an error of a named check.
type problem struct {
	name, host, subject string
	reason              condition.Reason
}

// state describes what status finds. The zero value is a healthy cluster.
type state struct {
	problems []problem
	// unknown names checks, and the other lists name hosts.
	unknown, notReady, notMembers []string
	noAPI, holdsNodes             bool
}

func failing(problems ...problem) state { return state{problems: problems} }

func deadUpstream() problem {
	return problem{name: "environment", subject: "192.0.2.53", reason: condition.UpstreamDNSDown}
}

func missingPath(host string) problem {
	return problem{name: "environment", host: host, reason: condition.PathMissing}
}

func addon(name string, reason condition.Reason) problem {
	return problem{name: status.CheckAddons, subject: name, reason: reason}
}

func onlyM1() Scope { return Scope{Partial: true, Hosts: []string{"m1"}} }

func unreachable(host string) problem { return problem{host: host, reason: condition.HostUnreachable} }

// fakeCluster implements target and Record. Its record passes through JSON, as it does on hosts.
type fakeCluster struct {
	hosts []string
	// now applies to the command's cluster file. If former is set, it applies to the last healthy file.
	now    func() state
	former *state

	stored       []byte
	observations int
	warnings     []string
}

func newCluster(s state) *fakeCluster {
	f := &fakeCluster{hosts: []string{"m1", "m2", "m3"}}
	f.set(s)
	return f
}

func (f *fakeCluster) set(s state) { f.now = func() state { return s } }

func (f *fakeCluster) command(allow condition.Allowed) *Gate {
	return &Gate{target: f, record: f, allow: allow}
}

func (f *fakeCluster) hasAPI() bool                                  { return !f.now().noAPI }
func (f *fakeCluster) refresh(context.Context, []string) error       { return nil }
func (f *fakeCluster) lastHealthy(context.Context) *v1alpha1.Cluster { return &v1alpha1.Cluster{} }
func (f *fakeCluster) watchPauses() run.Resumed                      { return run.NoPauses{}.WatchPauses() }

func (f *fakeCluster) event(v event.Event) {
	if v.Kind == event.Warning {
		f.warnings = append(f.warnings, v.Message)
	}
}

func (f *fakeCluster) observe(_ context.Context, file *v1alpha1.Cluster) (observation, error) {
	f.observations++
	s := f.now()
	if file != nil && f.former != nil {
		s = *f.former
	}

	o := observation{cluster: &cluster.Cluster{Cluster: &v1alpha1.Cluster{}}, hosts: map[string]facts.Host{},
		holdsNodes: s.holdsNodes}
	for _, name := range f.hosts {
		o.cluster.Hosts = append(o.cluster.Hosts, v1alpha1.Host{Name: name})
		if !slices.Contains(s.notMembers, name) {
			o.hosts[name] = facts.Host{Identity: facts.Identity{Cluster: "id"}}
		}
		node := status.NodeStatus{Name: name, Result: status.Result{State: status.Healthy}}
		if slices.Contains(s.notReady, name) {
			node.State = status.Unhealthy
		}
		o.Nodes = append(o.Nodes, node)
	}
	for _, name := range s.unknown {
		o.Checks = append(o.Checks, status.CheckStatus{Name: name, State: status.Unknown})
	}
	o.Problems = map[string][]plan.Finding{}
	for _, p := range s.problems {
		finding := plan.NewFinding(plan.Error, p.host, condition.New(p.reason, p.subject, string(p.reason)), "")
		o.Problems[p.name] = append(o.Problems[p.name], finding)
		finding.Remedy = "Repair it"
		o.Findings = append(o.Findings, finding)
	}
	return o, nil
}

func (f *fakeCluster) StatusBaseline() (b *facts.StatusBaseline) {
	_ = json.Unmarshal(f.stored, &b) // nothing is stored at first
	return b
}

func (f *fakeCluster) StoreStatusBaseline(_ context.Context, b *facts.StatusBaseline) (err error) {
	f.stored, err = json.Marshal(b)
	return err
}

// expect checks that an error is absent, or is a gate's that contains the given text.
func expect(t *testing.T, name string, err error, want string) {
	t.Helper()
	_, fromGate := errors.AsType[*Error](err)
	if (want == "" && err != nil) || (want != "" && (!fromGate || !strings.Contains(err.Error(), want))) {
		t.Errorf("%s: got the error %v, want %q", name, err, want)
	}
}

func TestOnlyACheckThatPassedCanFailARun(t *testing.T) {
	webhook := problem{name: "webhooks", reason: condition.WebhookUnavailable}
	unschedulable := problem{name: status.CheckScheduling, reason: condition.NoSchedulableNode}
	for name, c := range map[string]struct {
		before, after state
		former        *state
		only          []string
		want          string
	}{
		"healthy":         {},
		"cluster":         {after: failing(webhook), want: "WebhookUnavailable. Repair it"},
		"changed host":    {after: failing(missingPath("m2")), want: "--allow Regression=m2"},
		"unchanged host":  {after: failing(missingPath("m3"))},
		"broken before":   {before: failing(webhook), after: failing(webhook)},
		"unknown before":  {before: state{unknown: []string{"webhooks"}}, after: failing(webhook)},
		"unknown after":   {after: state{unknown: []string{"webhooks"}}},
		"another host":    {before: failing(missingPath("m3")), after: failing(missingPath("m2")), want: "m2: "},
		"new host":        {before: state{notMembers: []string{"m2"}}, after: failing(missingPath("m2"))},
		"repaired node":   {before: state{notReady: []string{"m2"}}, after: failing(missingPath("m2"))},
		"lost host":       {after: failing(unreachable("m2"), missingPath("m2"))},
		"creation":        {before: state{noAPI: true}, after: failing(webhook)},
		"no node yet":     {before: state{notReady: []string{"m1", "m2", "m3"}}, after: failing(webhook)},
		"unnamed check":   {after: failing(problem{reason: condition.NotInstalled})},
		"no place":        {after: failing(unschedulable), want: "NoSchedulableNode"},
		"skipped workers": {after: state{problems: []problem{unschedulable}, holdsNodes: true}},
		"another reason": {before: failing(addon("dns", condition.NotReady)),
			after: failing(addon("dns", condition.Crashed))},
		"another add-on": {before: failing(addon("dns", condition.Crashed)),
			after: failing(addon("metrics", condition.Crashed)), want: "Crashed"},
		"new add-on": {before: failing(addon("metrics", condition.NotFound)),
			after: failing(addon("metrics", condition.Crashed)), want: "Crashed"},
		"add-on held back": {after: failing(addon("metrics", condition.NotFound))},
		"old upstream":     {before: failing(deadUpstream()), after: failing(deadUpstream())},
		"new upstream": {before: failing(deadUpstream()), former: &state{}, after: failing(deadUpstream()),
			want: "UpstreamDNSDown"},
		"new upstream outside the limit": {before: failing(deadUpstream()), former: &state{},
			after: failing(deadUpstream()), only: []string{"m2"}},
		"inside the limit": {after: failing(missingPath("m2")), only: []string{"m2"}, want: "m2: "},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newCluster(c.before)
			f.former = c.former
			g := f.command(condition.Allowed{})
			g.BeforeChange(t.Context(), []string{"m1"})
			f.set(c.after)
			g.BeforeChange(t.Context(), []string{"m2"})
			expect(t, name, g.Check(t.Context(), Scope{Partial: c.only != nil, Hosts: c.only}), c.want)
		})
	}
}

func TestRunWithoutChangesMakesNoRequest(t *testing.T) {
	f := newCluster(failing(deadUpstream()))
	err := f.command(condition.Allowed{}).Check(t.Context(), Scope{})
	if err != nil || f.observations > 0 || f.stored != nil {
		t.Errorf("got %v after %d observations, and the record %s; want none", err, f.observations, f.stored)
	}
}

func TestNewProblemMustOutlastTheGracePeriod(t *testing.T) {
	for name, c := range map[string]struct {
		at   func(time.Duration) []problem
		want string
		took time.Duration
	}{
		"healthy": {at: func(time.Duration) []problem { return nil }},
		"lasting": {at: func(time.Duration) []problem { return []problem{deadUpstream()} }, want: "Upstream",
			took: grace},
		"brief": {took: 10 * time.Second, at: func(d time.Duration) []problem {
			return []problem{deadUpstream()}[min(1, d/(10*time.Second)):]
		}},
		"two in a row": {took: 80 * time.Second, at: func(d time.Duration) []problem {
			return [][]problem{{deadUpstream()}, {missingPath("m1")}, nil}[d/(40*time.Second)]
		}},
		"alternating": {took: 2 * grace, want: "new problem", at: func(d time.Duration) []problem {
			return [][]problem{{deadUpstream()}, {missingPath("m1")}}[d/retryPause%2]
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newCluster(state{})
			g := f.command(condition.Allowed{})
			start := time.Now()
			g.BeforeChange(t.Context(), []string{"m1"})
			f.now = func() state { return failing(c.at(time.Since(start))...) }
			expect(t, name, g.Check(t.Context(), Scope{}), c.want)
			if took := time.Since(start); took != c.took {
				t.Errorf("%s: took %s, want %s", name, took, c.took)
			}
		})
	}
}

func TestRegressionOutlastsKillsRerunsAndExclusions(t *testing.T) {
	broken := failing(missingPath("m2"))
	excluded := failing(unreachable("m2"))
	for name, c := range map[string]struct {
		then    state
		allow   condition.Allowed
		scope   Scope
		omits   bool
		want    string
		cleared bool
	}{
		"rerun":                  {then: broken, want: "PathMissing"},
		"--force":                {then: broken, allow: condition.Allowed{All: true}, want: "PathMissing"},
		"excluded":               {then: excluded, want: "cannot be repeated"},
		"rollback, excluded":     {then: excluded, scope: Scope{Undoes: true}},
		"rollback, still broken": {then: broken, scope: Scope{Undoes: true}, want: "PathMissing"},
		"limited to another":     {then: broken, scope: onlyM1()},
		"limited, truncated":     {omits: true, scope: onlyM1()},
		"removed":                {omits: true, cleared: true},
		"repaired":               {cleared: true},
		"--allow": {then: broken, allow: condition.Allowed{RegressionsOn: []string{"m2"}},
			cleared: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newCluster(state{})
			f.command(condition.Allowed{}).BeforeChange(t.Context(), []string{"m2"}) // killed
			f.set(broken)
			expect(t, name+", after the kill", f.command(condition.Allowed{}).Check(t.Context(), Scope{}), "m2: ")

			f.set(c.then)
			if c.omits {
				f.hosts = []string{"m1", "m3"}
			}
			g := f.command(c.allow)
			g.BeforeChange(t.Context(), []string{"m1"})
			expect(t, name, g.Check(t.Context(), c.scope), c.want)

			b := f.StatusBaseline()
			if (b == nil) != c.cleared || (b != nil && len(b.Failed) != 1) {
				t.Errorf("%s: the record is %s; want it cleared: %t, or with the failure", name, f.stored, c.cleared)
			}
			if accepts := c.allow.RegressionsOn != nil; accepts != (len(f.warnings) == 1) {
				t.Errorf("%s: got the warnings %q; want one: %t", name, f.warnings, accepts)
			}
		})
	}
}

func TestLimitedRunDoesNotExcuseANewSetting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newCluster(failing(deadUpstream()))
		f.former = &state{}
		limited := f.command(condition.Allowed{})
		limited.BeforeChange(t.Context(), []string{"m1"})
		expect(t, "limited", limited.Check(t.Context(), onlyM1()), "")
		expect(t, "full", f.command(condition.Allowed{}).Check(t.Context(), Scope{}), "UpstreamDNSDown")
	})
}

func TestRecordOfALargeClusterIsSmall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hosts []string
		var old []problem
		for i := range 5000 {
			hosts = append(hosts, fmt.Sprintf("w%d", i))
			old = append(old, missingPath(hosts[i]))
		}
		f := newCluster(failing(old[:4999]...))
		f.hosts = hosts
		f.command(condition.Allowed{}).BeforeChange(t.Context(), hosts)
		if len(f.stored) > 300 {
			t.Errorf("the record has %d bytes, want at most 300", len(f.stored))
		}

		f.set(failing(old...))
		expect(t, "the last host", f.command(condition.Allowed{}).Check(t.Context(), Scope{}), "Regression=w4999")
	})
}

func TestCancelKeepsOnlyABaselineThatShowsARegression(t *testing.T) {
	for _, after := range []state{{}, failing(deadUpstream())} {
		f := newCluster(state{})
		f.command(condition.Allowed{}).BeforeChange(t.Context(), []string{"m1"})
		f.set(after)

		f.command(condition.Allowed{}).ForgetIfPassing(t.Context())
		if kept, want := f.StatusBaseline() != nil, len(after.problems) > 0; kept != want {
			t.Errorf("with the problems %v, the baseline is kept: %t, want %t", after.problems, kept, want)
		}
	}
}
