package operation_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

var (
	fleets = flag.Int("fleets", 100, "number of fleets that TestSimulation simulates")
	seed   = flag.Uint64("seed", 0,
		"replay only the fleet with this seed in TestSimulation, and log its events; 0 runs all fleets")
)

// TestSimulation runs many simulated fleets through random failures with the real engine: sessions, runs, agents and
// their protocol. Only the machines, the network and time are simulated. A seed determines each fleet, and -seed N
// replays one.
//
// Hosts die and come back, connections are cut or stall, agents are killed before or after any operation, responses are
// slow, and clocks jump. Operators are killed or interrupted, and run concurrently. Three invariants hold throughout:
// no agent writes without its machine's lock, no group member is disrupted against the group's rules, and every change
// is recorded on the machine before it is made. Once the faults stop, the fleet must converge, stay unchanged in a
// further run, and be fully restored by a reset.
func TestSimulation(t *testing.T) {
	first := uint64(1)
	n := uint64(*fleets)
	if testing.Short() {
		n /= 10
	}
	if *seed != 0 {
		first = *seed
		n = 1
	}

	// This file is larger than one chunk of the transfer protocol.
	slow := files.NewFile("/usr/local/slow", strings.Repeat("x", 70_000))
	// Many short simulations produce a lot of garbage, which is cheaper to collect less often.
	percent := debug.SetGCPercent(800)
	t.Cleanup(func() { debug.SetGCPercent(percent) })
	for s := first; s < first+n; s++ {
		t.Run(fmt.Sprintf("seed=%d", s), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newSimFleet(t, s, slow)
				f.live()
			})
		})
	}
}

// simFleet is a simulated cluster and its history.
type simFleet struct {
	t        *testing.T
	seed     uint64
	random   *rand.Rand
	spec     *v1alpha1.Cluster
	hosts    map[string]*simHost
	names    []string
	contents *hosttest.Contents
	slow     files.File     // a file that takes long to write
	running  sync.WaitGroup // running agents
	// manifests holds the static Pods of the control planes. It is empty unless a test sets it.
	manifests map[string]string
	// readsRecords makes hosts report the state of their records, which would slow down the simulation.
	readsRecords bool

	mu      sync.Mutex
	faulty  bool
	writes  int
	last    string // the most recent write
	started time.Time
}

func newSimFleet(t *testing.T, seed uint64, slow files.File) *simFleet {
	f := &simFleet{t: t, seed: seed, random: chance(seed, "fleet"), hosts: map[string]*simHost{},
		contents: new(hosttest.Contents), slow: slow, faulty: true, started: time.Now()}
	n := 3 + f.random.IntN(7)
	controlPlanes := 1
	if f.random.IntN(4) > 0 {
		controlPlanes = 3
	}

	var file strings.Builder
	file.WriteString("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: sim\nhosts:\n")
	for i := range n {
		name := fmt.Sprintf("w%d", i)
		role := "worker"
		if i < controlPlanes {
			name = fmt.Sprintf("c%d", i)
			role = "control-plane"
		}
		fmt.Fprintf(&file, "- {name: %s, address: 10.0.0.%d, roles: [%s]}\n", name, i+1, role)
		f.names = append(f.names, name)
		f.hosts[name] = newSimHost(f, name)
	}

	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file.String()))
	if err != nil {
		t.Fatal(err)
	}
	f.spec = spec
	return f
}

func (f *simFleet) faults() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.faulty
}

// violated reports a violated invariant.
func (f *simFleet) violated(format string, args ...any) {
	f.t.Errorf("%v: "+format, append([]any{time.Since(f.started).Round(time.Millisecond)}, args...)...)
}

func (f *simFleet) logf(format string, args ...any) {
	if *seed != 0 {
		f.t.Logf("%v: "+format, append([]any{time.Since(f.started).Round(time.Millisecond)}, args...)...)
	}
}

func (f *simFleet) wrote(what string, h *simHost) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.writes++
	f.last = h.name + ": " + what
}

func (f *simFleet) written() (int, string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.writes, f.last
}

// risesAfter brings a host back after a random delay, or leaves it down until the faults stop.
func (f *simFleet) risesAfter(h *simHost, random *rand.Rand) {
	start := random.IntN(2) == 0
	f.logf("%s dies", h.name)
	if random.IntN(3) == 0 {
		return
	}
	time.AfterFunc(time.Duration(1+random.IntN(120))*time.Second, func() {
		f.logf("%s is back", h.name)
		h.rise(start)
	})
}

