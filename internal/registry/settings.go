// Package registry is what runs on a host with the role registry. Images are stored by distribution, which listens on a
// Unix socket. In front of it stands a server that adds TLS, logins and replication, so that every host gives the
// answer of all that it can reach. It knows of the cluster only its Settings.
package registry

import (
	"encoding/json"
	"fmt"
	"os"

	"github.com/kubewright/kubewright/internal/cluster/source"
)

// Settings are what a host is told.
type Settings struct {
	Host string `json:"host"`
	// Listen is its own address and port, Peers are those of the other registries by host.
	Listen string            `json:"listen"`
	Peers  map[string]string `json:"peers,omitempty"`
	// Sources are the addresses that each registry may write from, this one included.
	Sources source.Addresses `json:"sources,omitempty"`
	// Program is distribution's binary.
	Program string `json:"program"`
	// DataDir holds the images, RunDir the socket and configuration of distribution.
	DataDir string `json:"dataDir"`
	RunDir  string `json:"runDir"`
	// Certificate is a path without .crt and .key. It is read for each connection, as CA is.
	Certificate string `json:"certificate"`
	CA          string `json:"ca"`
	// Private says that pulls need a login.
	Private bool `json:"private,omitempty"`
	// UsersFile has Users.
	UsersFile string `json:"usersFile"`
}

// Paths that say how a registry is. They need no login.
const (
	ReadyPath      = "/healthz/ready"      // it serves
	ReplicatedPath = "/healthz/replicated" // it has all that reachable peers have
	PeersPath      = "/healthz/peers"      // it reaches all peers
)

// ReadSettings reads their file.
func ReadSettings(path string) (s Settings, err error) {
	err = readJSON(path, &s)
	return s, err
}

func readJSON(path string, into any) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return nil
}
