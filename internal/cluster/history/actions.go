package history

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
)

// Kind classifies the entries of the history. The values are stored on hosts.
type Kind string

// RevisionKind is the kind of a revision. No action has it.
const RevisionKind Kind = "revision"

// The kinds of actions.
const (
	Reboot            Kind = "reboot"
	Exec              Kind = "exec"
	Recovery          Kind = "recovery" // of objects, of etcd, or of the whole cluster
	CredentialIssued  Kind = "credential-issued"
	CredentialRevoked Kind = "credential-revoked"
	Maintenance       Kind = "maintenance" // any other change, such as a drain or a reset
)

// Kinds returns all kinds of entries.
func Kinds() []Kind {
	return []Kind{RevisionKind, Reboot, Exec, Recovery, CredentialIssued, CredentialRevoked, Maintenance}
}

const (
	// MaxActions is the number of actions that the history keeps of each kind, so that a scheduled exec cannot displace
	// the record of a credential.
	MaxActions = 1000
	// MaxDescription limits the description of an action, in bytes.
	MaxDescription = 1000
	// actionsFormat is the format of the stored list.
	actionsFormat = 1
)

// Action records what a run did to the cluster, other than applying a cluster file. It is no target for a rollback.
type Action struct {
	Kind Kind `json:"kind"`
	// Run.Command holds the description, without secrets.
	Run
	Result Result `json:"result"`
}

// NewAction returns an unfinished action of a run. It shortens a description that exceeds MaxDescription.
func NewAction(run Run, kind Kind, description string) Action {
	const ellipsis = "..."
	if len(description) > MaxDescription {
		description = description[:MaxDescription-len(ellipsis)] + ellipsis
	}
	run.Command = strings.ToValidUTF8(description, "")
	return Action{Kind: kind, Run: run, Result: Unfinished}
}

// actionKey identifies an action. A run may record several.
type actionKey struct {
	run, description string
	kind             Kind
}

// Actions is a list of actions, oldest first. Runs add to it without the cluster's lock, so the copies on the hosts can
// differ, and the history is their union.
type Actions []Action

// Merge returns the union of two lists, with the newest MaxActions of each kind. If both have the same action, a result
// replaces Unfinished.
func (a Actions) Merge(other Actions) Actions {
	byKey := map[actionKey]Action{}
	for _, action := range slices.Concat(a, other) {
		key := actionKey{run: action.ID, description: action.Command, kind: action.Kind}
		if known, exists := byKey[key]; !exists || known.Result == Unfinished {
			byKey[key] = action
		}
	}
	sorted := slices.SortedFunc(maps.Values(byKey), func(x, y Action) int {
		return cmp.Or(x.Time.Compare(y.Time), cmp.Compare(x.ID, y.ID), cmp.Compare(x.Kind, y.Kind),
			cmp.Compare(x.Command, y.Command))
	})

	var kept Actions
	counts := map[Kind]int{}
	for _, action := range slices.Backward(sorted) {
		counts[action.Kind]++
		if counts[action.Kind] <= MaxActions {
			kept = append(kept, action)
		}
	}
	slices.Reverse(kept)
	return kept
}

type storedActions struct {
	Format  int     `json:"format"`
	Actions Actions `json:"actions"`
}

// ErrLaterFormat reports a list of actions that only a later release can read.
var ErrLaterFormat = errors.New("a later release of Kubewright wrote the file; update Kubewright")

// ParseActions decodes a stored list.
func ParseActions(content []byte) (Actions, error) {
	var stored storedActions
	err := json.Unmarshal(content, &stored) // a field of the wrong type does not keep the format from being read
	switch {
	case stored.Format > actionsFormat:
		return nil, ErrLaterFormat
	case err != nil:
		return nil, err
	case stored.Format != actionsFormat:
		return nil, errors.New("the file has no valid format number")
	}
	return stored.Actions, nil
}

// Encode returns the stored form of the list.
func (a Actions) Encode() ([]byte, error) {
	var content strings.Builder
	encoder := json.NewEncoder(&content)
	encoder.SetEscapeHTML(false) // escaping would make the <, > and & of shell commands six times as long
	err := encoder.Encode(storedActions{Format: actionsFormat, Actions: a})
	return []byte(content.String()), err
}
