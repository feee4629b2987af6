package operation

import (
	"errors"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/operation/adopt"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/takeover"
)

// adoptionState holds the parts of a machine that only an adoption changes.
type adoptionState struct {
	// foreignContainerd is the minor version of the package's containerd, until that is replaced.
	foreignContainerd string
	transferred       bool
}

// adoptable returns a cluster with the file of an import, whose control planes run the given version.
func adoptable(topology func(*testing.T) alltest.Recorded, version string) func(*testing.T) alltest.Recorded {
	return func(t *testing.T) alltest.Recorded {
		r := topology(t)
		r.File += "deletionProtection: true\nnetwork: {plugin: none}\nkubernetesVersion: v1.37.1\n"
		for name, k := range r.Is {
			if k.API {
				k.Manifests = cloneOrMake(k.Manifests)
				k.Manifests[apiServer+".yaml"] = "registry.k8s.io/kube-apiserver:" + version
				k.Settings = map[string]string{facts.Encryption: "/etc/kubernetes/enc/enc.yaml"}
				r.Is[name] = k
			}
		}
		return r
	}
}

// becomeKubeadm removes all traces of Kubewright from the machines.
func (w *clusterModel) becomeKubeadm() {
	for _, m := range w.machines {
		m.unclaim()
		m.owned = nil
		m.foreignContainerd = "1.7"
		m.facts.Carries = []string{runtimeUnit}
		for name := range m.files {
			m.files[name] = "kubeadm's"
		}
	}
}

func (m *machine) unclaim() {
	m.facts.Identity = facts.Identity{Machine: m.facts.Identity.Machine}
	m.facts.Inventory = nil
	k := &m.facts.Kubernetes
	k.Formed = false
	k.Backups = false
	k.Adoption = ""
}

func (s *scenario) adoption() adopt.Adoption {
	return Adopt{Apply: s.applyOperation(), Bundle: clustertest.Everything()}.stages()
}

// adoptCluster runs the stages as Adopt.Run does.
func (w *clusterModel) adoptCluster() error {
	w.gather()
	v := w.snapshot(engine.Needs{})
	if adopt.Managed(v) {
		return nil
	}
	if !adopt.Committed(v) {
		if err := w.lockAndRun(w.adoption().Save()); err != nil {
			return err
		}
	}
	return w.lockAndRun(w.adoption().TakeOver())
}

type adoptCommand struct{}

func (adoptCommand) try(w *clusterModel) {
	w.becomeKubeadm()
	err := w.adoptCluster()
	if len(w.faults) > 0 {
		if w.heal(); len(w.restarted) > 0 && w.lockAndRun(adopt.Abort{}) == nil {
			w.violation("the adoption is aborted after a restart")
		}
		err = w.adoptCluster()
	}

	w.converge(err)
	for name, m := range w.machines {
		if stage := m.facts.Kubernetes.Adoption; stage != "" || m.adoptionState != (adoptionState{transferred: true}) {
			w.violation("%s ends in stage %q with %+v", name, stage, m.adoptionState)
		}
	}

	if !w.healed && !w.plan().Empty() {
		w.violation("the plan after the adoption is not empty")
	}
}

type abortCommand struct{}

func (abortCommand) try(w *clusterModel) {
	w.becomeKubeadm()
	err := errors.Join(w.lockAndRun(w.adoption().Save()), w.lockAndRun(adopt.Abort{}))
	if len(w.faults) > 0 {
		w.heal()
		err = w.lockAndRun(adopt.Abort{})
	}
	w.converge(err)
	for name, m := range w.machines {
		if m.facts.Identity.Cluster != "" || m.facts.Kubernetes.Adoption != "" || m.facts.Kubernetes.Formed {
			w.violation("%s is still claimed", name)
		}
	}
}

func (w *clusterModel) observeAdoption(host string, r resource.Resource) resource.Observed {
	m := w.machines[host]
	switch r.(type) {
	case takeover.Record:
		return present("stage", string(m.facts.Kubernetes.Adoption))
	case takeover.Closed:
		return resource.PresentIf(m.facts.Kubernetes.Adoption != "")
	case takeover.Owned:
		return resource.PresentIf(m.transferred)
	}

	if !w.ready(host, runtimeUnit) {
		return resource.Observed{State: resource.Unknown, Reason: "containerd does not respond"}
	}
	return present("minor", m.foreignContainerd)
}

func (a *action) applyToAdoption(r resource.Resource) {
	switch r := r.(type) {
	case takeover.Record:
		for name, m := range a.machines {
			if r.Stage == facts.AdoptionChanging && (m.drained || m.facts.Kubernetes.Adoption == r.Stage) {
				a.violation("%s runs before %s is finished", a.step, name)
			}
		}
		a.m.facts.Kubernetes.Adoption = r.Stage
	case takeover.Closed:
		a.m.facts.Kubernetes.Adoption = ""
	case takeover.Owned:
		a.m.transferred = true
	case container.Replaced:
		a.checkDrained(a.step)
		a.stop(a.m.services()...)
		a.m.foreignContainerd = ""
	}
}

// checkClaim enforces that a host gets its identity only after the records that keep an apply from doing harm.
func (a *action) checkClaim(r resource.Resource) {
	k := a.m.facts.Kubernetes
	if _, is := r.(files.Identity); is && (k.Adoption == "" || (a.m.data[facts.MainEtcd] && !k.Formed)) {
		a.violation("%s writes the identity first", a.step)
	}
}

// checkAdoptionStop enforces that services stop only after the backup, and in their host's turn or the last apply.
func (a *action) checkAdoptionStop() {
	stage := a.m.facts.Kubernetes.Adoption
	if stage != "" && (!a.backup || (stage != facts.AdoptionChanging && stage != facts.AdoptionFinishing)) {
		a.violation("%s stops a service in stage %q; a backup exists: %t", a.step, stage, a.backup)
	}
}
