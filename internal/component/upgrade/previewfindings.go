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
	"github.com/kubewright/kubewright/internal/resource/drain"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
	"github.com/kubewright/kubewright/internal/resource/measure"
)

// MinImageFree is the share of the image file system below which the kubelet evicts Pods by default.
const MinImageFree = 0.15

// Findings returns the pre-upgrade warnings derived from the hosts' reports, in the order of the cluster file.
func (v Preview) Findings() []plan.Finding {
	var list []plan.Finding
	ending := map[string]kubeapi.EndingAPI{}
	reports := v.Reports()
	for _, h := range v.Cluster.Hosts {
		if why := v.Lost[h.Name]; why != "" {
			list = append(list, v.previewFailed(h.Name, why, reports[h.Name]...))
			continue
		}

		var (
			rooms      []measure.Room
			apis       []kubeapi.EndingAPI
			hindrances []string
			nodes      []kubenode.NodeFound
			obstacles  []drain.Obstacle
		)
		into := map[string]any{
			kernel.RoomReport{}.ID().Kind: &rooms, kubeapi.EndingAPIsReport{}.ID().Kind: &apis,
			drain.Report{}.ID().Kind: &hindrances, kubenode.NodesReport{}.ID().Kind: &nodes,
			drain.EvictionsReport{}.ID().Kind: &obstacles,
		}

		for _, r := range reports[h.Name] {
			if why := v.Found[h.Name].Get(r.ID(), into[r.ID().Kind]); why != "" {
				list = append(list, v.previewFailed(h.Name, why, r))
			}
		}

		for _, a := range apis {
			a.By = slices.Compact(slices.Sorted(slices.Values(append(a.By, ending[a.Name].By...))))
			ending[a.Name] = a
		}

		for _, why := range hindrances {
			list = append(list, plan.Finding{Warning: true, Message: why})
		}
		list = slices.Concat(list, v.drainObstacles(obstacles), v.diskSpace(h.Name, rooms), v.skew(nodes))
	}
	return append(removedAPIProblems(ending, Minor(v.To)), list...)
}

// drainObstacles warns about what would stop the drains, which follow the stage without a way back. System Pods that
// cannot be replaced, and workloads that are down to one ready replica, block the upgrade unless that stage has begun.
func (v Preview) drainObstacles(obstacles []drain.Obstacle) []plan.Finding {
	servers := v.Servers()
	begun := slices.ContainsFunc(servers, func(s Server) bool { return s.EffectiveMinor != servers[0].EffectiveMinor })
	drained := v.drainReport(kubeapi.API{}).Nodes

	var list []plan.Finding
	for _, o := range obstacles {
		f := plan.Finding{Warning: true, Message: o.String(), Remedy: o.Remedy}
		switch {
		case o.Degraded != "" && !slices.Contains(drained, o.Node):
			continue
		case begun:
		case o.Degraded != "":
			f = plan.Finding{Blocks: true, Message: f.Message, Remedy: f.Remedy, Reason: condition.Interruption,
				Subject: o.Degraded, Peer: o.Node, Loss: "the workload is interrupted"}
		case o.Irreplaceable:
			f = plan.Finding{Blocks: true, Message: f.Message, Remedy: f.Remedy, Reason: condition.PodsRejected,
				Loss: "the upgrade may stop halfway, when a rollback already requires restoring a backup"}
		}
		list = append(list, f)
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
			list = append(list, plan.Finding{Host: host, Warning: true,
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
	has := map[string]bool{}
	for _, version := range []string{f.Kubernetes.KubeletVersion, v.To} {
		size = 0
		i := slices.IndexFunc(v.Bundles, func(b *bundle.Bundle) bool {
			return b.Kubernetes == version && b.Platform == f.Platform()
		})
		if i < 0 {
			continue
		}

		for _, p := range v.Bundles[i].Parts {
			for _, blob := range p.Blobs {
				if p.Kind == bundle.Image && !has[blob.Digest.Hex] {
					has[blob.Digest.Hex] = true
					size += containerd.UnpackedFactor * blob.Size
				}
			}
		}
	}
	return size
}

// skew warns about nodes that will not be upgraded and would exceed the supported version skew. A skipped
// worker blocks the upgrade, which would otherwise count as a success.
func (v Preview) skew(nodes []kubenode.NodeFound) []plan.Finding {
	type group struct {
		why, remedy, kubelet string
		blocks               bool
	}

	var order []group
	names := map[group][]string{}
	for _, n := range nodes {
		if _, upgraded := v.Hosts[n.Name]; upgraded || !semver.IsValid(n.Kubelet) ||
			Minor(v.To)-Minor(n.Kubelet) <= MaxKubeletSkew {
			continue
		}

		g := group{"is not in the cluster file", "Upgrade the node first, or delete it", n.Kubelet, false}
		if v.Cluster.Host(n.Name) != nil {
			g.why = "is unreachable"
			g.remedy = "Bring the host back first, or remove it from the cluster file"
		}
		if v.Skipped.Has(n.Name) {
			g.why = "is skipped"
			g.blocks = true
		}
		if names[g] == nil {
			order = append(order, g)
		}
		names[g] = append(names[g], n.Name)
	}

	var list []plan.Finding
	for _, g := range order {
		message := fmt.Sprintf("unsupported version skew: node %s %s, so its kubelet stays at %s, more than %d "+
			"minor versions behind %s", names[g][0], g.why, g.kubelet, MaxKubeletSkew, v.To)
		if others := names[g][1:]; len(others) > 0 {
			message += "; the same applies to " + words.Join(others, kubeapi.MaxNames)
		}
		list = append(list, plan.Finding{Warning: !g.blocks, Blocks: g.blocks, Message: message, Remedy: g.remedy})
	}
	return list
}

// previewFailed returns the warning for a host whose pre-upgrade reports failed. It blocks the first stage if the
// versions of skipped kubelets are unknown.
func (v Preview) previewFailed(host, why string, failed ...resource.Report) plan.Finding {
	listsNodes := func(r resource.Report) bool { return r.ID().Kind == kubenode.NodesReport{}.ID().Kind }
	begins := !slices.ContainsFunc(v.Servers(), func(s Server) bool { return Minor(s.Version) == Minor(v.To) })
	if len(v.Skipped) > 0 && begins && slices.ContainsFunc(failed, listsNodes) {
		return plan.Finding{Blocks: true, Remedy: `Check the API with "kubewright status", and apply again`,
			Message: "cannot check the version skew of the skipped workers: " + host + ": " + why}
	}
	return plan.Finding{Host: host, Warning: true, Message: "the pre-upgrade checks could not run: " + why}
}

// removedAPIProblems reports clients that use APIs which the target minor version no longer serves.
func removedAPIProblems(ending map[string]kubeapi.EndingAPI, to int) []plan.Finding {
	var problems []plan.Finding
	for _, name := range slices.Sorted(maps.Keys(ending)) {
		a := ending[name]
		if Minor("v"+a.Removed) > to {
			continue
		}
		by := "the audit log does not identify the clients"
		if len(a.By) > 0 {
			by = "used by " + strings.Join(a.By, ", ")
		}
		problems = append(problems,
			plan.Finding{Warning: true,
				Message: fmt.Sprintf("%s is still in use, but Kubernetes %s no longer serves it: %s", a.Name, a.Removed,
					by)})
	}
	return problems
}
