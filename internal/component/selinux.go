package component

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// EnforcesSELinux reports whether a host's containers are confined by SELinux.
func EnforcesSELinux(c *cluster.Cluster, h v1alpha1.Host) bool {
	return c.PreparationOf(h).SELinux == v1alpha1.Enforcing
}

// HostFilesAccess returns the SELinux options for an unprivileged system Pod with hostPath volumes, which the default
// type container_t cannot use. It returns nil if containers are not confined.
func HostFilesAccess(c *cluster.Cluster) *corev1.SELinuxOptions {
	if c.Cluster.HostPreparation.SELinux != v1alpha1.Enforcing { // then no pool enforces it either
		return nil
	}
	return &corev1.SELinuxOptions{Type: "spc_t"}
}

const nriSocket = "/run/nri/nri.sock"

// LabelledPath is a binary or directory that needs a label from the container policy.
type LabelledPath struct {
	Path string
	// Standard is the path at which policies expect it. Policies agree on these paths, but not on the names of types.
	Standard string
}

// LabelledPaths returns the paths on h that need a label from the container policy, or nil if h has no confined
// containers.
func LabelledPaths(in Context, h v1alpha1.Host) []LabelledPath {
	if !EnforcesSELinux(in.Cluster, h) || !cluster.RunsContainers(h) {
		return nil
	}
	r := in.Cluster.RuntimeOf(h)
	programs := []string{"runc", "containerd", "containerd-shim-runc-v2"}
	root := "/var/lib/containerd"
	if r.Name == v1alpha1.CRIO {
		programs = []string{"runc", "crio"}
		root = "/var/lib/containers/storage"
	}

	external := r.Name == v1alpha1.CRIO && r.External() // its package labels it
	if external {
		programs = nil
	}
	var list []LabelledPath
	for _, name := range programs {
		list = append(list, LabelledPath{bundle.ProgramPath(name), "/usr/bin/" + name})
	}

	// The command "kubelet" is a symlink, and only the label of the binary selects the domain.
	kubelet := "kubernetes"
	if member := bundle.MemberName(kubelet, "kubelet"); slices.Contains(in.BundleOf(h).Members(kubelet), member) {
		kubelet = member
	}
	if dir := in.Cluster.KubeletOf(h).Root(); dir != facts.VolumesDir {
		list = append(list, LabelledPath{dir, facts.VolumesDir})
	}

	list = append(list,
		LabelledPath{bundle.ProgramPath(kubelet), "/usr/bin/kubelet"},
		LabelledPath{facts.VolumesDir, facts.VolumesDir})
	if external {
		return list
	}

	return append(list,
		LabelledPath{r.Root, root},
		// Debian's policy has no rule for /run/nri, and containerd does not start without access to it.
		LabelledPath{"/run/nri", "/run/containerd"},
		LabelledPath{nriSocket, nriSocket}) // an unconfined runtime may have left it behind
}