// members returns the other hosts in a host's disruption group, and how many of them must be healthy while the host is
// disrupted. It restates the rules of all.Groups.
func (f *simFleet) members(h *simHost) (others []*simHost, minHealthy int) {
	group := h.name[:1]
	for _, name := range f.names {
		if name != h.name && name[:1] == group {
			others = append(others, f.hosts[name])
		}
	}
	if group == "c" && len(others) > 0 {
		minHealthy = 2 // two of three hosts must stay healthy
	}
	return others, minHealthy
}

// disrupt records that a simulated run disrupts the service of a host, and checks that this is allowed. For a service
// that became healthy only after the plan was made, the state at planning time counts.
func (f *simFleet) disrupt(h *simHost, o *simOperator) {
	f.mu.Lock()
	defer f.mu.Unlock()

	by := "" // a service that was already unhealthy does not count as disrupted
	h.mu.Lock()
	known := !h.warm.After(o.planned()) && !h.changed.After(o.planned())
	h.mu.Unlock()
	if h.answers() && known && !strings.HasPrefix(o.id, "reset") {
		by = o.id
		others, minHealthy := f.members(h)
		healthy := 0
		disrupted := 0
		for _, m := range others {
			answers := m.answers()
			m.mu.Lock()
			by := m.disruptedBy
			since := m.unhealthy
			up := m.up
			m.mu.Unlock()
			switch {
			case answers:
				healthy++
			case by == o.id && up:
				disrupted++
			case since.After(o.planned()):
				healthy++ // count the host as healthy, because the run cannot know that it failed
			}
		}

		if disrupted > 0 {
			f.violated("%s: run %s disrupts this host and %d others at once", h.name, o.id, disrupted)
		}
		if healthy < minHealthy {
			f.violated("%s: run %s disrupts this host while %d others are healthy; %d are required", h.name,
				o.id, healthy,
				minHealthy)
		}

		h.mu.Lock()
		h.unhealthy = time.Now()
		h.mu.Unlock()
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	h.restarting = true
	h.disruptedBy = by
}

// simOperator is one run of Kubewright.
type simOperator struct {
	fleet *simFleet
	id    string
	begun sync.Map // steps that have started but have not started a resource yet

	mu     sync.Mutex
	dead   bool
	ends   []*wireEnd
	looked time.Time
}

func (o *simOperator) add(e *wireEnd) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ends = append(o.ends, e)
}

func (o *simOperator) planned() time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.looked
}

// kill ends the simulated run, so that nothing it does afterwards reaches a host. With the silently argument set, the
// connections stall instead of closing.
func (o *simOperator) kill(silently bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.dead = true
	for _, e := range o.ends {
		if silently {
			e.silence()
		} else {
			e.cut()
		}
	}
}

func (o *simOperator) killed() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.dead
}

func (o *simOperator) connect(_ context.Context, h v1alpha1.Host, _ func(string)) (io.ReadWriteCloser, error) {
	if o.killed() {
		return nil, errKilled
	}
	return o.fleet.hosts[h.Name].connect(o)
}

// onEvent checks that no step starts while another run holds a majority of the locks.
func (o *simOperator) onEvent(v event.Event) {
	if v.Kind != event.ResourceProgress {
		o.fleet.logf("%s: %s %s %s %s %s %s", o.id, v.Kind, v.Host, v.Step, v.Resource, v.Message, v.Error)
	}
	if v.Kind == event.StepStarted {
		o.begun.Store(v.Host+" "+v.Step, true)
	}
	if _, first := o.begun.LoadAndDelete(v.Host + " " + v.Step); v.Kind != event.ResourceStarted || !first ||
		o.killed() {
		return
	}

	const onItsWay = 3 * time.Second // how long a slow connection can delay an event
	others := map[string]int{}
	coreHosts := 0
	for _, name := range o.fleet.names {
		if h := o.fleet.hosts[name]; name[0] == 'c' {
			coreHosts++
			h.mu.Lock()
			if h.locked != nil && h.holder.Run != o.id && time.Since(h.lockedAt) > onItsWay {
				others[h.holder.Run]++
			}
			h.mu.Unlock()
		}
	}

	for other, n := range others {
		if 2*n > coreHosts {
			o.fleet.violated("%s begins %q on %s although %s holds the locks of most core hosts", o.id, v.Step, v.Host,
				other)
		}
	}
}

// noBlobs is an empty blob source. The simulation has no binaries or packages.
type noBlobs struct{}

func (noBlobs) Open(digest string) (io.ReadCloser, error) {
	return nil, errors.New("there is no " + digest)
}

func (o *simOperator) options(version int) options {
	return options{Apply: operation.Apply{Components: o.components(version)}, Options: engine.Options{
		Cluster: &cluster.Cluster{Cluster: o.fleet.spec}, Connect: o.connect,
		Blobs: noBlobs{}, Events: o.onEvent,
		Holder: agent.Holder{Run: o.id, Who: "somebody", From: "somewhere", Since: time.Now(), Doing: "apply sim"},
		Run:    run.Options{HealthyWithin: 30 * time.Second},
	}}
}

