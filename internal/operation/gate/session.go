package gate

import (
	"context"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// target is the cluster that a gate observes.
type target interface {
	// hasAPI reports whether the facts show a cluster with a ready API server.
	hasAPI() bool
	// observe collects the status for the given cluster file or, if that is nil, for the command's.
	observe(ctx context.Context, file *v1alpha1.Cluster) (observation, error)
	// refresh gathers new facts from the given hosts, and from those that the checks of the cluster depend on.
	refresh(ctx context.Context, hosts []string) error
	lastHealthy(context.Context) *v1alpha1.Cluster
	watchPauses() run.Resumed
	event(event.Event)
}

// session implements target with the facts that the command has already gathered.
type session struct {
	*engine.Session
	readLastHealthy func(context.Context) *v1alpha1.Cluster
}

func (s session) hasAPI() bool {
	hosts, _ := s.FileHosts()
	return inventory.Bootstrapped(hosts) && len(engine.ReadyControlPlanes(s.Cluster(), hosts)) > 0
}

// observe collects the status for the given cluster file or, if file is nil, for the command's own.
func (s session) observe(ctx context.Context, file *v1alpha1.Cluster) (observation, error) {
	c := *s.Cluster()
	hosts, _ := s.FileHosts()
	if file != nil {
		c.Cluster = file
		hosts, _ = s.Facts() // includes the hosts that the command removes
	}
	for name, f := range hosts {
		// Keep status from testing the host's name servers: that yields only warnings, and a dead server takes seconds.
		f.DNS = facts.DNS{}
		hosts[name] = f
	}

	found, err := status.CollectFor(ctx, s.Session, &c, hosts)
	// Nodes may keep their cordons and old taints while workers are skipped or a reboot is unfinished.
	holdsNodes := len(s.Fleet().Skipped()) > 0 || assess.PendingReboot(&c, hosts) != nil
	return observation{Status: found, cluster: &c, hosts: hosts, holdsNodes: holdsNodes}, err
}

func (s session) refresh(ctx context.Context, hosts []string) error {
	names := map[string]bool{}
	for _, name := range hosts {
		names[name] = true
	}
	for _, h := range s.Cluster().CoreHosts() {
		names[h.Name] = true
	}
	for _, h := range s.Cluster().VRRPHosts() {
		names[h.Name] = true
	}
	return s.Fleet().GatherFactsOf(ctx, names)
}

func (s session) lastHealthy(ctx context.Context) *v1alpha1.Cluster { return s.readLastHealthy(ctx) }

func (s session) watchPauses() run.Resumed { return s.Fleet().WatchPauses() }

func (s session) event(v event.Event) { s.Fleet().Event(v) }
