package operation_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/records"
	"github.com/kubewright/kubewright/internal/resource/protocol"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// simHost is a simulated machine. Its state outlives its agents and their connections.
type simHost struct {
	fleet   *simFleet
	name    string
	machine *hosttest.Machine

	mu          sync.Mutex
	up          bool
	changed     time.Time // when the machine last went up or down
	agents      map[*simAgent]bool
	locked      *simAgent // the agent that holds the machine's lock
	lockedAt    time.Time
	holder      agent.Holder
	operations  int // number of mutating operations, including attempted ones
	connections int
	restarting  bool      // the service is currently stopped
	warm        time.Time // when the service becomes healthy after its last start
	unhealthy   time.Time // since when the service has been unhealthy, if it is
	read        string    // the configuration that the service read at its last start
	disruptedBy string    // the run that last disrupted the service
}

// chance returns a random source that depends only on the seed and its purpose, not on the order in which goroutines
// run.
func chance(seed uint64, what ...any) *rand.Rand {
	h := fnv.New64a()
	_, _ = fmt.Fprint(h, what...) // writing to a hash cannot fail
	return rand.New(rand.NewPCG(seed, h.Sum64()))
}

const (
	service     = "service.service"
	serviceUnit = "/etc/systemd/system/" + service
	bootFile    = "/proc/sys/kernel/random/boot_id"
)

func newSimHost(f *simFleet, name string) *simHost {
	h := &simHost{fleet: f, name: name, machine: hosttest.New(name, f.contents), up: true, agents: map[*simAgent]bool{}}
	h.machine.DeclareSysctl("net.ipv4.ip_forward", "0", "")
	h.machine.DeclareSysctl("net.bridge.bridge-nf-call-iptables", "0", "br_netfilter")
	h.machine.DeclareModule("br_netfilter", resource.ModuleAvailable)
	h.machine.DeclareUnit("swapper.service", true, true)
	h.machine.SetProgram("service-health", func(context.Context, resource.Command) (resource.Output, error) {
		if h.answers() {
			return resource.Output{}, nil
		}
		return resource.Output{Code: 1, Stderr: "not yet\n"}, nil
	})

	disk := h.machine.Env(nil).Files
	h.must(disk.Write("/etc/found.conf", resource.Attributes{Mode: 0o640, Owner: "u", Group: "g"},
		strings.NewReader("as it was\n")))
	h.must(disk.Write(bootFile, resource.Attributes{}, strings.NewReader("boot 0\n")))
	return h
}

func (h *simHost) must(err error) {
	if err != nil {
		h.fleet.violated("%s: %v", h.name, err)
	}
}

// serviceRuns reports whether systemd shows the service as active.
func (h *simHost) serviceRuns() bool {
	u, err := h.machine.Env(nil).Systemd.Unit(context.Background(), service)
	h.must(err)
	return u.Active == "active"
}

// config returns the configuration file that the service reads at startup.
func (h *simHost) config() string {
	r, err := h.machine.Env(nil).Files.Open("/etc/service.conf")
	if err != nil {
		return ""
	}
	b, err := io.ReadAll(r)
	h.must(err)
	return string(b)
}

// answers reports whether the service is healthy.
func (h *simHost) answers() bool {
	runs := h.serviceRuns()
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.up && runs && !h.restarting && !time.Now().Before(h.warm)
}

// state returns the state of the machine, without the parts that Kubewright does not restore.
func (h *simHost) state() map[string]string {
	s := h.machine.State()
	for key := range s {
		if strings.HasPrefix(key, "path /proc") {
			delete(s, key)
		}
	}
	return s
}

// die takes the machine down and kills its agents. It may come back later.
func (h *simHost) die() {
	h.mu.Lock()
	h.up = false
	h.changed = time.Now()
	h.unhealthy = time.Now()
	var agents []*simAgent
	for a := range h.agents {
		agents = append(agents, a)
	}
	h.mu.Unlock()
	for _, a := range agents {
		a.kill()
	}
}

// rise brings the machine back: after a reboot if start is true, and otherwise as after a network outage.
func (h *simHost) rise(start bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.up {
		return
	}

	if start {
		h.machine.Reboot()
		h.read = h.config()
		h.must(h.machine.Env(nil).Files.Write(bootFile, resource.Attributes{},
			strings.NewReader(fmt.Sprintf("boot %d\n", h.operations))))
	}
	h.up = true
	h.changed = time.Now()
}

