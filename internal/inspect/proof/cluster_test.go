package proof

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/addon/dns"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// clusterRound is a command in the middle of a round.
type clusterRound struct {
	*Prover
	round engine.ClusterRound
}

// beginRound starts a command whose round has changes in the named steps.
func (f *fakeFleet) beginRound(t *testing.T, accept, lastHealthy bool, steps ...string) clusterRound {
	p := f.command(t, accept)
	round := engine.ClusterRound{Snapshot: engine.Snapshot{Cluster: p.tester.cluster, Hosts: p.tester.hosts},
		LastHealthy: lastHealthy}
	p.BeginCluster(t.Context(), round, lists.Map(steps, func(name string) plan.StepChange {
		return plan.StepChange{Step: plan.Step{StepID: plan.StepID{Host: "c1", Name: name}}}
	}))
	return clusterRound{p, round}
}

func (r clusterRound) settle(t *testing.T) error { return r.SettleCluster(t.Context(), r.round) }

// runGuard runs the pending proof of a kind, if there is one.
func (p *Prover) runGuard(t *testing.T, kind run.ProofKind, step *plan.StepChange) error {
	c, pending := lists.Find(p.Pending(), func(c run.Proof) bool { return c.Kind == kind })
	if !pending {
		return nil
	}
	c.Step = step
	return p.Run(t.Context(), c).Err
}

// expect checks that an error and the warnings contain the given texts, or are absent if those are empty.
func (f *fakeFleet) expect(t *testing.T, name string, err error, failure, warning string) {
	t.Helper()
	if (err == nil) != (failure == "") || (err != nil && !strings.Contains(err.Error(), failure)) {
		t.Errorf("%s: got the error %v, want %q", name, err, failure)
	}
	if got := strings.Join(f.warnings, "\n"); (got == "") != (warning == "") || !strings.Contains(got, warning) {
		t.Errorf("%s: got the warnings %q, want %q", name, got, warning)
	}
	if len(f.pods) > 0 {
		t.Errorf("%s: test objects remain: %v", name, f.pods)
	}
}

func TestOnlyARegressionFailsTheCluster(t *testing.T) {
	noProxy := faults{connected: testpod.Connected{Service: "no response"}}
	noDNS := faults{connected: testpod.Connected{Lookup: "no address"}}
	isolated := testpod.Connected{Service: "no response", Direct: "no response"}
	policy := []string{"kube-system/deny"}
	for name, c := range map[string]struct {
		before, after    faults
		failure, warning string
	}{
		"healthy":              {},
		"Service":              {after: noProxy, failure: "cannot reach a new Service"},
		"DNS":                  {after: noDNS, failure: "cannot resolve"},
		"slow Pods":            {after: faults{startTakes: time.Minute}},
		"controllers":          {after: faults{deploy: condition.NotProcessed}, failure: "NotProcessed"},
		"broken before":        {before: noProxy, after: noProxy, warning: "even before it"},
		"another fault before": {before: noDNS, after: noProxy, failure: "cannot reach", warning: "resolve"},
		"sick first node":      {before: faults{sickNode: "c1"}, after: noProxy, failure: "cannot reach"},
		"sick second node": {before: faults{sickNode: "c2", connected: noDNS.connected}, after: noProxy,
			failure: "cannot reach", warning: "resolve"},
		"API down before": {before: faults{api: errors.New("down")}, after: noProxy, warning: "unavailable"},
		"full":            {after: faults{deploy: condition.NodeFull}, warning: "NodeFull"},
		"admission":       {after: faults{deploy: condition.Denied}, warning: "Denied"},
		"network policy":  {after: faults{connected: isolated, policies: policy}, warning: "network policy"},
		"harmless policy": {after: faults{connected: noProxy.connected, policies: policy}, failure: "reach"},
		"Pod network":     {after: faults{connected: isolated}, failure: "cannot reach"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(c.before)
			p := f.beginRound(t, false, false, controlplane.Step)
			f.faults = c.after
			f.expect(t, name, p.settle(t), c.failure, c.warning)
		})
	}
}

func TestOtherChangesDoNotTestTheCluster(t *testing.T) {
	f := newFleet(faults{api: errors.New("any request would cause a warning")})
	p := f.beginRound(t, false, false, "kubelet")
	f.expect(t, "kubelet", p.settle(t), "", "")
}

