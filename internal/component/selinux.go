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

// LabelledPaths returns the paths on h that need a label from the SELinux container policy, each with the standard path
// whose label it gets. It returns nil if h has no confined containers.
func LabelledPaths(in Context, h v1alpha1.Host) []LabelledPath {
	if !EnforcesSELinux(in.Cluster, h) || !cluster.RunsContainers(h) {
		return nil
	}
	runtime := in.Cluster.RuntimeOf(h)
	programs := []string{"runc", "containerd", "containerd-shim-runc-v2"}
	standardRoot := "/var/lib/containerd"
	if runtime.Name == v1alpha1.CRIO {
		programs = []string{"runc", "crio"}
		standardRoot = "/var/lib/containers/storage"
	}

	// The package of a CRI-O that the user has installed labels its own binaries and directories.
	externalCRIO := runtime.Name == v1alpha1.CRIO && runtime.External()
	if externalCRIO {
		programs = nil
	}
	var list []LabelledPath
	for _, name := range programs {
		list = append(list, LabelledPath{Path: bundle.ProgramPath(name), Standard: "/usr/bin/" + name})
	}

	// The command "kubelet" is a symlink, and only the label of the real binary selects the SELinux domain. That binary
	// is normally the combined program "kubernetes". In a bundle pulled from upstream, "kubernetes" is only a wrapper
	// script, and the kubelet is a separate binary (a member).
	kubeletBinary := "kubernetes"
	member := bundle.MemberName(kubeletBinary, "kubelet")
	if slices.Contains(in.BundleOf(h).Members(kubeletBinary), member) {
		kubeletBinary = member
	}

	if dir := in.Cluster.KubeletOf(h).Root(); dir != facts.VolumesDir { // the kubelet has a custom root directory
		list = append(list, LabelledPath{Path: dir, Standard: facts.VolumesDir})
	}

	list = append(list,
		LabelledPath{Path: bundle.ProgramPath(kubeletBinary), Standard: "/usr/bin/kubelet"},
		LabelledPath{Path: facts.VolumesDir, Standard: facts.VolumesDir})
	if externalCRIO {
		return list
	}

	return append(list,
		LabelledPath{Path: runtime.Root, Standard: standardRoot},
		// Debian's policy has no rule for /run/nri, and containerd does not start without access to it.
		LabelledPath{Path: "/run/nri", Standard: "/run/containerd"},
		// A runtime that ran unconfined may have left the socket behind with another label.
		LabelledPath{Path: nriSocket, Standard: nriSocket})
}
