package exporter

import (
	"context"
	"maps"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// readRecord decodes a JSON file. It returns the zero T if there is none, and an error if the file is damaged.
func readRecord[T any](env *resource.Env, path string) (T, error) {
	return resource.Record[T]{Path: path, IfRemoved: "its content is lost"}.Read(env)
}

// serial returns the gauge by which alerts find the newest copy of a record. A host that was unreachable during a run
// keeps an outdated copy.
func serial(name string, value int) gauge {
	return gauge{name: name + "_record_serial", value: float64(value),
		help: "The version of this host's copy of the record. The highest in the cluster counts."}
}

func readRollout(_ context.Context, env *resource.Env) ([]gauge, error) {
	proofs, err := readRecord[facts.Proofs](env, facts.ProofsFile)
	if err != nil {
		return nil, err
	}
	if hasHosts(proofs) { // the inventory can have megabytes, and is rarely needed
		inventory, err := readRecord[facts.Inventory](env, protocol.InventoryFile)
		if err != nil {
			return nil, err
		}
		dropFormerHosts(proofs, inventory)
	}

	unfinished := hasHosts(proofs) || proofs.Cluster != nil || proofs.Status != nil
	return []gauge{
		flag("rollout_unfinished", "Whether a change has yet to pass its tests.", unfinished),
		flag("rollout_stopped", "Whether a change has failed a test.", hasFailure(proofs)),
		serial("rollout", proofs.Serial),
	}, nil
}

func hasHosts(p facts.Proofs) bool { return len(p.Pending)+len(p.Evictions)+len(p.Turns) > 0 }

// dropFormerHosts deletes the entries of hosts that have left the cluster, which stay on record until the next change.
// Without an inventory, it keeps all entries.
func dropFormerHosts(p facts.Proofs, inventory facts.Inventory) {
	if len(inventory.Hosts) == 0 {
		return
	}
	isMember := map[string]bool{}
	for _, h := range inventory.Hosts {
		isMember[h.Name] = !h.Left
	}
	keepOnly(p.Pending, isMember)
	keepOnly(p.Evictions, isMember)
	keepOnly(p.Turns, isMember)
}

func keepOnly[T any](byHost map[string]T, hosts map[string]bool) {
	maps.DeleteFunc(byHost, func(host string, _ T) bool { return !hosts[host] })
}

// hasFailure reports whether a host, a drained workload, the cluster or the final check has failed its test.
func hasFailure(p facts.Proofs) bool {
	for _, pending := range p.Pending {
		if pending.Failure.Failed() {
			return true
		}
	}
	for _, evictions := range p.Evictions {
		if evictions.Failure != "" {
			return true
		}
	}
	if p.Cluster != nil && p.Cluster.Failure.Failed() {
		return true
	}
	return p.Status != nil && len(p.Status.Failed) > 0
}

func readReboot(_ context.Context, env *resource.Env) ([]gauge, error) {
	request, err := readRecord[facts.RebootRequest](env, facts.RebootRequestFile)
	if err != nil {
		return nil, err
	}
	return []gauge{
		flag("reboot_unfinished", "Whether a rolling reboot has started and not finished.",
			request.ID != "" && !request.Closed),
		serial("reboot", request.Serial),
	}, nil
}
