package backup

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/google/renameio/v2"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// RecordPath is the file that holds the Record. It is always in Dir, even if backups are kept elsewhere.
const RecordPath = Dir + "/record.json"

// Record holds the outcomes of a host's most recent backup operations.
type Record struct {
	// Taken is the last attempt to take a backup.
	Taken Run `json:"taken,omitzero"`
	// Suspects holds the names of the etcd members whose data a backup has found to differ, by member ID. A member is
	// listed until a later backup finds that it has left the cluster, or that it agrees with a majority. Without
	// suspects, the next backup replaces the warning.
	Suspects map[string]string `json:"suspects,omitempty"`
	// Stores holds the last attempt to copy a backup to each store, by store name. An attempt also succeeds if the
	// store already has a backup of the same scheduled run from another host.
	Stores map[string]Run `json:"stores,omitempty"`
	// Tested is the last restore test.
	Tested Run `json:"tested,omitzero"`
	// Heartbeat is the last request to Settings.HeartbeatURL.
	Heartbeat Run `json:"heartbeat,omitzero"`
}

// Run is the outcome of one backup, copy, test or heartbeat.
type Run struct {
	Time time.Time `json:"time"`
	// Backup is the name of the backup, or empty if the run failed before it had one.
	Backup string `json:"backup,omitempty"`
	// Failed is the error message, or empty on success.
	Failed string `json:"failed,omitempty"`
	// Warning is set if a backup found that the data of the etcd members differs, whether or not it then failed. It is
	// also set for as long as the Record has Suspects.
	Warning string `json:"warning,omitempty"`
	// EarlierSuccess is the time of the last successful copy. It is set only for a failed copy.
	EarlierSuccess time.Time `json:"earlierSuccess,omitzero"`
}

func (r Run) failed(err error) Run {
	if err != nil {
		r.Failed = err.Error()
	}
	return r
}

// LastSuccess returns the time of the last successful copy, or the zero time if none is known.
func (r Run) LastSuccess() time.Time {
	if r.Failed != "" {
		return r.EarlierSuccess
	}
	return r.Time
}

// addBackup records an attempt to take a backup on host, and what it has learned about the etcd members.
func (r *Record) addBackup(host string, run Run, members survey) {
	if r.Suspects == nil {
		r.Suspects = map[string]string{}
	}
	maps.DeleteFunc(r.Suspects, func(id, _ string) bool { return members.clears(id) })
	for _, m := range members.differing() {
		r.Suspects[m.ID] = memberName(m, host)
	}

	run.Warning = members.warning(host)
	if run.Warning == "" && len(r.Suspects) > 0 {
		names := slices.Sorted(maps.Values(r.Suspects))
		run.Warning = "etcd members have inconsistent data, according to an earlier backup. " +
			"No majority has since confirmed the data of " + strings.Join(names, " and ")
	}
	r.Taken = run
}

// addCopies records attempts to copy a backup, by store name.
func (r *Record) addCopies(copies map[string]Run) {
	if r.Stores == nil {
		r.Stores = map[string]Run{}
	}
	for store, run := range copies {
		if run.Failed != "" {
			run.EarlierSuccess = r.Stores[store].LastSuccess()
		}
		r.Stores[store] = run
	}
}

// Under returns the record as it applies to the given settings. It has an entry for exactly their stores, because no
// later run would clear the failure of a store that was removed. The same holds for the heartbeat.
func (r Record) Under(s Settings) Record {
	if s.HeartbeatURL == "" {
		r.Heartbeat = Run{}
	}

	recorded := r.Stores
	r.Stores = map[string]Run{}
	for _, store := range s.Stores {
		r.Stores[store.Called] = recorded[store.Called]
	}
	return r
}

// readRecord reads the host's Record. It returns an empty Record if the file does not exist yet.
func readRecord(at string) (Record, error) {
	var r Record
	content, err := limited.ReadFile(at, limited.Settings)
	if errors.Is(err, os.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(content, &r)
	}
	return r, err
}

// updateRecord applies change to the host's Record file.
func (h Host) updateRecord(change func(*Record)) error {
	r, err := readRecord(h.Record)
	if err != nil {
		r = Record{} // a corrupt record only loses the last outcomes
	}
	change(&r)
	content, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return renameio.WriteFile(h.Record, append(content, '\n'), 0o600)
}
