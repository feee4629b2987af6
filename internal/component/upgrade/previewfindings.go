package upgrade

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/go-units"
	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// MinImageFree is the share of the image file system below which the kubelet evicts Pods by default.
const MinImageFree = 0.15

// Findings returns the pre-upgrade warnings derived from the hosts' reports, in the order of the cluster file.
func (v Preview) Findings() []plan.Finding {
	var list []plan.Finding
	endingAPIs := map[string]kubeapi.EndingAPI{}
	reports := v.Reports()
	for _, h := range v.Cluster.Hosts {
		if failure := v.Lost[h.Name]; failure != "" {
			list = append(list, v.previewFailed(h.Name, failure, reports[h.Name]...))
			continue
		}

		// Decode each report of the host into the variable for its kind. The other variables stay empty.
		var (
			rooms         []measure.Room
			apis          []kubeapi.EndingAPI
			drainWarnings []string
			nodes         []kubenode.NodeFound
			obstacles     []drain.Obstacle
		)
		found := v.Found[h.Name]
		for _, r := range reports[h.Name] {
			var failure string
			switch r := r.(type) {
			case kernel.RoomReport:
				failure = found.Get(r, &rooms)
			case kubeapi.EndingAPIsReport:
				failure = found.Get(r, &apis)
			case drain.Report:
				failure = found.Get(r, &drainWarnings)
			case kubenode.NodesReport:
				failure = found.Get(r, &nodes)
			case drain.EvictionsReport:
				failure = found.Get(r, &obstacles)
			}
			if failure != "" {
				list = append(list, v.previewFailed(h.Name, failure, r))
			}
		}

		// Merge the clients of each API across the API servers.
		for _, api := range apis {
			clients := append(api.By, endingAPIs[api.Name].By...)
			api.By = slices.Compact(slices.Sorted(slices.Values(clients)))
			endingAPIs[api.Name] = api
		}

		for _, message := range drainWarnings {
			list = append(list, plan.Finding{Severity: plan.Risky, Message: message})
		}
		list = slices.Concat(list, v.drainObstacles(obstacles), v.diskSpace(h.Name, rooms), v.skew(nodes))
	}
	return append(v.removedAPIProblems(endingAPIs), list...)
}

// drainObstacles warns about what would stop the drains, which follow the irreversible stage of a minor upgrade. System
// Pods that cannot be replaced, and workloads that are down to one ready replica, block the upgrade unless that stage
// has begun.
func (v Preview) drainObstacles(obstacles []drain.Obstacle) []plan.Finding {
	servers := v.Servers()
	// The API servers differ in their effective version only while they stop emulating, one by one.
	stageBegun := slices.ContainsFunc(servers,
		func(s Server) bool { return s.EffectiveMinor != servers[0].EffectiveMinor })
	nodesToDrain := v.drainReport(kubeapi.API{}).Nodes

	var list []plan.Finding
	for _, obstacle := range obstacles {
		finding := plan.Finding{Severity: plan.Risky, Message: obstacle.String(), Remedy: obstacle.Remedy}
		hasOneReadyReplica := obstacle.Degraded != "" // Degraded names the workload
		switch {
		case hasOneReadyReplica && !slices.Contains(nodesToDrain, obstacle.Node):
			continue // the last replica is on a node that is not drained
		case stageBegun: // too late to block, so only warn
		case hasOneReadyReplica:
			finding = plan.Finding{Severity: plan.Error, Message: finding.Message, Remedy: finding.Remedy,
				Reason: condition.Interruption, Subject: obstacle.Degraded, Peer: obstacle.Node,
				Loss: "the workload is interrupted"}
		case obstacle.Irreplaceable:
			finding = plan.Finding{Severity: plan.Error, Message: finding.Message, Remedy: finding.Remedy,
				Reason: condition.PodsRejected,
				Loss:   "the upgrade may stop halfway, when a rollback already requires restoring a backup"}
		}
		list = append(list, finding)
	}
	return list
}

// diskSpace warns if the new images would fill a host's disk beyond the kubelet's threshold. The message omits the free
// space, which changes constantly and would make a saved plan stale.
func (v Preview) diskSpace(host string, rooms []measure.Room) []plan.Finding {
	var list []plan.Finding
	for _, r := range rooms {
		needs := float64(v.imageSize(v.Hosts[host]))
		if float64(r.Free)-needs < MinImageFree*float64(r.Size) {
			list = append(list, plan.Finding{Host: host, Severity: plan.Risky,
				Message: fmt.Sprintf("the images of %s need about %s in %s, which leaves less than %.0f %% of that "+
					"disk free; by default the kubelet then evicts Pods", v.To, units.BytesSize(needs), r.Dir,
					MinImageFree*100),
				Remedy: "Free disk space first: delete old logs and unused images (\"crictl rmi --prune\")"})
		}
	}
	return list
}