// connect starts an agent for a simulated Kubewright run and returns the connection to the agent.
func (h *simHost) connect(o *simOperator) (io.ReadWriteCloser, error) {
	h.mu.Lock()
	h.connections++
	n := h.connections
	up := h.up
	h.mu.Unlock()
	random := chance(h.fleet.seed, h.name, "connection", n)
	if !up {
		time.Sleep(10 * time.Second)
		return nil, fmt.Errorf("%s: no route to host", h.name)
	}

	slow := h.fleet.faults() && random.IntN(4) == 0
	delay := func(direction string) func() time.Duration {
		random := chance(h.fleet.seed, h.name, "connection", n, direction)
		return func() time.Duration {
			if slow {
				return time.Duration(random.IntN(1000)) * time.Millisecond
			}
			return time.Duration(200+random.IntN(1000)) * time.Microsecond
		}
	}

	there, here := newWire(delay("there"), delay("back"))
	ctx, cancel := context.WithCancel(context.Background())
	a := &simAgent{host: h, operator: o, end: there, cancel: cancel}
	h.mu.Lock()
	h.agents[a] = true
	h.mu.Unlock()
	o.add(here)
	h.fleet.running.Go(func() {
		env := h.machine.Env(nil)
		// Ignore the agent's error: the run sees it through the connection, if that still works.
		_ = server.Serve(ctx, there, server.ServeOptions{
			Env: resource.Env{Files: agentFiles{env.Files, a}, Systemd: agentSystemd{env.Systemd, a},
				Kernel: agentKernel{env.Kernel, a}, Exec: env.Exec, CRI: env.CRI, Measure: env.Measure},
			Facts: h.facts, Lock: a,
		})
		cancel()
		h.mu.Lock()
		delete(h.agents, a)
		h.mu.Unlock()
	})
	return here, nil
}

// facts returns the facts that the simulation's components need.
func (h *simHost) facts(_ context.Context, env *resource.Env) (facts.Host, error) {
	f := facts.Host{Hostname: h.name, Clock: env.Kernel.Now()}
	f.Inventory = new(facts.Inventory)
	decoded := map[string]any{files.IdentityPath: &f.Identity, protocol.InventoryFile: f.Inventory}
	if h.fleet.readsRecords {
		found, err := records.ReadAll(env)
		if err != nil {
			return f, err
		}
		f.Records = found.States
		decoded[facts.ProofsFile] = &f.Proofs
		decoded[facts.RebootRequestFile] = &f.Reboot.Request
	}

	for file, v := range decoded {
		r, err := env.Files.Open(file)
		if err != nil || f.Records[file] == facts.RecordDamaged {
			continue // the file does not exist yet, or has no facts
		}
		b, err := io.ReadAll(r)
		if err == nil {
			err = json.Unmarshal(b, v)
		}
		if err != nil {
			return f, err
		}
	}

	f.Identity.Machine = "machine of " + h.name
	f.Kubernetes.Manifests = h.fleet.manifests
	_, err := env.Files.Stat(facts.FormedFile)
	f.Kubernetes.Formed = err == nil
	_, err = env.Files.Stat(facts.UnitDir + "/" + facts.BalancerUnit)
	f.EndpointServices.Balancer = err == nil
	return f, nil
}

// simAgent is an agent from the machine's point of view. It can be killed at any moment, and does nothing after that.
type simAgent struct {
	host     *simHost
	operator *simOperator
	end      *wireEnd
	cancel   context.CancelFunc

	mu   sync.Mutex
	dead bool
}

var errKilled = errors.New("the agent was killed")

func (a *simAgent) kill() {
	a.mu.Lock()
	a.dead = true
	a.mu.Unlock()
	h := a.host
	h.mu.Lock()
	if h.locked == a {
		h.locked = nil
	}
	delete(h.agents, a)
	h.mu.Unlock()
	a.end.cut()
	a.cancel()
}

func (a *simAgent) killed() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.dead
}

