package runtime

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
)

// rebuildStep inserts the rebuild of containerd's corrupt store into a runtime's step, at the given position. It must
// precede the unit, which may be unable to start. Other runtimes' steps are returned unchanged.
func rebuildStep(in component.Context, h v1alpha1.Host, s plan.Step, at int) plan.Step {
	k := in.Hosts[h.Name].Kubernetes
	if k.Runtime != v1alpha1.Containerd {
		return s
	}
	s.Resources = slices.Insert(s.Resources, at, resource.Resource(containerd.StoreRebuilt{
		Images: containerd.Images{Images: imagesOf(in, h), Socket: containerdSocket, Root: k.RuntimeRoot},
		Pods:   containerdPods(), LosesImages: !k.Store.OnlyBundle, // storeFinding then requires --allow
	}))
	s.Restarts = stoppedWithPods(in, h)
	s.KillsPods = true
	return s
}

// storeFinding returns a plan's finding about a corrupt store, and reports whether the host has one.
func storeFinding(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) (plan.Finding, bool) {
	store := f.Kubernetes.Store
	if store.Damage == "" {
		return plan.Finding{}, false
	}

	finding := plan.Finding{Host: h.Name, Message: corruptStore(f)}
	finding.Remedy = manualRebuild(c, h, f)
	if finding.Remedy != "" { // apply cannot rebuild the store
		// Block only with containerd. With other runtimes, the only evidence of the damage is a log, which the user's
		// repair does not change, so the host would stay blocked.
		finding.Severity = plan.ErrorIf(f.Kubernetes.Runtime == v1alpha1.Containerd)
		return finding, true
	}

	finding.Message += ". It will be moved to " + store.Aside + ", which you can delete afterwards. All Pods on the " +
		"host restart without a drain, and lose the data that they wrote outside volumes"
	// The rebuild needs the user's consent only if it may lose images that the bundle cannot restore.
	finding.Severity = plan.ErrorOrRisky(!store.OnlyBundle)
	if !store.OnlyBundle {
		finding.Reason = condition.CorruptStore
		finding.Loss = "images on " + h.Name + " that are not in the bundle are lost"
		finding.Remedy = "The store may hold your own images: check that they can be pulled or imported again"
	}
	return finding, true
}

// StoreHealth returns the finding of "kubewright status" about a corrupt store, and reports whether the host has one.
func StoreHealth(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) (plan.Finding, bool) {
	store := f.Kubernetes.Store
	if store.Damage == "" {
		return plan.Finding{}, false
	}

	finding := plan.Finding{Severity: plan.Error, Reason: condition.CorruptStore, Host: h.Name,
		Message: corruptStore(f), Remedy: manualRebuild(c, h, f)}
	const effect = " to set the store aside and reload the bundle's images. All Pods on the host restart"
	switch {
	case finding.Remedy != "": // only the user can rebuild the store
	case store.OnlyBundle:
		finding.Remedy = `Run "kubewright apply"` + effect
	default:
		finding.Remedy = `Run "kubewright apply --allow CorruptStore"` + effect +
			", and other images must be pulled or imported again"
	}
	return finding, true
}

func corruptStore(f facts.Host) string {
	return fmt.Sprintf("the store of %s is corrupt: %s", f.Kubernetes.Runtime, f.Kubernetes.Store.Damage)
}

// manualRebuild returns what the user must do about a corrupt store, or "" if apply can rebuild it.
func manualRebuild(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) string {
	node := f.Kubernetes
	if node.Runtime == v1alpha1.Containerd {
		if len(node.Store.Sharing) == 0 {
			return ""
		}
		otherNamespaces := strings.Join(node.Store.Sharing, ", ")
		return "Containers in containerd namespace " + otherNamespaces + " also run from it, and " +
			"Kubewright does not stop them. Reboot the host first"
	}

	dir := c.RuntimeOf(h).Root
	if r := c.RuntimeOf(h); r.External() {
		dir = titleOf(r.Name) + "'s data directory"
	}
	units := append([]string{kubeletUnit}, facts.RuntimeNamed(node.Runtime).Units()...)
	return fmt.Sprintf("Kubewright cannot rebuild this store. On the host, run \"systemctl disable %s\", "+
		"reboot, and move the contents of %s elsewhere, which loses all images. The host can then be set up again "+
		"as usual",
		strings.Join(units, " "), dir)
}
