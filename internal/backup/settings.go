package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"
)

// Dir is where control planes have what they need for backups and, unless the cluster file says another place, the
// backups.
const Dir = "/var/lib/kubewright/backup"

// SettingsPath is where a control plane is told of them.
const SettingsPath = Dir + "/settings.json"

// Settings are what a control plane is told of backups. They hold secrets: how stores are written to.
type Settings struct {
	Format int `json:"format"`
	// Cluster is what users call it, Host who this is.
	Cluster string `json:"cluster"`
	Host    string `json:"host"`
	// Kubernetes is the version of the cluster.
	Kubernetes string `json:"kubernetes"`
	// Directory has the backups of this host.
	Directory string    `json:"directory"`
	Retention Retention `json:"retention"`
	// Every is the longest time between two by the schedule.
	Every time.Duration `json:"every"`
	// Recipients can open them besides the cluster itself, whose key lies at Identity.
	Recipients []string `json:"recipients,omitempty"`
	Identity   string   `json:"identity"`
	// Signing makes the host sign its backups. It is false in the settings of earlier releases, whose timers keep
	// writing unsigned backups until the next apply.
	Signing bool `json:"signing,omitempty"`
	// Services are the Service CIDRs, with commas between, and Keys where control planes have keys.
	Services string `json:"services"`
	Keys     Keys   `json:"keys"`
	// Files of control planes go with each; those that are not there are left out.
	Files []string `json:"files"`
	// Etcd is where its members answer, the one beside this host first.
	Etcd Etcd `json:"etcd"`
	// API servers, the host's own first, and the kubeconfig by which they are asked.
	API        []string `json:"api"`
	Kubeconfig string   `json:"kubeconfig"`
	// Stores have copies elsewhere.
	Stores []S3 `json:"stores,omitempty"`
}

// Etcd is how etcd is asked: files in PEM form.
type Etcd struct {
	Servers     []string `json:"servers"`
	CA          string   `json:"ca"`
	Certificate string   `json:"certificate"`
	Key         string   `json:"key"`
}

// Load reads what this host was told.
func Load(at string) (Settings, error) {
	var s Settings
	content, err := os.ReadFile(at)
	if errors.Is(err, os.ErrNotExist) {
		return s,
			errors.New(
				"this host was told nothing of backups: it is no control plane, or \"kubewright apply\" did not come " +
					"that far")
	}
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal(content, &s); err != nil {
		return s, fmt.Errorf("%s is damaged; \"kubewright apply\" writes it again", at) // the reason may quote a secret
	}
	return s, nil
}

// Record is what a host remembers of what it did last.
type Record struct {
	// Taken is the last backup that it took, or tried to.
	Taken Run `json:"taken,omitzero"`
	// Stores are the last copies that it made, or tried to, by the name of the store.
	Stores map[string]Run `json:"stores,omitempty"`
	// Tested is the last test.
	Tested Run `json:"tested,omitzero"`
}

// Run is how something ended.
type Run struct {
	Time time.Time `json:"time"`
	// Backup is its name, if it got so far.
	Backup string `json:"backup,omitempty"`
	// Failed is why it did; empty if it did not.
	Failed string `json:"failed,omitempty"`
	// Warning is what to know although it succeeded.
	Warning string `json:"warning,omitempty"`
}

func (r Run) failed(err error) Run {
	if err != nil {
		r.Failed = err.Error()
	}
	return r
}

// RecordPath is beside settings, wherever the backups are.
const RecordPath = Dir + "/record.json"

// readRecord reads what the host remembers; nothing if it did nothing yet.
func readRecord(at string) (Record, error) {
	var r Record
	content, err := os.ReadFile(at)
	if errors.Is(err, os.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(content, &r)
	}
	return r, err
}
