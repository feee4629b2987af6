package proof

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/ownpods"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// faults describes how the fake cluster responds. The zero value is a healthy cluster.
type faults struct {
	login, api   error // login affects only w1
	allLogins    error
	start        condition.Reason
	startTakes   time.Duration // a Pod starts only with this much patience
	deadPorts    []uint16
	policies     []string
	restricted   []string // namespaces whose Pods cannot connect to others
	fewerPods    int64
	unready      bool
	evicted      bool
	reverts      bool
	swapsRoles   bool // c3 is still a worker, and w1 a control plane
	lostMember   bool // c1's API server and etcd member were down when the command started
	rebooted     bool
	deploy       condition.Reason
	connected    testpod.Connected
	pull         error
	replicas     int // of the evicted workload
	noDaemonSet  bool
	sickNode     string // starts no Pods
	staleProxy   string // learns of no new Service
	silentNode   string // does not try to reach one
	noEndpoint   bool
	apiBackAt    time.Time
	probeTime    time.Duration
	unreadyAt    time.Time // if not zero, the time at which the Pod's probe reports a failure
	badCorefiles []string  // "" is the current one
}

type fakeFleet struct {
	run.NoPauses
	faults
	pods     map[string]bool
	warnings []string
	cordoned []string

	mu     sync.Mutex
	record []byte
	// failedTests lists the recorded failures of Pods: "w1 kube-proxy".
	failedTests []string
}

func (f *fakeFleet) Login(_ context.Context, host string) error {
	if host == "w1" && f.login != nil {
		return f.login
	}
	return f.allLogins
}

func (f *fakeFleet) Differing(_ context.Context, _ string, all []resource.Resource) ([]resource.Resource, error) {
	return lists.Filter(all, func(resource.Resource) bool { return f.reverts }), nil
}

func (f *fakeFleet) WriteHistory(_ context.Context, _, _ string, content []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.record = content
	return nil
}

func (f *fakeFleet) Exchange(_ context.Context, host string, r resource.Report, result any) error {
	if time.Now().Before(f.apiBackAt) {
		return errors.New("restarting")
	}

	switch r := r.(type) {
	case testpod.Node:
		s := testpod.NodeState{Addresses: []string{"10.0.0.1", "10.0.0.3", "10.0.0.4"}, MaxPods: 110 - f.fewerPods,
			BootID: resource.YesNo(f.rebooted), ProbeTime: f.probeTime}
		probeFailed := !f.unreadyAt.IsZero() && !time.Now().Before(f.unreadyAt)
		if !f.unready && !f.evicted && !probeFailed {
			s.Stable = []string{"web"}
		} else if slices.Contains(r.Watched, "web") {
			s.Unready = []testpod.UnreadyPod{
				{UID: "web", Terminated: f.evicted, Why: condition.New(condition.NotReady, "", "web is down")}}
		}
		if r.Baseline && !f.noDaemonSet {
			s.DaemonSets = []facts.DaemonSet{{Name: "agent"}}
		}
		if len(r.DaemonSets) > 0 && f.noDaemonSet {
			s.MissingDaemonSet = condition.New(condition.NotReady, "", "agent is down")
		}
		*result.(*testpod.NodeState) = s

	case kubehealth.ReadyReport:
		*result.(*bool) = !f.noEndpoint

	case ownpods.TestResult:
		f.mu.Lock()
		defer f.mu.Unlock()
		if r.Failure != "" {
			f.failedTests = append(f.failedTests, host+" "+r.Workload.Name)
		}

	case podnetwork.PodReachReport:
		if len(r.HostTargets) > 0 {
			return f.reachNewService(host, result.(*podnetwork.PodReachFound))
		}
		got := measure.Reached{}
		if slices.Contains(f.deadPorts, r.Targets[0].At.Port()) || len(r.Restricted) < len(f.restricted) {
			got.Obstacle = measure.NoAnswer
		}
		result.(*podnetwork.PodReachFound).Reached = []measure.Reached{got}

	case testpod.Start:
		result.(*testpod.Started).Address = netip.MustParseAddr("10.244.0.9")
		f.pods[r.Name] = true
		if r.Patience < f.startTakes {
			result.(*testpod.Started).Failure = condition.New(condition.Starting, "", "ContainerCreating")
		}
		if f.start != "" {
			result.(*testpod.Started).Failure = condition.New(f.start, "", string(f.start))
		}
		if r.Trial != nil && slices.Contains(f.badCorefiles, r.Trial.Data["Corefile"]) {
			result.(*testpod.Started).Failure = condition.New(condition.Crashed, "", "unknown directive")
		}
		if r.Node == f.sickNode {
			result.(*testpod.Started).Failure = condition.New(condition.ImagePullFailed, "", "no image")
		}

	case testpod.Deploy:
		f.pods[r.Name] = true
		if r.Patience < f.startTakes {
			result.(*testpod.Started).Failure = condition.New(condition.Starting, "", "ContainerCreating")
		}
		if f.deploy != "" {
			result.(*testpod.Started).Failure = condition.New(f.deploy, "", string(f.deploy))
		}

	case testpod.Connect:
		*result.(*testpod.Connected) = f.connected

	case testpod.Undeploy:
		delete(f.pods, r.Name)

	case testpod.Pullable:
		if f.pull == nil {
			*result.(*map[string]string) = map[string]string{r.Registries[0]: "image"}
		}

	case drain.RecoveryReport:
		for _, e := range r.Evicted {
			found := result.(*drain.RecoveryFound)
			found.Workloads = append(found.Workloads, replicas.Recovery{Ready: f.replicas, Wanted: e.Ready,
				Progress: replicas.Progress{State: replicas.Unschedulable}})
		}

	case drain.ResidentsReport:
		web := facts.Evicted{Workload: "Deployment shop/web", UID: "web", Ready: f.replicas, Leaving: 1}
		*result.(*[]replicas.Resident) = []replicas.Resident{{Evicted: web}}

	case drain.Recordon:
		f.cordoned = append(f.cordoned, r.Node)

	case testpod.Pull:
		return f.pull

	case testpod.Delete:
		delete(f.pods, r.Name)

	case kubeapi.PodTargetsReport:
		result.(*kubeapi.PodTargets).Policies = f.policies
		if !r.SystemOnly {
			result.(*kubeapi.PodTargets).Restricted = f.restricted
		}
		result.(*kubeapi.PodTargets).Pods = []kubeapi.PodTarget{
			{Name: "a", Node: "c2", At: []netip.AddrPort{netip.MustParseAddrPort("10.244.1.2:1")}},
			{Name: "b", Node: "c3", At: []netip.AddrPort{netip.MustParseAddrPort("10.244.2.2:2")}}}

	case testpod.Reach:
		list := result.(*[]measure.Reached)
		for _, to := range append(r.Targets, measure.Target{At: netip.MustParseAddrPort("10.96.0.10:53")}) {
			got := measure.Reached{Target: to}
			if slices.Contains(f.deadPorts, to.At.Port()) {
				got.Obstacle = measure.NoAnswer
			}
			*list = append(*list, got)
		}
	}
	return f.api
}

