package facts

// ContainerRuntime is how a container runtime is known on hosts.
type ContainerRuntime struct {
	// Name is that of the cluster file: "cri-o".
	Name string
	// Socket is the path at which it serves the CRI.
	Socket string
	// Unit is what serves that.
	Unit string
	// Below are the units that it runs containers by.
	Below []string
}

// Endpoint is the socket as kubelets name it.
func (r ContainerRuntime) Endpoint() string { return "unix://" + r.Socket }

// Units are all that it consists of.
func (r ContainerRuntime) Units() []string { return append([]string{r.Unit}, r.Below...) }

// ContainerRuntimes are all that Kubewright sets up. The first is the default.
func ContainerRuntimes() []ContainerRuntime {
	return []ContainerRuntime{
		{"containerd", "/run/containerd/containerd.sock", "containerd.service", nil},
		{"cri-o", "/run/crio/crio.sock", "crio.service", nil},
		{"docker", "/run/cri-dockerd.sock", "cri-docker.service", []string{"docker.service"}},
	}
}

// RuntimeNamed is the runtime of a name, or the default.
func RuntimeNamed(name string) ContainerRuntime {
	for _, r := range ContainerRuntimes() {
		if r.Name == name {
			return r
		}
	}
	return ContainerRuntimes()[0]
}

// CNIDir has the CNI configurations. Runtimes take the one whose name sorts first, and an earlier cluster may have left
// others (05-cilium.conflist, 10-calico.conflist), so FirstCNI is Kubewright's. Before it come those that lead to the
// next one on purpose: 00-multus.conf, 02-istio-cni.conflist.
const (
	CNIDir   = "/etc/cni/net.d"
	FirstCNI = CNIDir + "/03-kubewright.conflist"
)
