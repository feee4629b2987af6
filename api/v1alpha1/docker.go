package v1alpha1

// DockerRuntime is what holds only for hosts whose runtime is docker.
type DockerRuntime struct {
	// External says that hosts have a Docker of their own, which you install and configure. Kubewright adds only
	// cri-dockerd. False by default: Docker comes from the bundle.
	External bool `json:"external,omitempty"`
}
