package facts

import "slices"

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

// HasFormerRuntime reports whether the host has another runtime than the kubelet's. A change of runtime removes the
// former one last.
func (h Host) HasFormerRuntime() bool {
	return slices.ContainsFunc(ContainerRuntimes(), func(r ContainerRuntime) bool {
		if r.Name == "containerd" && h.Docker.External { // a user-installed Docker needs containerd
			return false
		}
		return r.Name != h.Kubernetes.Runtime &&
			(slices.Contains(h.Carries, r.Unit) || (r.Name == "docker" && h.Docker.Bundled))
	})
}

// CNIDir holds the CNI configurations, and FirstCNI is Kubewright's. Runtimes use the file whose name sorts first, so
// FirstCNI sorts before files that an earlier cluster may have left (05-cilium.conflist, 10-calico.conflist). It sorts
// after those of plugins that deliberately delegate to the next one (00-multus.conf, 02-istio-cni.conflist).
const (
	CNIDir   = "/etc/cni/net.d"
	FirstCNI = CNIDir + "/03-kubewright.conflist"
)

// RuntimeStore describes faults in the directory where a container runtime keeps its images and containers. It is zero
// if none were found. Only Damage is set for runtimes other than containerd.
type RuntimeStore struct {
	// Damage is the evidence that the whole store is corrupt, in the runtime's words if it has reported any.
	Damage string `json:"damage,omitempty"`
	// Aside is the directory to which a corrupt store would be moved.
	Aside string `json:"aside,omitempty"`
	// OnlyBundle is set if a corrupt store is known to hold no other images than those that Kubewright loaded.
	OnlyBundle bool `json:"onlyBundle,omitempty"`
	// Sharing lists the other containerd namespaces whose containers run from a corrupt store.
	Sharing []string `json:"sharing,omitempty"`
	// CorruptImages lists the images that Kubewright loaded, and that an intact store lists but cannot run.
	CorruptImages []string `json:"corruptImages,omitempty"`
}