// TryLock behaves like flock(2): the lock is released when the process ends.
func (a *simAgent) TryLock(holder agent.Holder) (func(), *agent.Holder, error) {
	h := a.host
	h.mu.Lock()
	defer h.mu.Unlock()
	if a.killed() {
		return nil, nil, errKilled
	}
	if h.locked != nil {
		return nil, new(h.holder), nil
	}

	h.locked = a
	h.holder = holder
	h.lockedAt = time.Now()
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.locked == a {
			h.locked = nil
		}
	}, nil, nil
}

// fault is a failure that can hit a machine during an operation.
type fault int

const (
	none fault = iota
	agentKilledBefore
	agentKilledAfter
	hostDiesBefore
	hostDiesAfter
	connectionCut
	connectionStalled
	clockJumps
	lastFault
)

// faultEvery is the average number of operations between faults on a machine.
const faultEvery = 60

// do wraps every change that an agent makes to its machine. It checks the invariants and injects faults.
func (a *simAgent) do(id resource.ID, what string, change func() error) error {
	h := a.host
	h.mu.Lock()
	h.operations++
	n := h.operations
	locked := h.locked == a
	h.mu.Unlock()
	if a.killed() {
		return errKilled
	}

	h.fleet.wrote(what, h)
	random := chance(h.fleet.seed, h.name, "operation", n)
	if !locked {
		h.fleet.violated("%s: %s, but the agent of %s does not hold the lock", h.name, what, a.operator.id)
	}

	if own := strings.HasPrefix(id.Name, resource.Dir); !own && id.Kind != "" {
		if id.Kind != "directory" && !h.owns(id) {
			h.fleet.violated("%s: %s, but the resource is not recorded in owned.json", h.name, what)
		}
		pause := time.Duration(random.IntN(200)) * time.Millisecond
		if id.Name == "/usr/local/slow" {
			pause = time.Duration(random.IntN(40)) * time.Second
		}
		time.Sleep(pause)
	}

	f := none
	if h.fleet.faults() && random.IntN(faultEvery) == 0 {
		f = fault(1 + random.IntN(int(lastFault)-1))
	}
	switch f {
	case agentKilledBefore:
		a.kill()
	case hostDiesBefore:
		h.die()
		h.fleet.risesAfter(h, random)
	case connectionCut:
		a.end.cut()
	case connectionStalled:
		a.end.silence()
	case clockJumps:
		h.machine.SetClock(time.Duration(random.IntN(7200)-3600) * time.Second)
	}

	if a.killed() {
		return errKilled
	}

	err := change()
	switch f {
	case agentKilledAfter:
		a.kill()
		return errKilled
	case hostDiesAfter:
		h.die()
		h.fleet.risesAfter(h, random)
		return errKilled
	}
	return err
}

// owns reports whether the machine records that Kubewright manages a resource.
func (h *simHost) owns(id resource.ID) bool {
	r, err := h.machine.Env(nil).Files.Open(resource.Dir + "/owned.json")
	if err != nil {
		return false
	}
	b, err := io.ReadAll(r)
	h.must(err)

	// This runs so often that searching the bytes is preferable to parsing the JSON. A unit also counts as managed if
	// its unit file is recorded, because the unit is removed before its file.
	for _, id := range []resource.ID{id, fileID("/etc/systemd/system/" + id.Name)} {
		if bytes.Contains(b, []byte(`{"id":{"kind":"`+id.Kind+`","name":"`+id.Name+`"}`)) {
			return true
		}
	}
	return false
}

// disrupt performs a change of the service, which takes some time, and checks that the disruption is allowed.
func (a *simAgent) disrupt(what string, change func() error) error {
	h := a.host
	return a.do(resource.ID{Kind: "unit", Name: service}, what, func() error {
		h.fleet.disrupt(h, a.operator)
		h.mu.Lock()
		random := chance(h.fleet.seed, h.name, "disturbance", h.operations)
		h.mu.Unlock()
		time.Sleep(time.Duration(random.IntN(4000)) * time.Millisecond)
		var err error
		if a.killed() {
			err = errKilled // systemd continues by itself, or the machine is down
		}
		if err == nil {
			err = change()
		}

		h.mu.Lock()
		defer h.mu.Unlock()
		if err == nil {
			h.read = h.config()
		}
		h.restarting, h.warm = false, time.Now().Add(time.Duration(random.IntN(3000))*time.Millisecond)
		return err
	})
}

