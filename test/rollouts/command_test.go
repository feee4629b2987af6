//go:build programs

package rollouts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/operation/rollout"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/reboot"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const (
	controlPlaneHost = "c1"
	// stallTime is the time without a step starting or ending after which the test interrupts a command.
	stallTime = 5 * drainTimeout
)

type command string

const (
	rebootCommand command = "node reboot"
	cancelCommand command = "node reboot --cancel"
)

// exit describes how a command ended.
type exit struct {
	err error
	// stalled is true if the test interrupted the command after stallTime.
	stalled bool
}

// execute does what operation.Reboot.Run and operation.CancelReboot.Run do with a session.
func (s *session) execute(ctx context.Context, c command, events event.Sink) error {
	prover := proof.NewProver(s, s.cluster, s.facts(), events, condition.Allowed{})
	loop := engine.Loop{Target: s, Events: events}
	loop.Turns = rollout.Turns{Prover: prover, Cluster: s.cluster}

	if c == cancelCommand {
		if _, err := loop.Run(ctx, operation.CancelReboot{}); err != nil {
			return err
		}
		prover.ForgetCanceled(ctx, plan.DrainKey, plan.CommandKey, plan.RebootKey)
		return nil
	}

	loop.Prover = prover
	op := operation.Reboot{ID: engine.NewID(), Scope: facts.RebootNamed, Hosts: s.rebooting, Timeout: stallTime}
	if _, err := loop.Run(ctx, op); err != nil {
		return err
	}
	if failed := prover.Settle(ctx); len(failed) > 0 {
		return failed[0].Err
	}
	return nil
}

func requireShortWaits(t *testing.T) {
	if timing.Hold > lateTime {
		t.Fatal("this test needs short waits; add -tags=programs,quick")
	}
}

// hosts holds what the hosts of a scenario keep between commands.
type hosts struct {
	t         *testing.T
	cluster   *cluster.Cluster
	rebooting []string
	kubelets  *kubelets
	journal   *journal
	// env is the control plane host.
	env *resource.Env

	mu      sync.Mutex
	proofs  []byte
	request *facts.RebootRequest
}

