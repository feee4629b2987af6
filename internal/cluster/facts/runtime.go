package facts

// ContainerRuntime holds the name, socket and units of a container runtime.
type ContainerRuntime struct {
	// Name is the name in the cluster file, for example "cri-o".
	Name string
	// Socket is the path of the CRI socket.
	Socket string
	// Unit is the systemd unit that serves the socket.
	Unit string
	// Below lists the other units that the runtime needs to run containers.
	Below []string
}

// Endpoint returns the socket as a URL, as the kubelet expects it.
func (r ContainerRuntime) Endpoint() string { return "unix://" + r.Socket }

// Units returns all units of the runtime.
func (r ContainerRuntime) Units() []string { return append([]string{r.Unit}, r.Below...) }

// ContainerRuntimes returns the runtimes that Kubewright supports. The first is the default.
func ContainerRuntimes() []ContainerRuntime {
	return []ContainerRuntime{
		{"containerd", "/run/containerd/containerd.sock", "containerd.service", nil},
		{"cri-o", "/run/crio/crio.sock", "crio.service", nil},
		{"docker", "/run/cri-dockerd.sock", "cri-docker.service", []string{"docker.service"}},
	}
}

// RuntimeNamed returns the runtime with the given name, or the default if there is none.
func RuntimeNamed(name string) ContainerRuntime {
	for _, r := range ContainerRuntimes() {
		if r.Name == name {
			return r
		}
	}
	return ContainerRuntimes()[0]
}

// CNIDir holds the CNI configurations, and FirstCNI is Kubewright's. Runtimes use the file whose name sorts first, so
// FirstCNI sorts before files that an earlier cluster may have left (05-cilium.conflist, 10-calico.conflist). It sorts
// after those of plugins that deliberately delegate to the next one (00-multus.conf, 02-istio-cni.conflist).
const (
	CNIDir   = "/etc/cni/net.d"
	FirstCNI = CNIDir + "/03-kubewright.conflist"
)