func TestClusterRegressionOutlastsKillsAndReruns(t *testing.T) {
	broken := faults{deploy: condition.NotProcessed}
	full := faults{deploy: condition.NodeFull}
	for name, c := range map[string]struct {
		then                              faults
		accept, lastHealthy, drains, ends bool
	}{
		"rerun":                   {then: broken},
		"untestable":              {then: full},
		"repaired":                {drains: true, ends: true},
		"--allow":                 {then: broken, accept: true, drains: true, ends: true},
		"former file":             {then: broken, lastHealthy: true, drains: true},
		"former file, untestable": {then: full, lastHealthy: true, drains: true, ends: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(faults{})
			f.beginRound(t, false, false, controlplane.Step) // killed
			f.faults = broken
			if p := f.beginRound(t, false, false); p.settle(t) == nil {
				t.Fatal("the kill erased the regression")
			}
			f.faults = c.then

			p := f.beginRound(t, c.accept, c.lastHealthy, controlplane.Step)
			if err := p.runGuard(t, run.ClusterProof, nil); (err == nil) != c.drains {
				t.Errorf("%s: before a drain: %v", name, err)
			}
			err := p.settle(t)
			next := f.command(t, false).tester
			if found := Findings(next.cluster, next.hosts); (err == nil) != c.ends || (len(found) == 0) != c.ends {
				t.Errorf("%s: got the error %v and the findings %v", name, err, found)
			}
		})
	}
}

func TestCorefileFailsOnlyIfTheCurrentOneWorks(t *testing.T) {
	config := kubeapi.Object{Object: []byte(`{"kind": "ConfigMap", "data": {"Corefile": "new"}}`)}
	deployment := kubeapi.Object{Object: []byte(`{"kind": "Deployment", "spec": {"template": {"spec": {
		"containers": [{"name": "coredns", "ports": [{"name": "dns", "containerPort": 53}]}]}}}}`)}
	step := &plan.StepChange{Changes: []plan.ResourceChange{{Resource: config.ID(), Action: plan.Update}},
		Step: plan.Step{StepID: plan.StepID{Name: dns.Step}, Resources: []resource.Resource{config, deployment}}}
	for name, c := range map[string]struct {
		faults
		failure, warning string
		outage, limit    time.Duration
	}{
		"repair": {faults: faults{badCorefiles: []string{""}}},
		"bad":    {faults: faults{badCorefiles: []string{"new"}}, failure: "unknown directive"},
		"both fail": {faults: faults{deadPorts: []uint16{53}}, warning: "even with the current one",
			limit: timing.Recovery},
		"sick node": {faults: faults{badCorefiles: []string{"new"}, sickNode: "c1"}, failure: "unknown directive",
			limit: retryPause},
		"API restart": {faults: faults{badCorefiles: []string{"new"}}, failure: "unknown directive",
			outage: timing.Recovery / 2, limit: timing.Recovery},
		"denied": {faults: faults{start: condition.Denied}, warning: "Denied"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(c.faults)
			start := time.Now()
			f.apiBackAt = start.Add(c.outage)
			p := f.beginRound(t, false, false)
			p.cluster.changesCorefile = changesCorefile(*step)
			f.expect(t, name, p.runGuard(t, run.TrialProof, step), c.failure, c.warning)
			if took := time.Since(start); took > c.limit {
				t.Errorf("%s: took %s, want at most %s", name, took, c.limit)
			}
		})
	}
}

func TestImagesMustStillResolve(t *testing.T) {
	const entry = "file /etc/containerd/certs.d/r.test/hosts.toml"
	denied := errors.New("401")
	for name, c := range map[string]struct {
		changed, runtime string
		before, after    error
		failure, warning string
	}{
		"harmless":      {changed: entry},
		"containerd":    {changed: entry, after: denied, failure: "pull images from r.test: 401"},
		"same runtime":  {changed: entry, runtime: v1alpha1.Containerd, after: denied, failure: "r.test"},
		"new runtime":   {changed: entry, runtime: v1alpha1.CRIO, after: denied},
		"CRI-O":         {changed: "file /etc/crio/auth.json", after: denied, failure: "r.test"},
		"broken before": {changed: entry, before: denied, after: denied},
		"other change":  {changed: "file /etc/hosts", after: denied},
		"removed":       {changed: strings.Replace(entry, "r.test", "old.test", 1), after: denied, warning: "old.test"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(faults{pull: c.before})
			command := func() *Prover {
				p := f.command(t, false)
				p.tester.cluster.Registries = []cluster.Registry{{Registry: v1alpha1.Registry{Host: "r.test"}}}
				h := p.tester.hosts["w1"]
				h.Kubernetes.Runtime = c.runtime
				p.tester.hosts["w1"] = h
				return p
			}

			command().Begin(t.Context(), "w1", run.Change{Step: "runtime", Resources: []string{c.changed}})
			f.pull = c.after
			err := command().runChecks(t, "w1")
			f.expect(t, name, err, c.failure, c.warning)
		})
	}
}

func TestFailedUpgradeWithAnUnchangedFileHoldsDrains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(faults{})
		p := f.beginRound(t, false, true, controlplane.Step)
		f.deploy = condition.NotProcessed
		f.expect(t, "upgrade", p.runGuard(t, run.ClusterProof, nil), "NotProcessed", "")

		// A reboot begins no round.
		f.expect(t, "reboot", f.command(t, false).runGuard(t, run.ClusterProof, nil), "--allow Regression", "")
		f.expect(t, "--allow", f.command(t, true).runGuard(t, run.ClusterProof, nil), "", "continuing although")
	})
}