// reachNewService answers a node's attempt to reach a new Service, and then its Pod.
func (f *fakeFleet) reachNewService(node string, result *podnetwork.PodReachFound) error {
	if node == f.silentNode {
		return errors.New("connection lost")
	}
	result.HostReached = make([]measure.Reached, 2)
	if node == f.staleProxy {
		result.HostReached[0].Obstacle = measure.NoAnswer
	}
	return nil
}

// command returns the prover of a new command, which knows only what the hosts have stored.
func (f *fakeFleet) command(t *testing.T, accept bool) *Prover {
	spec, err := v1alpha1.Parse("", []byte(`apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: demo
hosts:
- {name: c1, address: 10.0.0.1, internalAddresses: [10.0.0.1], roles: [control-plane]}
- {name: c2, address: 10.0.0.2, internalAddresses: [10.0.0.2], roles: [control-plane]}
- {name: c3, address: 10.0.0.3, internalAddresses: [10.0.0.3], roles: [control-plane]}
- {name: w1, address: 10.0.0.4, internalAddresses: [10.0.0.4], roles: [worker]}
`))
	if err != nil {
		t.Fatal(err)
	}

	c := &cluster.Cluster{Cluster: spec}
	h := facts.Host{Identity: facts.Identity{Cluster: "id", ClusterName: "demo"}}
	h.Kubernetes.Formed = true
	h.Kubernetes.API = true
	h.Inventory = &facts.Inventory{Hosts: []facts.InventoryHost{{Name: "omitted"}, {Name: "left", Left: true}}}
	h.Kubernetes.Joined = true
	h.Kubernetes.Manifests = map[string]string{"kube-apiserver.yaml": "digest"}
	if err := json.Unmarshal(f.record, &h.Proofs); err != nil {
		t.Fatal(err)
	}

	var allow condition.Allowed
	if accept {
		allow.Reasons = []condition.Reason{condition.Regression}
	}
	worker := h
	worker.Kubernetes.Manifests = nil
	hosts := map[string]facts.Host{"c1": h, "c2": h, "c3": h, "w1": worker}
	if f.lostMember {
		down := h
		down.Kubernetes.API = false
		hosts["c1"] = down
	}
	if f.swapsRoles {
		hosts["c3"] = worker
		hosts["w1"] = h
	}

	return NewProver(f, c, hosts, func(v event.Event) {
		if v.Kind == event.Warning {
			f.warnings = append(f.warnings, v.Message)
		}
	}, allow)
}

