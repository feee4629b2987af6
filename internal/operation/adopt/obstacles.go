package adopt

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/rollout"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
)

// obstacles collects blocking findings.
type obstacles []plan.Finding

func (o *obstacles) addIf(applies bool, host, message, remedy string) {
	if applies {
		*o = append(*o, plan.Finding{Severity: plan.Error, Host: host, Message: message, Remedy: remedy})
	}
}

// Obstacles returns the reasons why no stage can run with this cluster file and these hosts.
func (a Adoption) Obstacles(v engine.Snapshot) []plan.Finding {
	const wholeCluster = "" // the obstacle concerns no single host
	c := v.Cluster
	// Hosts that contradict the cluster's ID are reported only once all hosts are reachable.
	list := obstacles(unreachable(v.Missing))
	if len(list) == 0 {
		list = slices.Clone(v.Conflicts)
	}
	list.addIf(c.DeletionProtection == nil || !*c.DeletionProtection, wholeCluster,
		"an adopted cluster needs deletion protection", "Set deletionProtection: true")
	list.addIf(c.Backup.Disabled && !c.Etcd.External.Wanted(), wholeCluster, "adopt must back up etcd",
		"Remove backup.disabled")
	list.addIf(c.Network.Plugin != v1alpha1.NoPlugin, wholeCluster, "adopt cannot replace the network plugin",
		"Set network.plugin: none")

	// The hosts are taken over before any manifest or chart is applied, so they cannot wait for a provider.
	list.addIf(component.Provided(c).Any(), wholeCluster, "adopt cannot install a network plugin or cloud controller",
		"Add the manifests and charts that have \"provides\" after the adoption")

	postpone := postponeRemedy(v)
	for _, leaver := range v.Leaving {
		list = append(list, plan.Finding{Severity: plan.Error, Host: leaver.Name, Remedy: postpone,
			Message: "the host is missing from the cluster file, and adopt cannot remove hosts"})
	}

	// A host without an adoption record is new if it is not a node, or if the adoption is already past its backup.
	committed := Committed(v)
	for _, h := range hostsBefore(v, facts.AdoptionChanged) {
		f, reachable := v.Hosts[h.Name]
		isNew := f.Kubernetes.Adoption == "" && (committed || !f.Kubernetes.Joined)
		list.addIf(reachable && isNew, h.Name,
			"the host is not one of the nodes to adopt, and adopt cannot add hosts", postpone)
	}
	return list
}

// mismatches returns the differences between the cluster file and the hosts that are not taken over yet. The survey
// before an adoption reports them too, but it cannot run once services have restarted, and the user may edit the file
// until the last host is taken over.
func (a Adoption) mismatches(v engine.Snapshot) (list obstacles) {
	c := v.Cluster
	postpone := postponeRemedy(v)
	for _, h := range hostsBefore(v, facts.AdoptionChanged) {
		f, reachable := v.Hosts[h.Name]
		if !reachable {
			continue
		}
		state := f.Kubernetes
		roleDiffers := slices.Contains(h.Roles, v1alpha1.ControlPlane) != component.HasAPIServer(f)
		list.addIf(state.Joined && roleDiffers, h.Name,
			"the host's roles differ from those in the cluster file", postpone)

		runtime := cmp.Or(state.Runtime, state.ForeignRuntime, v1alpha1.Containerd)
		list.addIf(c.RuntimeOf(h).Name != runtime, h.Name, "adopt cannot change the container runtime",
			"Set runtime.name: "+runtime)

		version := component.APIVersion(f)
		list.addIf(semver.IsValid(version) && semver.MajorMinor(version) != semver.MajorMinor(a.Bundle.Kubernetes),
			h.Name, "the host runs Kubernetes "+version+", but the bundle has "+a.Bundle.Kubernetes,
			"Set kubernetesVersion to the minor version that the cluster runs")

		hasEncryptionFile := state.Shared[credential.EncryptionConfig] != ""
		hasEncryptionFlag := state.Settings[facts.Encryption] != ""
		list.addIf(hasEncryptionFile && !hasEncryptionFlag, h.Name,
			"the API server does not use "+credential.EncryptionConfig+", but would after the adoption",
			"Move the file away")
	}
	return list
}

func unreachable(missing facts.UnreachableHosts) []plan.Finding {
	return lists.Map(slices.Sorted(maps.Keys(missing)), func(name string) plan.Finding {
		return plan.Finding{Severity: plan.Error, Host: name,
			Message: "the host is unreachable: " + missing[name].Cause(),
			Remedy:  "Bring it back or, if it is permanently lost, remove it from the cluster file"}
	})
}

// otherChanges returns an obstacle if the steps of an apply include work that cannot be done host by host: a change of
// etcd's members, a drain, or a key rotation. The obstacle names only the last one found.
func otherChanges(v engine.Snapshot, steps []plan.Step) []plan.Finding {
	why := rollout.ChangedEtcdMembers(steps)
	for _, s := range steps {
		for _, d := range resourcesOf[drain.Drain](s) {
			why = "the kubelet of " + d.Node + " changes its minor version, or its CPU or memory manager policy"
			if d.TaintOnly {
				why = d.Node + " gets a NoExecute taint"
			}
		}
		for _, record := range resourcesOf[credential.KeyRecord](s) {
			if len(record.Moves) > 0 {
				why = "the cluster file starts a rotation of " + record.Moves[0].What
			}
		}
	}

	if why == "" {
		return nil
	}
	return []plan.Finding{{Severity: plan.Error, Message: why, Remedy: postponeRemedy(v)}}
}

func postponeRemedy(v engine.Snapshot) string {
	const later = "Describe the cluster as it is, and make this change after the adoption"
	if !inventory.Bootstrapped(v.Hosts) {
		return later
	}
	return later + ". For a repair that cannot wait, first run \"kubewright apply " +
		condition.AdoptionUnfinished.Flag() + "\""
}

// PlanObstacles returns the reasons why the plan of Preview must not be carried out. Once services have changed, a
// blocked resource no longer counts, because finishing a host may unblock it. The problems of manifests and charts
// never count.
func PlanObstacles(v engine.Snapshot, p *plan.Plan) []plan.Finding {
	list := lists.Filter(p.Problems, func(f plan.Finding) bool { return f.Application == "" })
	if !Untouched(v) {
		return list
	}
	for _, s := range p.Steps {
		for _, r := range s.Blocked {
			list = append(list, plan.Finding{Severity: plan.Error, Host: s.Host,
				Message: kinds.Display(r.Resource) + ": " + r.Text})
		}
	}

	missing := facts.UnreachableHosts{}
	for host, message := range p.Missing {
		missing[host] = facts.NewUnreachable(host, message)
	}
	return append(list, unreachable(missing)...)
}

// Refusal returns an error that lists the blocking findings, or nil if there are none.
func Refusal(findings []plan.Finding) error { return listError("cannot adopt the cluster", findings) }

func listError(result string, findings []plan.Finding) error {
	lines := words.Strings(lists.Filter(findings, plan.Finding.Blocks))
	if len(lines) == 0 {
		return nil
	}
	return fmt.Errorf("%s:\n  %s", result, strings.Join(lines, "\n  "))
}
