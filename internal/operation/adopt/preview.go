package adopt

import (
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// maxNames is the number of hosts that a warning names before it counts the rest.
const maxNames = 10

// preview returns the steps of all stages as one round, with warnings about the effects that steps do not show.
func (w *applyRound) preview() engine.Round {
	remaining := remainingHosts(w.Snapshot)
	for _, h := range remaining {
		w.Steps = append(w.Steps, append(w.adapt(h), w.retirementStep(h))...)
	}
	w.Findings = append(w.warnings(remaining), w.Findings...)
	return w.Round
}

// warnings returns the effects of the adoption that the user must know before confirming it. The argument lists the
// hosts that are not taken over yet.
func (w *applyRound) warnings(remaining []v1alpha1.Host) (list []plan.Finding) {
	warn := func(applies bool, message string) {
		if applies {
			list = append(list, plan.Finding{Severity: plan.Risky, Message: message})
		}
	}
	warnOn := func(format string, applies func(v1alpha1.Host) bool) {
		names := cluster.Names(lists.Filter(remaining, applies))
		warn(len(names) > 0, fmt.Sprintf(format, words.Join(names, maxNames)))
	}

	drains := func(h v1alpha1.Host) bool { return plan.Find(w.Steps, h.Name, plan.DrainKey) != nil }
	externalEtcd := w.Cluster.Etcd.External.Wanted()
	warn(!externalEtcd && !Committed(w.Snapshot), "a backup is taken, tested and downloaded first. After that, the "+
		"adoption can no longer be aborted")
	warn(externalEtcd, "NO BACKUP is taken, now or before upgrades, because etcd is external. Save a snapshot of it "+
		"and /etc/kubernetes first: the adoption cannot be aborted once hosts change. You also keep upgrading etcd, "+
		"and renewing its certificates, including etcd.external.certificate")
	warnOn("CRI-O on %s stays yours: upgrade it with each minor version of Kubernetes, and install it and skopeo on "+
		"new hosts", func(h v1alpha1.Host) bool { return w.Cluster.RuntimeOf(h).Name == v1alpha1.CRIO })
	warnOn("Docker on %s stays yours to upgrade, and to install on new hosts. The bundle's cri-dockerd replaces yours",
		func(h v1alpha1.Host) bool { return w.Cluster.RuntimeOf(h).Name == v1alpha1.Docker })
	warnOn("hosts are taken over one at a time, and get Kubernetes "+w.bundle.Kubernetes+": %s",
		func(v1alpha1.Host) bool { return true })

	warnOn("these nodes are drained, and their remaining Pods restart: %s", drains)
	warnOn("all Pods on %s restart without a drain, because containerd is replaced and no other node can run them",
		func(h v1alpha1.Host) bool { return w.replacesContainerd(h) && !drains(h) })
	warn(len(w.Cluster.With(v1alpha1.ControlPlane)) == 1 || (!externalEtcd && len(w.Cluster.EtcdHosts()) < 3),
		"the API is unavailable while a control plane restarts, which happens up to three times")
	warn(true, "API servers get Kubewright's TLS ciphers, event rate limit and restriction of anonymous requests, "+
		"unless the cluster file overrides them. They verify kubelet certificates only after the last host")
	warnOn("the old kubelet, containerd and cri-dockerd packages on %s are not held; exclude them from updates, "+
		"and keep them installed", func(h v1alpha1.Host) bool { return w.Hosts[h.Name].Packages != "apt" })
	warnOn("the encryption configuration on %s is copied to "+credential.EncryptionConfig+"; delete the old file "+
		"after the adoption", func(h v1alpha1.Host) bool {
		configPath := w.Hosts[h.Name].Kubernetes.Settings[facts.Encryption]
		return configPath != "" && configPath != credential.EncryptionConfig
	})

	warn(true, "afterwards, removing a host deletes everything in /etc/kubernetes on it, and the data of its kubelet, "+
		"container runtime and etcd, unless they are external")
	warn(externalEtcd, "if etcd runs on a node, keep its certificates and data out of /etc/kubernetes")
	return list
}