type agentFiles struct {
	resource.Files
	a *simAgent
}

func fileID(name string) resource.ID { return resource.ID{Kind: "file", Name: name} }

func (f agentFiles) Write(name string, at resource.Attributes, content io.Reader) error {
	return f.a.do(fileID(name), "write "+name, func() error { return f.Files.Write(name, at, content) })
}

func (f agentFiles) SetAttributes(name string, at resource.Attributes) error {
	return f.a.do(fileID(name), "attributes "+name, func() error { return f.Files.SetAttributes(name, at) })
}

func (f agentFiles) Mkdir(name string, at resource.Attributes) error {
	return f.a.do(resource.ID{Kind: "directory", Name: name}, "mkdir "+name,
		func() error { return f.Files.Mkdir(name, at) })
}

func (f agentFiles) Link(target, name string) error {
	return f.a.do(fileID(name), "link "+name, func() error { return f.Files.Link(target, name) })
}

func (f agentFiles) Remove(name string) error {
	id := fileID(name)
	if i, err := f.Stat(name); err == nil && i.Type != 0 {
		id.Kind = "directory" // a directory that did not exist before
	}
	return f.a.do(id, "remove "+name, func() error { return f.Files.Remove(name) })
}

func (f agentFiles) RemoveAll(name string) error {
	return f.a.do(resource.ID{Kind: "directory", Name: name}, "remove all of "+name,
		func() error { return f.Files.RemoveAll(name) })
}

type agentSystemd struct {
	resource.Systemd
	a *simAgent
}

func (s agentSystemd) change(op, name string, change func(context.Context, string) error) error {
	return s.a.do(resource.ID{Kind: "unit", Name: name}, op+" "+name,
		func() error { return change(context.Background(), name) })
}

func (s agentSystemd) disrupt(op, name string, change func(context.Context, string) error) error {
	if name != service {
		return s.change(op, name, change)
	}
	return s.a.disrupt(op+" "+name, func() error { return change(context.Background(), name) })
}

func (s agentSystemd) DaemonReload(ctx context.Context) error {
	return s.a.do(resource.ID{}, "daemon-reload", func() error { return s.Systemd.DaemonReload(ctx) })
}

func (s agentSystemd) Start(_ context.Context, name string) error {
	return s.disrupt("start", name, s.Systemd.Start)
}

func (s agentSystemd) Stop(_ context.Context, name string) error {
	return s.disrupt("stop", name, s.Systemd.Stop)
}

func (s agentSystemd) Restart(_ context.Context, name string) error {
	return s.disrupt("restart", name, s.Systemd.Restart)
}

func (s agentSystemd) Reload(_ context.Context, name string) error {
	return s.change("reload", name, s.Systemd.Reload)
}

func (s agentSystemd) Enable(_ context.Context, name string) error {
	return s.change("enable", name, s.Systemd.Enable)
}

func (s agentSystemd) Disable(_ context.Context, name string) error {
	return s.change("disable", name, s.Systemd.Disable)
}

func (s agentSystemd) Mask(_ context.Context, name string) error {
	return s.change("mask", name, s.Systemd.Mask)
}

func (s agentSystemd) Unmask(_ context.Context, name string) error {
	return s.change("unmask", name, s.Systemd.Unmask)
}

type agentKernel struct {
	resource.Kernel
	a *simAgent
}

func (k agentKernel) SetSysctl(name, value string) error {
	return k.a.do(resource.ID{Kind: "sysctl", Name: name}, "sysctl "+name,
		func() error { return k.Kernel.SetSysctl(name, value) })
}

func (k agentKernel) LoadModule(ctx context.Context, name string) error {
	return k.a.do(resource.ID{Kind: "module", Name: name}, "load "+name,
		func() error { return k.Kernel.LoadModule(ctx, name) })
}

func (k agentKernel) UnloadModule(ctx context.Context, name string) error {
	return k.a.do(resource.ID{Kind: "module", Name: name}, "unload "+name,
		func() error { return k.Kernel.UnloadModule(ctx, name) })
}