// imageSize returns the disk space needed for the image layers that the target version has and the host's current
// version does not.
func (v Preview) imageSize(f facts.Host) (size int64) {
	countedLayers := map[string]bool{}
	for _, layer := range v.imageLayers(f.Kubernetes.KubeletVersion, f.Platform()) {
		countedLayers[layer.Digest.Hex] = true // the host has this layer already
	}

	for _, layer := range v.imageLayers(v.To, f.Platform()) {
		if !countedLayers[layer.Digest.Hex] {
			countedLayers[layer.Digest.Hex] = true
			size += containerd.UnpackedFactor * layer.Size
		}
	}
	return size
}

// imageLayers returns the blobs of all images in the bundle for a Kubernetes version and a platform, or nil if there is
// no such bundle.
func (v Preview) imageLayers(version, platform string) (layers []bundle.Blob) {
	i := slices.IndexFunc(v.Bundles, func(b *bundle.Bundle) bool {
		return b.Kubernetes == version && b.Platform == platform
	})
	if i < 0 {
		return nil
	}

	for _, part := range v.Bundles[i].Parts {
		if part.Kind == bundle.Image {
			layers = append(layers, part.Blobs...)
		}
	}
	return layers
}

// skew warns about nodes that will not be upgraded and would exceed the supported version skew. A skipped
// worker blocks the upgrade, which would otherwise count as a success.
func (v Preview) skew(nodes []kubenode.NodeFound) []plan.Finding {
	// Nodes with the same cause and kubelet version share one finding.
	type group struct {
		why, remedy, kubelet string
		blocks               bool
	}

	var groups []group
	nodesByGroup := map[group][]string{}
	for _, node := range nodes {
		if _, willBeUpgraded := v.Hosts[node.Name]; willBeUpgraded || !semver.IsValid(node.Kubelet) ||
			Minor(v.To)-Minor(node.Kubelet) <= MaxKubeletSkew {
			continue
		}

		g := group{why: "is not in the cluster file", remedy: "Upgrade the node first, or delete it",
			kubelet: node.Kubelet}
		if v.Cluster.Host(node.Name) != nil {
			g.why = "is unreachable"
			g.remedy = "Bring the host back first, or remove it from the cluster file"
		}
		if v.Skipped.Has(node.Name) {
			g.why = "is skipped"
			g.blocks = true
		}
		if nodesByGroup[g] == nil {
			groups = append(groups, g)
		}
		nodesByGroup[g] = append(nodesByGroup[g], node.Name)
	}

	var list []plan.Finding
	for _, g := range groups {
		message := fmt.Sprintf("unsupported version skew: node %s %s, so its kubelet stays at %s, more than %d "+
			"minor versions behind %s", nodesByGroup[g][0], g.why, g.kubelet, MaxKubeletSkew, v.To)
		if others := nodesByGroup[g][1:]; len(others) > 0 {
			message += "; the same applies to " + words.Join(others, kubeapi.MaxNames)
		}
		list = append(list, plan.Finding{Severity: plan.ErrorOrRisky(g.blocks), Message: message, Remedy: g.remedy})
	}
	return list
}

// previewFailed returns the warning for a host whose pre-upgrade reports failed. It blocks the first stage if the
// versions of skipped kubelets are unknown.
func (v Preview) previewFailed(host, why string, failed ...resource.Report) plan.Finding {
	listsNodes := func(r resource.Report) bool { return r.ID().Kind == kubenode.NodesReport{}.ID().Kind }
	begins := !slices.ContainsFunc(v.Servers(), func(s Server) bool { return Minor(s.Version) == Minor(v.To) })
	if len(v.Skipped) > 0 && begins && slices.ContainsFunc(failed, listsNodes) {
		return plan.Finding{Severity: plan.Error, Remedy: `Check the API with "kubewright status", and apply again`,
			Message: "cannot check the version skew of the skipped workers: " + host + ": " + why}
	}
	return plan.Finding{Host: host, Severity: plan.Risky, Message: "the pre-upgrade checks could not run: " + why}
}

// removedAPIProblems reports clients that use APIs which the target minor version no longer serves. They block an
// upgrade that has not begun. They never block one that is under way, a restore or a rollback.
func (v Preview) removedAPIProblems(endingAPIs map[string]kubeapi.EndingAPI) []plan.Finding {
	servers := v.Servers()
	begun := slices.ContainsFunc(servers, func(s Server) bool { return Minor(s.Version) != servers[0].EffectiveMinor })
	blocks := !begun && !v.Restoring && !v.RollingBack

	var problems []plan.Finding
	for _, name := range slices.Sorted(maps.Keys(endingAPIs)) {
		api := endingAPIs[name]
		if Minor("v"+api.Removed) > Minor(v.To) {
			continue
		}
		clients := "the audit log does not identify the clients"
		if len(api.By) > 0 {
			clients = "used by " + strings.Join(api.By, ", ")
		}

		finding := plan.Finding{Severity: plan.ErrorOrRisky(blocks), Reason: condition.RemovedAPI, Subject: api.Name,
			Message: fmt.Sprintf("%s is still in use, but Kubernetes %s no longer serves it: %s",
				api.Name, api.Removed, clients)}
		if blocks {
			finding.Remedy = "Update those clients, and then override this: API servers report every request since " +
				"they started"
			finding.Loss = "clients that still use " + api.Name + " fail, and only a restore undoes the upgrade"
		}
		problems = append(problems, finding)
	}
	return problems
}
