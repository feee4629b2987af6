package runtime

import (
	"fmt"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

const podmanRoot = "/var/lib/containers/storage"

// crioFindings returns findings about unusable root directories, settings that CRI-O ignores, and version combinations
// that upstream does not support.
func crioFindings(in component.Context, h v1alpha1.Host) []plan.Finding {
	var list []plan.Finding
	wanted := in.Cluster.RuntimeOf(h)
	current := in.Hosts[h.Name].Kubernetes
	hostCRIO := in.Hosts[h.Name].CRIO
	kubeletUsesCRIO := current.Runtime == wanted.Name
	hostCRIOResponds := hostCRIO.Unreachable == ""
	if hostCRIO.External && (hostCRIOResponds || kubeletUsesCRIO) {
		list = append(list, plan.Finding{Host: h.Name, Severity: plan.Error,
			Message: "the host already has its own CRI-O, which the bundle's CRI-O would replace",
			Remedy:  "Set runtime.crio.external: true to use it"})
	} else if kubeletUsesCRIO && current.RuntimeRoot != "" && current.RuntimeRoot != wanted.Root {
		list = append(list, plan.Finding{Host: h.Name, Severity: plan.Error,
			Message: fmt.Sprintf("CRI-O's runtime.root cannot be moved from %s to %s", current.RuntimeRoot,
				wanted.Root),
			Remedy: "Keep " + current.RuntimeRoot +
				" as the host's runtime.root, or remove the host from the cluster and add it again"})
	} else if strings.HasPrefix(podmanRoot+"/", wanted.Root+"/") {
		list = append(list, plan.Finding{Host: h.Name, Severity: plan.Error,
			Message: "runtime.root " + wanted.Root + " contains podman's storage, which a reset would delete",
			Remedy:  "Use a dedicated directory for CRI-O, such as /var/lib/containers/crio"})
	}

	version := crioVersion(in.BundleOf(h))
	crioMinor := semver.MajorMinor(version)
	kubernetesMinor := semver.MajorMinor(in.Bundle.Kubernetes)
	if version != "" && crioMinor != kubernetesMinor {
		list = append(list, plan.Finding{Host: h.Name, Message: fmt.Sprintf(
			"upstream supports CRI-O %s only with Kubernetes %s, not with %s", version, crioMinor, kubernetesMinor),
			Remedy: "Use containerd if you need a supported combination"})
	}

	if wanted.MaxConcurrentDownloads != 3 { // 3 is the default, so the user did not set it
		list = append(list, plan.Finding{Host: h.Name, Remedy: "Remove the setting, unless other hosts need it",
			Message: "runtime.maxConcurrentDownloads has no effect on CRI-O, which downloads 6 layers at once"})
	}

	for _, registry := range in.Cluster.Registries {
		_, unusable := crioMirrors(registry)
		for _, mirror := range unusable {
			list = append(list, plan.Finding{Host: h.Name,
				Message: "CRI-O cannot use the mirror " + mirror + " for " + registry.Host +
					", and pulls images without it",
				Remedy: "Use a mirror URL whose host is a DNS name or an IPv4 address and contains a dot or a " +
					"port, and whose path is empty or /v2/PROJECT in lower case"})
		}
	}
	return plan.AsStanding(list)
}