// runChecks runs both checks of a host, as the scheduler does.
func (p *Prover) runChecks(t *testing.T, host string, settings ...resource.Resource) error {
	for _, kind := range []run.ProofKind{run.HostProof, run.WorkloadsProof} {
		if v := p.Run(t.Context(), run.Proof{Kind: kind, Host: host, Settings: settings}); v.Err != nil {
			return v.Err
		}
	}
	return nil
}

// change runs a command that changes a host, with the given effect.
func (f *fakeFleet) change(t *testing.T, host string, after faults) error {
	p := f.command(t, false)
	p.Begin(t.Context(), host, run.Change{Step: "kubelet", Resources: []string{"file /a"}, Canary: true})
	f.faults = after
	err := p.runChecks(t, host, kernel.Hostname{Name: "a"})
	return err
}

func newFleet(before faults) *fakeFleet {
	return &fakeFleet{faults: before, pods: map[string]bool{}, record: []byte("{}")}
}

func TestHostGetsItsTimeAgainAfterARepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(faults{})
		p := f.command(t, false)
		p.Begin(t.Context(), "c1", run.Change{Step: "kubelet"})
		f.start = condition.Starting
		proof := run.Proof{Host: "c1", SettledAt: time.Now()}
		if p.Run(t.Context(), proof).Err == nil {
			t.Fatal("the host passed during the repair, although no Pod starts")
		}

		proof.SettledAt = time.Now()
		proof.Repeated = true
		verdict := make(chan run.Verdict)
		go func() { verdict <- p.Run(t.Context(), proof) }()
		time.Sleep(10 * time.Second)
		synctest.Wait()
		f.start = ""
		if err := (<-verdict).Err; err != nil {
			t.Errorf("a host that recovers 10 s after its repair fails with: %v", err)
		}
	})
}

func TestOnlyARegressionFails(t *testing.T) {
	down := errors.New("connection refused")
	stuck := faults{start: condition.Starting}
	denied := faults{start: condition.Denied}
	noDNS := faults{deadPorts: []uint16{53}}
	for name, c := range map[string]struct {
		host             string
		before, after    faults
		failure, warning string
	}{
		"healthy":               {host: "w1"},
		"Pod stuck":             {host: "w1", after: stuck, failure: `since the step "kubelet", Starting`},
		"Pod slow":              {host: "w1", after: faults{startTakes: time.Minute}},
		"stuck before":          {host: "w1", before: stuck, after: stuck, warning: "even before it, Starting"},
		"another fault before":  {host: "w1", before: noDNS, after: stuck, failure: "Starting", warning: "resolve"},
		"promoted":              {host: "c3", before: faults{swapsRoles: true}, after: stuck, warning: "another API"},
		"demoted":               {host: "w1", before: faults{swapsRoles: true}, after: stuck, warning: "another API"},
		"DNS":                   {host: "w1", after: noDNS, failure: "cannot resolve"},
		"one peer":              {host: "w1", after: faults{deadPorts: []uint16{1}}},
		"all peers":             {host: "w1", after: faults{deadPorts: []uint16{1, 2}}, failure: "reach a on c2"},
		"restricted sender":     {host: "w1", after: faults{restricted: []string{"bank"}}},
		"inbound":               {host: "w1", after: faults{deadPorts: []uint16{8080}}, failure: "reach a new Pod"},
		"Services":              {host: "w1", after: faults{deadPorts: []uint16{443, 9153}}, failure: "Service"},
		"login":                 {host: "w1", after: faults{login: down}, failure: "from its console"},
		"host lost":             {host: "w1", after: faults{login: &agent.LostError{Err: down}}, failure: "unreach"},
		"API dead before":       {host: "c1", before: faults{api: down}, after: stuck, warning: "API is unavailable"},
		"API dies":              {host: "w1", after: faults{api: down}, warning: "API is unavailable"},
		"policy before":         {host: "c1", before: denied, after: denied, warning: "Denied"},
		"new policy":            {host: "w1", after: denied, warning: "Denied"},
		"own API server denies": {host: "c1", after: denied, failure: "Denied"},
		"node fills up":         {host: "w1", after: faults{start: condition.NodeFull}, warning: "NodeFull"},
		"node shrinks":          {host: "w1", after: faults{start: condition.NodeFull, fewerPods: 9}, failure: "Full"},
		"Pod no longer ready":   {host: "w1", after: faults{unready: true}, failure: "web is down"},
		"Pod unready before":    {host: "w1", before: faults{unready: true}, after: faults{unready: true}},
		"Pod evicted":           {host: "w1", after: faults{evicted: true}, failure: "web is down"},
		"DaemonSet broken":      {host: "w1", after: faults{noDaemonSet: true, rebooted: true}, failure: "agent is"},
		"no DaemonSet before":   {host: "w1", before: faults{noDaemonSet: true}, after: faults{noDaemonSet: true}},
		"Pod ended by a reboot": {host: "w1", after: faults{evicted: true, rebooted: true}},
		"etcd member repaired":  {host: "c1", before: faults{lostMember: true}, after: stuck, failure: "Starting"},
		"etcd member still down": {host: "c1", before: faults{lostMember: true, api: down}, after: stuck,
			warning: "API server is down"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(c.before)
			err := f.change(t, c.host, c.after)
			if (err == nil) != (c.failure == "") || (err != nil && !strings.Contains(err.Error(), c.failure)) {
				t.Errorf("%s: got the error %v, want %q", name, err, c.failure)
			}
			if got := strings.Join(f.warnings, "\n"); (got == "") != (c.warning == "") ||
				!strings.Contains(got, c.warning) {
				t.Errorf("%s: got the warnings %q, want %q", name, got, c.warning)
			}

			if again := f.command(t, false).Settle(t.Context()); (len(again) == 0) != (err == nil) {
				t.Errorf("%s: the next command finds %v after the error %v", name, again, err)
			}
			if len(f.pods) > 0 {
				t.Errorf("%s: test Pods remain: %v", name, f.pods)
			}
		})
	}
}

func TestKilledCommandLeavesItsProofToTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(faults{})
		f.command(t, false).Begin(t.Context(), "w1", run.Change{Step: "kubelet"})
		f.start = condition.Starting
		if f.change(t, "w1", f.faults) == nil {
			t.Error("the fault counts as older than the change")
		}
	})
}

func TestRecordKeepsMembersThatTheFileOmits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(faults{})
		f.record = []byte(`{"serial":1,"pending":{"omitted":{},"left":{}},"turns":{"omitted":{},"unknown":{}}}`)
		const want = `"pending":{"omitted":{"steps":null}},"turns":{"omitted":{}}}`
		if err := f.change(t, "w1", faults{}); err != nil || !strings.HasSuffix(string(f.record), want) {
			t.Errorf("the record is %s, want %s: %v", f.record, want, err)
		}
	})
}

func TestRegressionEnds(t *testing.T) {
	evicted := faults{evicted: true}
	for name, c := range map[string]struct {
		then func(*testing.T, *fakeFleet)
		ends bool
	}{
		"repair by hand": {func(_ *testing.T, f *fakeFleet) { f.faults = faults{} }, true},
		"rollback":       {func(t *testing.T, f *fakeFleet) { _ = f.change(t, "w1", evicted) }, true},
		"--allow":        {func(t *testing.T, f *fakeFleet) { f.command(t, true).Settle(t.Context()) }, true},
		"dead API":       {func(_ *testing.T, f *fakeFleet) { f.faults = faults{api: errors.New("down")} }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(faults{})
			if f.change(t, "w1", evicted) == nil {
				t.Fatal("the regression was not found")
			}
			c.then(t, f)
			if failed := f.command(t, false).Settle(t.Context()); (len(failed) == 0) != c.ends {
				t.Errorf("%s: the next command finds %v, want ends=%t", name, failed, c.ends)
			}
		})
	}
}

func TestSurveyBlamesOnlyConclusiveFailures(t *testing.T) {
	for start, want := range map[condition.Reason]string{
		"":                 "1 of 4 nodes passed, 3 could not be tested",
		condition.Starting: "0 of 4 nodes passed, 3 could not be tested; w1 Starting;  Starting",
		condition.Denied:   "0 of 4 nodes passed, 4 could not be tested; w1 NotChecked;  NotChecked",
	} {
		f := newFleet(faults{start: start})
		var s Survey
		synctest.Test(t, func(t *testing.T) { s = f.command(t, false).tester.Survey(t.Context(), []string{"w1"}) })
		got := s.Text()
		for _, finding := range s.Findings {
			got += "; " + finding.Host + " " + string(finding.Reason)
		}
		if got != want || len(f.pods) > 0 {
			t.Errorf("%q: got %q and the Pods %v, want %q and none", start, got, f.pods, want)
		}
	}
}

func TestSettingThatTheTestPodUndoesFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := newFleet(faults{}).change(t, "w1", faults{reverts: true})
		if e, is := errors.AsType[*RegressionError](err); !is || e.Failure.Reason != condition.Reverted {
			t.Errorf("got %v, want a reverted setting", err)
		}
	})
}

func TestUncheckedSettingsDoNotHoldUpAReboot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(faults{})
		f.record = []byte(`{"serial":1,"pending":{"w1":{"steps":["host","drain"],"canary":true,"settings":["a"]}}}`)
		p := f.command(t, false)
		err := p.runChecks(t, "w1")
		if err != nil || !slices.Equal(p.record.current().Pending["w1"].Steps, []string{"host"}) {
			t.Errorf("the record is %s: %v", f.record, err)
		}
	})
}
