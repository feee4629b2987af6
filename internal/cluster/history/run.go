package history

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"golang.org/x/mod/semver"
)

// Run identifies a run of a command that changes the cluster. The workstation reports all fields itself.
type Run struct {
	ID          string    `json:"run,omitempty"`
	User        string    `json:"user,omitempty"`
	Workstation string    `json:"workstation,omitempty"`
	Time        time.Time `json:"time"`
	// Command is, for example, "apply prod".
	Command string `json:"command,omitempty"`
	// Kubewright is the version of the program.
	Kubewright string `json:"kubewright,omitempty"`
}

// Author returns USER@WORKSTATION, or "" if the run is unknown.
func (r Run) Author() string {
	if r.User == "" {
		return ""
	}
	return r.User + "@" + r.Workstation
}

// When returns the time as users see it.
func (r Run) When() string { return r.Time.UTC().Format("2006-01-02 15:04 UTC") }

func (r Run) String() string { return fmt.Sprintf("%q by %s at %s", r.Command, r.Author(), r.When()) }

// generation counts the changes of stored formats that earlier builds cannot handle. Increase it with such a change. It
// also stops builds that have no version. Builds of generation 1 would drop Log.Bundles, and install any revision.
const generation = 2

// LastRun is a host's record of the last run that changed the cluster.
type LastRun struct {
	Run
	// MinVersion is the oldest Kubewright that may change the cluster: the version of the last run that had one.
	MinVersion string `json:"minVersion,omitempty"`
	Generation int    `json:"generation"`
}

// ParseLastRun decodes a stored record. A missing or damaged record is the zero value, which the next run replaces.
func ParseLastRun(content []byte) (l LastRun) {
	_ = json.Unmarshal(content, &l)
	return l
}

// FollowedBy returns the record that replaces l when another run changes the cluster.
func (l LastRun) FollowedBy(r Run) LastRun {
	return LastRun{Run: r, MinVersion: cmp.Or(semver.Canonical(r.Kubewright), l.MinVersion), Generation: generation}
}

// Admit returns an error if the record was written by a newer Kubewright than the given version. Go gives untagged
// commits pseudo-versions, which sort by their last tag and then by time. A build without Git information has no
// version, and only its generation counts.
func (l LastRun) Admit(version string) error {
	if l.Generation <= generation && (!semver.IsValid(version) || semver.Compare(version, l.MinVersion) >= 0) {
		return nil
	}
	return &OutdatedError{Version: version, Last: l}
}

// OutdatedError reports that a newer Kubewright has changed the cluster.
type OutdatedError struct {
	Version string
	Last    LastRun
}

func (e *OutdatedError) Error() string {
	return fmt.Sprintf("Kubewright %s cannot change this cluster, because a newer Kubewright (%s) has changed it; the "+
		"last run was %s. Update Kubewright, or pass --allow-older-kubewright to go back to this version",
		e.Version, cmp.Or(e.Last.MinVersion, e.Last.Kubewright), e.Last.Run)
}
