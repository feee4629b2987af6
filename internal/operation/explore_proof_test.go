package operation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/operation/adopt"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// modelFleet implements proof.Fleet, so that the real prover tests the modelled hosts. Each node runs one Pod of a
// user's DaemonSet.
type modelFleet struct{ *clusterModel }

// slowProver makes a test take time. Requests cannot: the prover holds a mutex, which would stop synctest's clock.
type slowProver struct{ run.Prover }

func (p slowProver) Run(ctx context.Context, c run.Proof) run.Verdict {
	if c.Kind == run.HostProof {
		if err := resource.Sleep(ctx, 2*time.Second); err != nil {
			return run.Verdict{Err: err}
		}
	}
	return p.Prover.Run(ctx, c)
}

func (w *clusterModel) newProver() *proof.Prover {
	return proof.NewProver(modelFleet{w}, w.input.Cluster, w.gathered, w.record, w.allow)
}

// hooks returns the hooks that the command of an operation sets.
func (w *clusterModel) hooks(op engine.Operation) engine.Hooks {
	prover := w.newProver()
	switch op := op.(type) {
	case Apply:
		if op.LiftsHolds {
			prover.ForRollback()
		}
		return engine.Hooks{Prover: slowProver{prover}, Turns: modelTurns{prover, w},
			Rollback: op.LiftsHolds, Verify: verifyHosts(prover), Cluster: prover}
	case adopt.Stage, Reboot:
		return engine.Hooks{Prover: slowProver{prover}, Turns: modelTurns{prover, w}, Verify: verifyHosts(prover)}
	case CancelReboot:
		return engine.Hooks{Turns: modelTurns{prover, w}}
	}
	return engine.Hooks{}
}

// storedProofs returns the newest record on any host.
func (w *clusterModel) storedProofs() (newest facts.Proofs) {
	for _, m := range w.machines {
		if m.facts.Proofs.Serial > newest.Serial {
			newest = m.facts.Proofs
		}
	}
	return newest
}

// on runs a request, unless the host is lost or the run was killed.
func (f modelFleet) on(host string, request func(*machine) error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.killed():
		return errKilled
	case f.lost(host), f.skipped.Has(host):
		return &agent.LostError{Host: host, Err: errors.New("no route to host")}
	}
	return request(f.machines[host])
}

func (f modelFleet) Login(_ context.Context, host string) error {
	return f.on(host, func(*machine) error {
		if f.has(host, locksOut) {
			return errors.New("connection closed")
		}
		return nil
	})
}

func (f modelFleet) Differing(_ context.Context, host string, all []resource.Resource) ([]resource.Resource, error) {
	var differing []resource.Resource
	err := f.on(host, func(*machine) error {
		differing = lists.Filter(all, func(r resource.Resource) bool {
			_, differs := f.observeResource(host, r)
			return differs
		})
		return nil
	})
	return differing, err
}

func (f modelFleet) WriteHistory(_ context.Context, host, _ string, content []byte) error {
	return f.on(host, func(m *machine) (err error) {
		if last := &f.lastRecord; !bytes.Equal(last.content, content) {
			last.content, last.Proofs = content, facts.Proofs{}
			err = json.Unmarshal(content, &last.Proofs)
		}
		m.facts.Proofs = f.lastRecord.Proofs
		return err
	})
}

func (f modelFleet) Exchange(_ context.Context, host string, r resource.Report, result any) error {
	return f.on(host, func(*machine) error {
		server := apiServer
		switch r.(type) {
		case testpod.Image, testpod.Reach, testpod.Connect, testpod.Enforce, testpod.Pullable:
			server = runtimeUnit
		}
		if !f.ready(host, server) {
			return errors.New(server + " does not respond")
		}

		switch r := r.(type) {
		case testpod.Node:
			*result.(*testpod.NodeState) = f.nodeState(r)
		case testpod.Start:
			*result.(*testpod.Started) = f.startPod(r.Node)
		case kubeapi.PodTargetsReport:
			result.(*kubeapi.PodTargets).Pods = []kubeapi.PodTarget{{Name: "coredns"}}
		case testpod.Reach:
			*result.(*[]measure.Reached) = make([]measure.Reached, len(r.Targets)+1) // and the name server
		}
		return f.queryPods(r, result)
	})
}

func (w *clusterModel) nodeReady(node string) bool {
	m := w.machines[node]
	return m.registered && !m.cutOff && w.ready(node, systemd.KubeletUnit) && !w.has(node, breaksNetwork)
}

func (w *clusterModel) nodeState(r testpod.Node) testpod.NodeState {
	m := w.machines[r.Name]
	s := testpod.NodeState{Addresses: w.input.Cluster.Host(r.Name).InternalAddresses, BootID: m.facts.BootID}
	if !w.nodeReady(r.Name) {
		s.NotReady = condition.New(condition.NotReady, "", "the node is not Ready")
	}

	broken := w.has(r.Name, breaksApplication)
	if probe := &w.slowProbe; probe.node == r.Name {
		s.ProbeTime = 33 * time.Second
		if !broken {
			probe.passed = time.Now()
		}
		broken = time.Since(probe.passed) >= 25*time.Second
	} else if probe.node != "" {
		return s
	}

	switch uid := fmt.Sprint("app-", m.deletedPods); {
	case !broken:
		s.Stable = []string{uid}
	case slices.Contains(r.Watched, uid), slices.Contains(r.Controllers, "app"):
		s.Unready = []testpod.UnreadyPod{
			{UID: uid, Controller: "app", Why: condition.New(condition.NotReady, "", "Pod app is no longer ready")}}
	}
	return s
}

func (w *clusterModel) startPod(node string) testpod.Started {
	if !w.nodeReady(node) || w.has(node, breaksNewPods) {
		return testpod.Started{Failure: condition.New(condition.Starting, "", "a new Pod does not start")}
	}
	delete(w.machines[node].sysctls, forwarding) // the network plugin turns it on again
	return testpod.Started{UID: "test"}
}

func (modelFleet) WatchPauses() run.Resumed { return run.NoPauses{}.WatchPauses() }