func (o *simOperator) apply(ctx context.Context, version int) error {
	p := o.options(version)
	p.LockFirst = true
	s, err := open(ctx, p)
	if err != nil {
		return err
	}
	defer s.Close()
	return s.Apply(ctx, func(*plan.Plan) error { return nil })
}

func (o *simOperator) reset(ctx context.Context) error {
	s, err := open(ctx, o.options(1))
	if err != nil {
		return err
	}
	defer s.Close()
	return s.Reset(ctx, o.fleet.names)
}

// components returns fake components built from real resources: preparation, a slow step, a service that restarts when
// its configuration changes, and a final step. On workers, the service waits for the service on any one control plane.
// The resources differ by version.
func (o *simOperator) components(version int) all.Components {
	return func(w all.Input) ([]plan.Step, []plan.Finding) {
		o.mu.Lock()
		o.looked = time.Now()
		o.mu.Unlock()
		any := plan.Prerequisite{Name: "a control plane answers", AtLeast: 1}
		for _, h := range w.Cluster.With(v1alpha1.ControlPlane) {
			any.Of = append(any.Of, plan.StepID{Host: h.Name, Name: "service"})
		}

		var steps []plan.Step
		for _, h := range w.Cluster.Hosts {
			if _, ok := w.Hosts[h.Name]; !ok {
				continue
			}

			id := func(name string) plan.StepID { return plan.StepID{Host: h.Name, Name: name} }
			prepare := plan.Step{StepID: id("prepare"), Order: plan.Order{Requires: first(w, h.Name)},
				Resources: []resource.Resource{
					files.NewFile("/etc/found.conf", "as it shall be\n"),
					kernel.Module{Name: "br_netfilter"},
					// Write this file after loading the module, so that a reboot during a reset does not load the
					// module again.
					files.NewFile("/etc/modules-load.d/sim.conf", "br_netfilter\n"),
					kernel.Sysctl{Name: "net.ipv4.ip_forward", Value: "1"},
					kernel.Sysctl{Name: "net.bridge.bridge-nf-call-iptables", Value: "1", Module: "br_netfilter"},
					files.NewFile("/etc/sysctl.d/sim.conf",
						"net.ipv4.ip_forward = 1\nnet.bridge.bridge-nf-call-iptables = 1\n"),
					systemd.Unit{Name: "swapper.service"},
				}}
			if version == 1 {
				prepare.Resources = append(prepare.Resources, files.NewFile("/etc/only/in/version1.conf", "1\n"))
			}

			slow := plan.Step{StepID: id("packages"),
				Order: plan.Order{Requires: []plan.Prerequisite{plan.After(prepare.StepID)}},
				Resources: []resource.Resource{
					o.fleet.slow,
				}}
			config := files.NewFile("/etc/service.conf", fmt.Sprintf("version %d of %s\n", version, h.Name))
			unit := files.NewFile(serviceUnit, fmt.Sprintf("[Service]\nExecStart=/bin/service%d\n", (version+1)/2))
			works := plan.Step{StepID: id("service"), Disruption: plan.Disruption{Group: cluster.GroupOf(h)},
				Order: plan.Order{Requires: []plan.Prerequisite{plan.After(slow.StepID)}},
				Resources: []resource.Resource{config, unit, systemd.Unit{Name: service, Active: true, Enabled: true,
					RestartOn: []resource.ID{config.ID(), unit.ID()}}},
				Health: plan.Health{
					Ensures: []resource.Probe{systemd.UnitActive{Name: service}, systemd.Answers{Name: "service",
						Command: []string{"service-health"}}}}}
			if !slices.Contains(h.Roles, v1alpha1.ControlPlane) {
				works.Requires = append(works.Requires, any)
			}

			last := plan.Step{StepID: id("labels"),
				Order: plan.Order{Requires: []plan.Prerequisite{plan.After(works.StepID)}},
				Resources: []resource.Resource{
					files.NewFile("/etc/labels", fmt.Sprintf("version=%d\n", version)),
				}}
			steps = append(steps, prepare, slow, works, last)
		}
		return steps, nil
	}
}

