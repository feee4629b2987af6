// Package registry implements the service that runs on hosts with the registry role. Images are stored by distribution,
// the CNCF registry, which listens on a Unix socket. A server in front of it adds TLS, authentication and replication,
// so that every host serves the combined content of all reachable hosts. The package's only information about the
// cluster is its Settings.
package registry

import (
	"encoding/json"
	"fmt"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster/source"
)

// The paths of Settings and Users on a registry host.
const (
	ConfigDir    = "/etc/kubewright-registry"
	SettingsPath = ConfigDir + "/settings.json"
	UsersPath    = ConfigDir + "/users.json"
)

// Settings is the registry configuration of one host.
type Settings struct {
	Host string `json:"host"`
	// Listen is this registry's address and port. Peers holds the address and port of each other registry, by host
	// name.
	Listen string            `json:"listen"`
	Peers  map[string]string `json:"peers,omitempty"`
	// Sources are the addresses that each registry may write from, this one included. Without them, any is accepted.
	Sources source.Addresses `json:"sources,omitempty"`
	// Program is the path of the distribution binary.
	Program string `json:"program"`
	// DataDir holds the images. RunDir holds the socket and configuration file of distribution.
	DataDir string `json:"dataDir"`
	RunDir  string `json:"runDir"`
	// Certificate is the path of the key pair without the .crt or .key suffix, and CA is the path of the CA
	// certificate. The files are read for each connection.
	Certificate string `json:"certificate"`
	CA          string `json:"ca"`
	// Private is true if pulls require a login.
	Private bool `json:"private,omitempty"`
	// DeclaredPublic is true if the cluster file makes the registry public, and false if it only has been so far.
	DeclaredPublic bool `json:"declaredPublic,omitempty"`
	// Mirrored lists the repositories in users' projects that hold mirrored images. Only administrators may change
	// them.
	Mirrored []string `json:"mirrored,omitempty"`
	// UsersFile is the path of a JSON file that contains Users.
	UsersFile string `json:"usersFile"`
}

// Health check paths. They require no login.
const (
	ReadyPath      = "/healthz/ready"      // the registry is serving
	ReplicatedPath = "/healthz/replicated" // it has everything that reachable peers have
	PeersPath      = "/healthz/peers"      // all peers are reachable
)

// ReadSettings reads Settings from a JSON file.
func ReadSettings(path string) (s Settings, err error) {
	err = readJSON(path, &s)
	return s, err
}

func readJSON(path string, into any) error {
	text, err := limited.ReadFile(path, limited.Settings)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return nil
}
