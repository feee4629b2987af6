// Package history defines what a cluster remembers about its changes: the revisions of its cluster file, other
// actions, and the last run. It does no I/O. The JSON forms of Log, Action and LastRun are stored on hosts, so fields
// may only be added.
package history

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// MaxRevisions is the number of revisions that a log keeps.
const MaxRevisions = 100

// Result is the outcome of the run that applied a revision.
type Result string

// The results.
const (
	Succeeded   Result = "succeeded"
	Failed      Result = "failed"
	Interrupted Result = "interrupted"
	// Unfinished means that the run is in progress, was killed, or lost its connections.
	Unfinished Result = "unfinished"
	// Imported marks a file that was found on a host or in a backup, without a record of its run.
	Imported Result = "imported"
)

// Revision records one run that changed the cluster to match a cluster file.
type Revision struct {
	Number int `json:"revision"`
	Run
	Result Result `json:"result"`
	// File is the FileName of the cluster file. Do not show it to users: it would allow guessing masked values.
	File string `json:"file,omitempty"`
	// Inputs is set once the revision has left the cluster healthy. Like File, it is not shown to users. Without
	// it, a rollback warns that it cannot compare the referenced files.
	Inputs *Inputs `json:"inputs,omitempty"`
}

// Log is the history of a cluster. The zero value is an empty history. Methods never modify their receiver.
type Log struct {
	// Cluster is the cluster's ID.
	Cluster string `json:"cluster"`
	// Serial grows with every change. Among the copies on the hosts, the highest counts.
	Serial int64 `json:"serial"`
	// Revisions is sorted oldest first.
	Revisions []Revision `json:"revisions"`
	// Additions records who added the entries that the cluster may have. It outlasts the revisions.
	Additions []Addition `json:"additions,omitempty"`
	// Providers names the entries among the additions that have ever been in application.Providers. Only their
	// removal needs --allow.
	Providers []string `json:"providers,omitempty"`
	// Inherited is the FileName of cluster.Stored.Inherited, or empty.
	Inherited          string `json:"inherited,omitempty"`
	DeletionProtection bool   `json:"deletionProtection,omitempty"`
	// Notes holds the keys of the standing notes in the plan of the latest revision; see plan.Standing. Without
	// them, the next plan with changes shows all standing notes.
	Notes []string `json:"notes,omitempty"`
	// Versions holds the newest version of each bundle component that any host may have. Without it, only a downgrade
	// of etcd is refused.
	Versions map[string]string `json:"versions,omitempty"`
	// Bundles holds the bundle revisions that hosts may have. Read it through BundleRevisions.
	Bundles BundleRevisions `json:"bundleRevisions,omitzero"`
	// Settled holds the software of the last successful run. Read it through SettledSoftware.
	Settled Software `json:"settled,omitzero"`
}

// FileName returns the name under which hosts store a cluster file. It depends only on the content.
func FileName(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:]) + ".yaml"
}

// Parse decodes a stored log.
func Parse(content []byte) (Log, error) {
	var l Log
	if err := json.Unmarshal(content, &l); err != nil {
		return Log{}, err
	}
	previous := 0
	for _, r := range l.Revisions {
		if r.Number <= previous || r.Number > math.MaxInt32 || r.File == "" {
			return Log{}, errors.New("a revision has an invalid number or no file")
		}
		previous = r.Number
	}
	return l, nil
}

// Latest returns the newest revision, or the zero Revision if there is none.
func (l Log) Latest() Revision {
	if len(l.Revisions) == 0 {
		return Revision{}
	}
	return l.Revisions[len(l.Revisions)-1]
}

// Files returns the sorted names of the cluster files that the log refers to.
func (l Log) Files() (names []string) {
	if l.Inherited != "" {
		names = append(names, l.Inherited)
	}
	for _, r := range l.Revisions {
		names = append(names, r.File)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Begin returns the log with a new, unfinished revision. The spec argument is the parsed file.
func (l Log) Begin(run Run, file []byte, spec *v1alpha1.Cluster) Log {
	return l.add(Revision{Run: run, Result: Unfinished, File: FileName(file)}, spec)
}

// Import returns the log with a revision for a file that was applied without being recorded, as earlier releases did.
func (l Log) Import(file []byte, applied time.Time) Log {
	spec, _ := v1alpha1.Parse("", file) // users can still recover a file that this release cannot parse
	l.Inherited = FileName(file)
	return l.add(Revision{Run: Run{Time: applied.UTC()}, Result: Imported, File: l.Inherited}, spec)
}

func (l Log) add(r Revision, spec *v1alpha1.Cluster) Log {
	r.Number = l.Latest().Number + 1
	l.Revisions = append(slices.Clone(l.Revisions[max(0, len(l.Revisions)+1-MaxRevisions):]), r)
	if spec == nil {
		return l
	}
	if spec.DeletionProtection != nil {
		l.DeletionProtection = *spec.DeletionProtection
	}
	return l.withAdditions(r, spec).withProviders(spec)
}

// End returns the log with the result of the revision that Begin added.
func (l Log) End(result Result) Log {
	l.Revisions = slices.Clone(l.Revisions)
	l.Revisions[len(l.Revisions)-1].Result = result
	return l
}

// Backup holds what a backup contains of the history. Each file may be missing.
type Backup struct {
	Log, Actions, ClusterFile []byte
	Time                      time.Time
}

// MayLackOwnership reports whether the backup's cluster file may declare objects that have no ownership records.
func (b Backup) MayLackOwnership() bool {
	saved, err := Parse(b.Log)
	return len(b.ClusterFile) > 0 && (err != nil || saved.Inherited != "")
}

// Restore returns the log of a cluster that was restored from a backup. Hosts that have a history keep it, so that the
// revisions after the backup stay available.
func (l Log) Restore(b Backup) Log {
	if saved, err := Parse(b.Log); err == nil && len(l.Revisions) == 0 {
		l = saved
	}
	if !b.MayLackOwnership() {
		return l
	}
	if len(l.Revisions) == 0 {
		return l.Import(b.ClusterFile, b.Time)
	}
	l.Inherited = FileName(b.ClusterFile)
	return l
}