// live runs the whole simulation of one cluster.
func (f *simFleet) live() {
	defer f.running.Wait()
	before := map[string]map[string]string{}
	for name, h := range f.hosts {
		before[name] = h.state()
	}

	for _, name := range f.names {
		if random := chance(f.seed, name, "dead from the start"); random.IntN(8) == 0 {
			f.hosts[name].die()
			f.risesAfter(f.hosts[name], random)
		}
	}

	var operators sync.WaitGroup
	version := 1
	for i := range 2 + f.random.IntN(3) {
		version = max(version, 1+f.random.IntN(3))
		wants := version
		operators.Go(func() { f.operate(i, wants) })
		if f.random.IntN(4) > 0 {
			operators.Wait()
			f.drift(i)
		}
	}

	operators.Wait()
	f.mu.Lock()
	f.faulty = false
	f.mu.Unlock()
	f.logf("the faults stop")
	for _, name := range f.names {
		f.hosts[name].rise(f.random.IntN(2) == 0)
	}

	f.converges(version)
	if f.t.Failed() {
		return
	}

	if f.random.IntN(2) == 0 {
		f.mu.Lock()
		f.faulty = true
		f.mu.Unlock()
		o := &simOperator{fleet: f, id: "reset-1"}
		f.logf("%s: %v", o.id, o.reset(context.Background()))
		f.mu.Lock()
		f.faulty = false
		f.mu.Unlock()
		for _, name := range f.names {
			f.hosts[name].rise(f.random.IntN(2) == 0)
		}
	}

	o := &simOperator{fleet: f, id: "reset-2"}
	if err := o.reset(context.Background()); err != nil {
		f.violated("reset fails without faults: %v", err)
	}

	for _, name := range f.names {
		after := f.hosts[name].state()
		for _, key := range slices.Sorted(maps.Keys(before[name])) {
			if after[key] != before[name][key] {
				f.violated("%s was not restored: %s is %q, was %q", name, key, after[key], before[name][key])
			}
			delete(after, key)
		}
		for key := range after {
			f.violated("%s was not restored: %s still exists", name, key)
		}
	}
}

// operate performs one run, which may be killed or interrupted.
func (f *simFleet) operate(i, version int) {
	random := chance(f.seed, "operator", i)
	time.Sleep(time.Duration(random.IntN(20)) * time.Second)
	o := &simOperator{fleet: f, id: fmt.Sprintf("run-%d", i)}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	after := time.Duration(1+random.IntN(120_000)) * time.Millisecond
	var end *time.Timer
	switch random.IntN(4) {
	case 0:
		end = time.AfterFunc(after, func() { f.logf("%s is killed", o.id); o.kill(false) })
	case 1:
		end = time.AfterFunc(after, func() { f.logf("%s is killed without closing connections", o.id); o.kill(true) })
	case 2:
		end = time.AfterFunc(after, func() { f.logf("%s is interrupted", o.id); cancel() })
	default:
		// A run that waits for another run's locks eventually gives up.
		end = time.AfterFunc(30*time.Minute, cancel)
	}
	defer end.Stop()

	err := o.apply(ctx, version)
	f.logf("%s ends: %v", o.id, err)
}

// drift makes manual changes to the machines between runs.
func (f *simFleet) drift(i int) {
	for _, name := range f.names {
		h := f.hosts[name]
		random := chance(f.seed, name, "drift", i)
		if !h.owns(fileID("/etc/labels")) || random.IntN(3) > 0 {
			continue
		}

		f.logf("%s drifts", name)
		switch random.IntN(4) {
		case 0:
			h.must(h.machine.Env(nil).Files.Write("/etc/service.conf", resource.Attributes{Mode: 0o600},
				strings.NewReader("by hand\n")))
		case 1:
			h.machine.SetUnit(service, "failed", "it fell over")
			h.mu.Lock()
			h.unhealthy = time.Now()
			h.mu.Unlock()
		case 2:
			h.machine.SetSysctl("net.ipv4.ip_forward", "0")
		case 3:
			h.must(h.machine.Env(nil).Files.Remove("/etc/labels"))
		}
	}
}

// converges checks that runs without faults reach a state in which no changes remain.
func (f *simFleet) converges(version int) {
	for i := 1; ; i++ {
		o := &simOperator{fleet: f, id: fmt.Sprintf("calm-%d", i)}
		err := o.apply(context.Background(), version)
		if err == nil {
			break
		}
		f.logf("%s: %v", o.id, err)
		if i == 3 {
			f.violated("no convergence after %d runs without faults: %v", i, err)
			return
		}
	}

	n, _ := f.written()
	o := &simOperator{fleet: f, id: "idle"}
	if err := o.apply(context.Background(), version); err != nil {
		f.violated("apply fails on a converged fleet: %v", err)
	}
	if m, last := f.written(); m != n {
		f.violated("apply made %d changes to a converged fleet, the last: %s", m-n, last)
	}

	for _, name := range f.names {
		if !f.hosts[name].answers() {
			f.violated("apply succeeded, but %s on %s does not respond", service, name)
		}
		if h := f.hosts[name]; h.read != h.config() {
			f.violated("apply succeeded, but %s on %s runs with %q while its file has %q", service, name, h.read,
				h.config())
		}
	}
}
