package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// Standing states whether a note describes a lasting property of the hosts or the cluster file. Such a note appears in
// one plan, and afterwards only in "check", because users learn to skip lines that every plan has.
type Standing int

// The values of Standing.
const (
	NotStanding Standing = iota
	StandingNew
	// StandingTold marks a note that the plan of an earlier apply has shown.
	StandingTold
)

// AsStanding marks the notes among findings as standing. It leaves more serious findings unchanged.
func AsStanding(findings []Finding) []Finding {
	for i, f := range findings {
		if f.Severity == Note {
			findings[i].Standing = StandingNew
		}
	}
	return findings
}

// noteKeys returns a key for each standing message among findings. It covers the hosts, so that a note appears again
// when it becomes true for another host.
func noteKeys(findings []Finding) map[string]string {
	hosts := map[string][]string{}
	for _, f := range findings {
		if f.Standing != NotStanding {
			hosts[f.Message] = append(hosts[f.Message], f.Host)
		}
	}

	keys := map[string]string{}
	for message, names := range hosts {
		slices.Sort(names)
		keys[message] = resource.ShortDigest(resource.DigestOf(fmt.Append(nil, message, names)))
	}
	return keys
}

// StandingKeys returns the sorted keys of the standing notes among findings, for the history.
func StandingKeys(findings []Finding) []string { return slices.Sorted(maps.Values(noteKeys(findings))) }

// MarkTold marks the standing notes that have one of the given keys.
func MarkTold(findings []Finding, told []string) []Finding {
	keys := noteKeys(findings)
	for i, f := range findings {
		if f.Standing == StandingNew && slices.Contains(told, keys[f.Message]) {
			findings[i].Standing = StandingTold
		}
	}
	return findings
}

// Repeats reports whether a finding is a standing note that this plan does not make true.
func (p *Plan) Repeats(f Finding) bool {
	return f.Standing == StandingTold || (f.Standing == StandingNew && p.Empty())
}
