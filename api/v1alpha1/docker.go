package v1alpha1

// DockerRuntime holds settings that apply only to hosts whose runtime is docker.
type DockerRuntime struct {
	// External uses a Docker that you install and configure on the hosts; Kubewright adds only cri-dockerd. By default,
	// Docker is installed from the bundle.
	External bool `json:"external,omitempty"`
}
