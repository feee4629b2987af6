package kubelet

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
)

// environment returns the content of kubeadm-flags.env, from which the unit reads the flags that have no configuration
// field (WriteKubeletDynamicEnvFile in cmd/kubeadm/app/phases/kubelet/flags.go).
//
// The node name is always set explicitly. Otherwise the kubelet uses the hostname at startup, and if cloud-init or DHCP
// changed the hostname at boot, the node would be lost because its credentials are for the old name.
func environment(c *cluster.Cluster, h v1alpha1.Host) string {
	flags := map[string]string{"hostname-override": h.Name}
	maps.Copy(flags, c.KubeletOf(h).ExtraArgs)
	if len(h.InternalAddresses) > 0 {
		flags["node-ip"] = strings.Join(h.InternalAddresses, ",")
	}
	if root := c.KubeletOf(h).Root(); root != dir { // dir is the default root directory
		flags["root-dir"] = root
	}
	if c.Standalone(h) {
		return flagsFile(flags) // a standalone kubelet registers no Node
	}

	if list := cluster.TaintsOf(h); len(list) > 0 {
		var texts []string
		for _, t := range list {
			texts = append(texts, taintText(t))
		}
		flags["register-with-taints"] = strings.Join(texts, ",")
	}

	var labels []string
	for _, name := range slices.Sorted(maps.Keys(h.Labels)) {
		if mayLabel(name) { // a kubelet may set only some labels on its own Node
			labels = append(labels, name+"="+h.Labels[name])
		}
	}

	if len(labels) > 0 {
		flags["node-labels"] = strings.Join(labels, ",")
	}
	if c.CloudProvider != "" {
		flags["cloud-provider"] = c.CloudProvider
	}
	return flagsFile(flags)
}

func flagsFile(flags map[string]string) string {
	return fmt.Sprintf("KUBELET_KUBEADM_ARGS=%q\n", strings.Join(staticpod.Command("kubelet", flags, nil)[1:], " "))
}

// taintText formats a taint as Kubernetes does (Taint.ToString in core/v1).
func taintText(t v1alpha1.Taint) string {
	if t.Value == "" {
		return t.Key + ":" + string(t.Effect)
	}
	return t.Key + "=" + t.Value + ":" + string(t.Effect)
}

// labels are the reserved Kubernetes labels that a kubelet may set on its Node
// (k8s.io/kubelet/pkg/apis/well_known_labels.go). The kubelet refuses to start with other reserved labels.
var labels = []string{
	"kubernetes.io/hostname", "topology.kubernetes.io/zone", "topology.kubernetes.io/region",
	"failure-domain.beta.kubernetes.io/zone",
	"failure-domain.beta.kubernetes.io/region", "beta.kubernetes.io/instance-type", "node.kubernetes.io/instance-type",
	"kubernetes.io/os", "kubernetes.io/arch",
	"beta.kubernetes.io/os", "beta.kubernetes.io/arch",
}

// mayLabel reports whether a kubelet may set a label on its Node. Other labels, such as node-role.kubernetes.io/…,
// require more privileges.
func mayLabel(name string) bool {
	namespace, _, found := strings.Cut(name, "/")
	within := func(domain string) bool { return namespace == domain || strings.HasSuffix(namespace, "."+domain) }
	if !found || (!within("kubernetes.io") && !within("k8s.io")) {
		return true
	}
	return slices.Contains(labels, name) || within("kubelet.kubernetes.io") || within("node.kubernetes.io")
}
