package adopt

import (
	"path"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/authority"
	"github.com/kubewright/kubewright/internal/component/backups"
	"github.com/kubewright/kubewright/internal/component/clusterobjects"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/takeover"
)

// This file holds the stages that precede the first restart.

// archiveSteps returns the steps that open the record, which keeps other commands away, and archive the hosts.
func archiveSteps(v engine.Snapshot) []plan.Step {
	return lists.Map(hostsBefore(v, facts.AdoptionCommitted), func(h v1alpha1.Host) plan.Step {
		return newStep(h.Name, "archive", takeover.Record{Stage: facts.AdoptionClaimed}, takeover.Archive{})
	})
}

// claimSteps returns the steps that mark the cluster as existing. The identity comes last, because apply would treat
// a host that has only an identity as part of a new cluster.
func (w *applyRound) claimSteps() []plan.Step {
	steps := inventory.IdentitySteps(w.Cluster, w.Hosts, w.ID)
	for i, s := range steps {
		h := *w.Cluster.Host(s.Host)
		isControlPlane := slices.Contains(h.Roles, v1alpha1.ControlPlane)
		steps[i].Resources = slices.Concat(w.stepIf(isControlPlane || w.Cluster.HasMember(h), s.Host,
			etcd.Formed).Resources,
			w.stepIf(isControlPlane, s.Host, inventory.Step).Resources, s.Resources)
	}
	return steps
}

// BackupHost returns the host that takes the backup and saves the API objects.
func BackupHost(c *cluster.Cluster) string { return c.With(v1alpha1.ControlPlane)[0].Name }

// backupSteps returns the steps that install the keys for backups on each control plane node, and then take and test a
// backup on one of them. With an external etcd, that node saves only API objects.
func (w *applyRound) backupSteps() []plan.Step {
	keySteps := lists.Map(w.Cluster.With(v1alpha1.ControlPlane), func(h v1alpha1.Host) plan.Step {
		return newStep(h.Name, "backup keys",
			resourcesNamed(w.step(h.Name, authority.Step), credential.BackupKey, credential.EncryptionConfig)...)
	})
	host := BackupHost(w.Cluster)
	objects := takeover.SavedObjects{API: w.api(host), Refs: w.objects()}
	if w.Cluster.Etcd.External.Wanted() {
		return append(keySteps, newStep(host, "objects before the adoption", objects))
	}

	// Install the programs and settings that a backup needs, but not the systemd units for scheduled backups.
	withoutTimers := lists.Filter(w.step(host, backups.Step).Resources, func(r resource.Resource) bool {
		return !slices.Contains([]string{".service", ".timer"}, path.Ext(r.ID().Name))
	})
	programs := w.step(host, kubelet.Programs).Resources
	takeAndTest := etcdmember.BackupBefore{What: "the adoption", Of: w.bundle.Kubernetes,
		Directory: w.Cluster.Backup.Directory}
	backup := newStep(host, "backup before the adoption",
		slices.Concat(programs, withoutTimers, []resource.Resource{objects, takeAndTest})...)
	require(&backup, keySteps...)
	return append(keySteps, backup)
}

// certificateSteps returns the steps that add the endpoint's name to the API servers' certificates, one at a time. API
// servers reload their certificates without a restart.
func (w *applyRound) certificateSteps() (steps []plan.Step) {
	for _, h := range w.Cluster.With(v1alpha1.ControlPlane) {
		s := newStep(h.Name, "API server certificate",
			resourcesNamed(w.step(h.Name, controlplane.Step), credential.PKIDir+"/apiserver")...)
		s.Restores = []resource.Probe{component.APIServerReady(w.Cluster, h)}
		require(&s, steps...)
		steps = append(steps, s)
	}
	return steps
}

// preparationSteps returns the steps that all takeovers depend on.
//
// The roles come before any control plane, because its new certificate for kubelets lacks kubeadm's administrator
// group. The images are loaded into the old containerd, so that Pods can start as soon as it is replaced, and so that
// "etcd recover" works on every host.
func (w *applyRound) preparationSteps() []plan.Step {
	w.transferFields()
	roles := w.step(w.executor(), clusterobjects.Roles)
	steps := []plan.Step{newStep(w.executor(), clusterobjects.Roles, roles.Resources...)}
	for _, h := range recordedHosts(w.Snapshot) {
		steps = append(steps, w.retirementStep(h),
			newStep(h.Name, runtime.Images, w.stepIf(w.Cluster.HasKubelet(h), h.Name, runtime.Images).Resources...))
		if s := w.memberStep(h); w.Cluster.Etcd.External.Wanted() && len(s.Resources) > 0 {
			steps = append(steps, newStep(h.Name, "etcd credentials", s.Resources...)) // health checks need them
		}
	}
	return steps
}

// TransferFields edits the steps of an apply so that they take over the fields that kubeadm set in API objects.
func TransferFields(v engine.Snapshot, r engine.Round) error {
	w := applyRound{Snapshot: v, Round: r}
	if len(w.objects()) > 0 {
		w.transferFields()
	}
	return w.err()
}

func (w *applyRound) transferFields() {
	roles := w.step(w.executor(), clusterobjects.Roles)
	fields := takeover.Fields{API: w.api(w.executor()), Refs: w.objects()}
	roles.Resources = append([]resource.Resource{fields}, roles.Resources...)
}

// retirementStep returns the step that keeps the former installation from changing a host.
func (w *applyRound) retirementStep(h v1alpha1.Host) plan.Step {
	s := newStep(h.Name, "old packages and timers", takeover.TimersStopped{})
	if w.Hosts[h.Name].Packages == "apt" {
		replaced := map[string][]string{v1alpha1.Containerd: {"containerd", "containerd.io"},
			v1alpha1.Docker: {"cri-dockerd"}}
		s.Resources = append(s.Resources, takeover.PackagesHeld{Runtime: replaced[w.Cluster.RuntimeOf(h).Name]})
	}
	return s
}
