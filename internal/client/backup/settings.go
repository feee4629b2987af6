package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// Dir is the directory on control plane nodes for the backup settings and, unless the cluster file specifies another
// directory, the backups.
const Dir = "/var/lib/kubewright/backup"

// SettingsPath is the file on a control plane node that holds its Settings.
const SettingsPath = Dir + "/settings.json"

// TimerPath is the unit file of the timer that starts scheduled backups.
const TimerPath = "/etc/systemd/system/kubewright-backup.timer"

// Settings is the backup configuration of a control plane node. It contains secrets: the credentials for the stores,
// and HeartbeatURL.
type Settings struct {
	Format int `json:"format"`
	// Cluster is the user-facing name of the cluster, and Host is the name of this host.
	Cluster string `json:"cluster"`
	Host    string `json:"host"`
	// Kubernetes is the cluster's Kubernetes version.
	Kubernetes string `json:"kubernetes"`
	// Directory is where this host keeps its backups.
	Directory string    `json:"directory"`
	Retention Retention `json:"retention"`
	// Every is the longest interval between two scheduled backups.
	Every time.Duration `json:"every"`
	// Recipients are the public keys that backups are encrypted to, in addition to the cluster's own key. Identity is
	// the path of the cluster's key.
	Recipients []string `json:"recipients,omitempty"`
	Identity   string   `json:"identity"`
	// Signing makes the host sign its backups. It is false in the settings of earlier releases, whose timers keep
	// writing unsigned backups until the next apply.
	Signing bool `json:"signing,omitempty"`
	// Services lists the Service CIDRs, separated by commas. Keys locates the key files on control plane nodes.
	Services string `json:"services"`
	Keys     Keys   `json:"keys"`
	// Files lists the control plane files to include in each backup. Missing files are skipped.
	Files []string `json:"files"`
	// Etcd describes how to reach etcd. The local member, if any, is listed first.
	Etcd Etcd `json:"etcd"`
	// API lists the API server addresses, starting with this host's own. Kubeconfig is the path of the kubeconfig for
	// them.
	API        []string `json:"api"`
	Kubeconfig string   `json:"kubeconfig"`
	// Stores lists the remote stores that receive copies.
	Stores []S3 `json:"stores,omitempty"`
	// HeartbeatURL, if set, is requested after each backup that has reached all stores.
	HeartbeatURL string `json:"heartbeatURL,omitempty"`
}

// Etcd holds the etcd client URLs and the paths of the PEM files for connecting to them.
type Etcd struct {
	Servers     []string `json:"servers"`
	CA          string   `json:"ca"`
	Certificate string   `json:"certificate"`
	Key         string   `json:"key"`
}

// Load reads the host's backup settings from a file.
func Load(path string) (Settings, error) {
	var s Settings
	content, err := limited.ReadFile(path, limited.Settings)
	if errors.Is(err, os.ErrNotExist) {
		return s,
			errors.New(
				"backups are not configured on this host: either it is not a control plane node, or \"kubewright " +
					"apply\" has not completed on it")
	}
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal(content, &s); err != nil {
		return s, fmt.Errorf("%s is corrupt; run \"kubewright apply\" to rewrite it", path) // err may quote a secret
	}
	return s, nil
}