const clusterFile = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
controlPlane: {standalone: true}
rollout: {drainTimeout: %s, maxUnavailable: "%d"}
hosts:
- {name: %s, address: 192.0.2.10, roles: [control-plane]}
`

func newHosts(t *testing.T, plane *controlPlane, s scenario, k *kubelets, j *journal) *hosts {
	maxUnavailable := 1
	if s.Concurrent {
		maxUnavailable = 2
	}
	file := fmt.Sprintf(clusterFile, drainTimeout, maxUnavailable, controlPlaneHost)
	for i, name := range s.nodeNames() {
		file += fmt.Sprintf("- {name: %s, address: 192.0.2.%d, roles: [worker]}\n", name, i+1)
	}
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file))
	must(t, err)

	// The loopback addresses are set after the validation, which rejects them.
	api := netip.MustParseAddrPort(plane.address)
	spec.APIServer.Port = int(api.Port())
	spec.Hosts[0].InternalAddresses = []string{api.Addr().String()}
	for i, name := range s.nodeNames() {
		spec.Hosts[i+1].InternalAddresses = []string{nodeAddress(name)}
	}

	kubeconfig, err := os.ReadFile(plane.kubeconfig)
	must(t, err)
	env := hosttest.New(controlPlaneHost, nil).Env(nil)
	resourcetest.WriteFile(t, env, kubeapi.API{}.KubeconfigPath(), string(kubeconfig))
	resourcetest.WriteFile(t, env, "/proc/sys/kernel/random/boot_id", bootID(0))
	return &hosts{t: t, cluster: &cluster.Cluster{Cluster: spec}, rebooting: s.Reboot, kubelets: k, journal: j,
		env: env}
}

// run runs a command, with a new agent on the control plane host.
func (h *hosts) run(c command) exit {
	agentEnd, clientEnd := net.Pipe()
	var serving sync.WaitGroup
	defer serving.Wait()
	// The client sees the agent's error through the stream.
	serving.Go(func() { _ = server.Serve(h.t.Context(), agentEnd, server.ServeOptions{Env: *h.env, Lock: freeLock{}}) })
	client, err := agent.Connect(h.t.Context(), controlPlaneHost, clientEnd, nil, nil)
	must(h.t, err)
	defer client.Close()
	_, err = client.Lock(h.t.Context(), agent.Holder{Run: "test"})
	must(h.t, err)

	ctx, interrupt := context.WithCancel(h.t.Context())
	defer interrupt()
	watchdog := time.AfterFunc(stallTime, interrupt)
	defer watchdog.Stop()
	s := &session{hosts: h, agent: client}
	err = s.execute(ctx, c, func(e event.Event) {
		if e.Kind == event.StepStarted || e.Kind == event.StepDone || e.Kind == event.StepFailed {
			watchdog.Reset(stallTime)
		}
		if e.Kind != event.ResourceStarted && e.Kind != event.ResourceDone {
			h.journal.printf("    [%s] %s %s: %s", e.Kind, e.Host, e.Step, cmp.Or(e.Error, e.Message))
		}
	})
	return exit{err: err, stalled: ctx.Err() != nil}
}

type freeLock struct{}

func (freeLock) TryLock(agent.Holder) (func(), *agent.Holder, error) { return func() {}, nil, nil }

func (h *hosts) facts() map[string]facts.Host {
	all := map[string]facts.Host{}
	for _, host := range h.cluster.Hosts {
		f := facts.Host{Hostname: host.Name, BootID: bootID(0), Kubernetes: facts.Kubernetes{Kubelet: true},
			Identity: facts.Identity{Machine: host.Name, Cluster: "id", ClusterName: h.cluster.Name}}
		if host.Name == controlPlaneHost {
			h.addControlPlaneFacts(&f)
		} else {
			f.BootID = h.kubelets.bootID(host.Name)
			f.Kubernetes.Joined = true
		}
		all[host.Name] = f
	}
	return all
}

func (h *hosts) addControlPlaneFacts(f *facts.Host) {
	f.Kubernetes.Formed = true
	f.Kubernetes.API = true
	f.Kubernetes.Manifests = map[string]string{"kube-apiserver.yaml": "digest"}

	h.mu.Lock()
	defer h.mu.Unlock()
	f.Reboot.Request = h.request
	if h.proofs == nil {
		return
	}
	if err := json.Unmarshal(h.proofs, &f.Proofs); err != nil {
		h.t.Errorf("decoding %s: %v", h.proofs, err)
	}
}

// session implements engine.Target and proof.Fleet. The control plane's agent is real, and makes all API requests.
// Logins, health probes and test Pods always pass.
type session struct {
	*hosts
	run.NoPauses
	agent *agent.Client
}

func (s *session) Snapshot(ctx context.Context, needs engine.Needs) (engine.Snapshot, error) {
	v := engine.Snapshot{Time: time.Now(), Cluster: s.cluster, Hosts: s.facts(), ID: "id"}
	if !needs.Nodes {
		return v, nil
	}
	api := kubeapi.API{Servers: s.cluster.APIServers(controlPlaneHost)}
	err := s.agent.Exchange(ctx, kubenode.NodesReport{API: api}, &v.Nodes)
	return v, err
}

func (*session) Refresh(context.Context) error { return nil }

func (*session) Authorize([]plan.Step) {}

func (*session) Skip(context.Context, facts.Skipped) error { return errors.ErrUnsupported }

func (s *session) Observe(ctx context.Context, steps []plan.Step, hosts []string,
	report func(string, resource.Observation, error)) error {
	steps = slices.Clone(steps)
	for i := range steps {
		steps[i].Ensures = nil
	}

	byHost := plan.IndexByHost(steps)
	for _, host := range hosts {
		if host == controlPlaneHost {
			o, err := s.agent.Observe(ctx, byHost.Of(host))
			report(host, o, err)
			continue
		}
		// Only a worker that is still to reboot has a step with this resource.
		pending := resource.Observed{State: resource.Present, Values: map[string]string{"pending": "yes"}}
		id := reboot.Reboot{}.ID().String()
		report(host, resource.Observation{Resources: map[string]resource.Observed{id: pending}}, nil)
	}
	return nil
}

func (s *session) Host(_ context.Context, name string) (run.Host, error) {
	return stepRunner{Client: s.agent, hosts: s.hosts, name: name}, nil
}

func (*session) Login(context.Context, string) error { return nil }

func (*session) Differing(context.Context, string, []resource.Resource) ([]resource.Resource, error) {
	return nil, nil
}

func (s *session) WriteHistory(_ context.Context, _, name string, content []byte) error {
	if !strings.HasSuffix(facts.ProofsFile, "/"+name) {
		return fmt.Errorf("the test does not store %s", name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.proofs = content
	return nil
}

func (s *session) Exchange(ctx context.Context, _ string, r resource.Report, result any) error {
	switch r := r.(type) {
	case testpod.Image:
		*result.(*string) = "pause"
	case testpod.Start:
		*result.(*testpod.Started) = testpod.Started{UID: "test"}
	case testpod.Reach:
		*result.(*[]measure.Reached) = make([]measure.Reached, len(r.Targets)+1) // and the name server
	case kubeapi.PodTargetsReport:
		result.(*kubeapi.PodTargets).Pods = []kubeapi.PodTarget{{Name: "coredns"}}
	default:
		return s.agent.Exchange(ctx, r, result)
	}
	return nil
}

// stepRunner implements run.Host.
type stepRunner struct {
	*agent.Client
	hosts *hosts
	name  string
}

func (stepRunner) Check(context.Context, []resource.Probe) (condition.Set, error) { return nil, nil }

func (r stepRunner) Apply(ctx context.Context, step plan.Step, progress func(agent.Progress)) error {
	if _, reboots := step.Action.(plan.Reboot); reboots {
		return r.hosts.kubelets.reboot(ctx, r.name)
	}
	if r.name != controlPlaneHost {
		return fmt.Errorf("the test cannot run %s on a worker", step.StepID)
	}

	for _, each := range step.Resources {
		if request, is := each.(reboot.Request); is {
			r.hosts.mu.Lock()
			r.hosts.request = &request.Record
			r.hosts.mu.Unlock()
		}
	}
	return r.Client.Apply(ctx, step, progress)
}
