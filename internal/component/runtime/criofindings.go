package runtime

import (
	"fmt"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

const podmanRoot = "/var/lib/containers/storage"

// crioFindings returns findings about unusable root directories, settings that CRI-O ignores, and version combinations
// that upstream does not support.
func crioFindings(in component.Context, h v1alpha1.Host) []plan.Finding {
	var list []plan.Finding
	r := in.Cluster.RuntimeOf(h)
	has := in.Hosts[h.Name].Kubernetes
	if own := in.Hosts[h.Name].CRIO; own.External && (own.Unreachable == "" || has.Runtime == r.Name) {
		list = append(list, plan.Finding{Host: h.Name, Blocks: true,
			Message: "the host already has its own CRI-O, which the bundle's CRI-O would replace",
			Remedy:  "Set runtime.crio.external: true to use it"})
	} else if has.Runtime == r.Name && has.RuntimeRoot != "" && has.RuntimeRoot != r.Root {
		list = append(list, plan.Finding{Host: h.Name, Blocks: true,
			Message: fmt.Sprintf("CRI-O's runtime.root cannot be moved from %s to %s", has.RuntimeRoot, r.Root),
			Remedy: "Keep " + has.RuntimeRoot +
				" as the host's runtime.root, or remove the host from the cluster and add it again"})
	} else if strings.HasPrefix(podmanRoot+"/", r.Root+"/") {
		list = append(list, plan.Finding{Host: h.Name, Blocks: true,
			Message: "runtime.root " + r.Root + " contains podman's storage, which a reset would delete",
			Remedy:  "Use a dedicated directory for CRI-O, such as /var/lib/containers/crio"})
	}

	for _, p := range in.BundleOf(h).Parts {
		minor := semver.MajorMinor(p.Version)
		kubernetes := semver.MajorMinor(in.Bundle.Kubernetes)
		if p.Kind == bundle.Programs && p.Name == r.Name && minor != kubernetes {
			list = append(list, plan.Finding{Host: h.Name, Message: fmt.Sprintf(
				"upstream supports CRI-O %s only with Kubernetes %s, not with %s", p.Version, minor, kubernetes),
				Remedy: "Use containerd if you need a supported combination"})
		}
	}

	if r.MaxConcurrentDownloads != 3 { // 3 is the default, so the user did not set it
		list = append(list, plan.Finding{Host: h.Name, Remedy: "Remove the setting, unless other hosts need it",
			Message: "runtime.maxConcurrentDownloads has no effect on CRI-O, which downloads 6 layers at once"})
	}

	for _, registry := range in.Cluster.Registries {
		_, unusable := crioMirrors(registry)
		for _, m := range unusable {
			list = append(list, plan.Finding{Host: h.Name,
				Message: "CRI-O cannot use the mirror " + m + " for " + registry.Host + ", and pulls images without it",
				Remedy: "Use a mirror URL whose host is a DNS name or an IPv4 address and contains a dot or a " +
					"port, and whose path is empty or /v2/PROJECT in lower case"})
		}
	}
	return list
}
