package facts

import "net/netip"

// Docker's units and paths on hosts.
const (
	DockerUnit   = "docker.service"
	DockerSocket = "/run/docker.sock"
	DockerConfig = "/etc/docker/daemon.json"
	// DockerHome is the symbolic link to the bundled Docker. Its binaries refer to this path
	// (distro/debian-13-docker.yaml).
	DockerHome = "/opt/kubewright/docker"
	// DockerContainerdUnit is the unit of the containerd instance that only the bundled Docker uses.
	DockerContainerdUnit = "docker-containerd.service"
)

// MaxDockerNames limits the containers, and the volumes, that a host reports.
const MaxDockerNames = 1000

// Docker describes a host's Docker installation. It is zero if there is none.
type Docker struct {
	// Bundled is true if Kubewright installed Docker, and External if it was installed by other means.
	Bundled  bool `json:"bundled,omitempty"`
	External bool `json:"external,omitempty"`
	// Root is Docker's data directory for images and containers.
	Root string `json:"root,omitempty"`

	// UserContainers and UserVolumes name the containers and the named volumes in the bundled Docker that do not belong
	// to Pods. Each list is sorted, and has at most MaxDockerNames entries.
	UserContainers []string `json:"userContainers,omitempty"`
	UserVolumes    []string `json:"userVolumes,omitempty"`

	// ContainerdRoot is the data directory of the containerd that an external Docker uses, or would use.
	ContainerdRoot string `json:"containerdRoot,omitempty"`
	// ContainerdBundled reports whether the bundle's containerd has replaced that containerd.
	ContainerdBundled bool `json:"containerdBundled,omitempty"`

	// Unreachable explains why an external Docker does not answer. If it does answer, the following fields hold what it
	// reports.
	Unreachable  string         `json:"unreachable,omitempty"`
	API          string         `json:"api,omitempty"` // newest supported API version, for example "1.45"
	OldestAPI    string         `json:"oldestAPI,omitempty"`
	CgroupDriver string         `json:"cgroupDriver,omitempty"`
	LogDriver    string         `json:"logDriver,omitempty"`
	Networks     []netip.Prefix `json:"networks,omitempty"`
}
