package facts

import "net/netip"

// Where Docker is on hosts.
const (
	DockerUnit   = "docker.service"
	DockerSocket = "/run/docker.sock"
	DockerConfig = "/etc/docker/daemon.json"
	// DockerHome is the link to the bundle's Docker, whose programs name it (distro/debian-13-docker.yaml).
	DockerHome = "/opt/kubewright/docker"
	// DockerContainerdUnit is the containerd that only the bundle's Docker uses.
	DockerContainerdUnit = "docker-containerd.service"
)

// Docker is that of a machine; zero if it has none.
type Docker struct {
	// Bundled says that Kubewright installed it, External that somebody else did.
	Bundled  bool `json:"bundled,omitempty"`
	External bool `json:"external,omitempty"`
	// Root is the directory of its images and containers.
	Root string `json:"root,omitempty"`

	// ContainerdRoot is that of the containerd which an external one runs on, or would.
	ContainerdRoot string `json:"containerdRoot,omitempty"`
	// ContainerdBundled says that the bundle's containerd has taken the place of that one.
	ContainerdBundled bool `json:"containerdBundled,omitempty"`

	// Unreachable is why an external one does not answer. The other fields are its answers.
	Unreachable  string         `json:"unreachable,omitempty"`
	API          string         `json:"api,omitempty"` // the newest version that it speaks: "1.45"
	OldestAPI    string         `json:"oldestAPI,omitempty"`
	CgroupDriver string         `json:"cgroupDriver,omitempty"`
	LogDriver    string         `json:"logDriver,omitempty"`
	Networks     []netip.Prefix `json:"networks,omitempty"`
}
