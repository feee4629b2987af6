package plan

import (
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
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

// noteKey identifies a standing note in the history. It omits the host, so that the history of a large cluster stays
// small.
func (f Finding) noteKey() string { return resource.ShortDigest(resource.DigestOf([]byte(f.Message))) }

// StandingKeys returns the sorted keys of the standing notes among findings.
func StandingKeys(findings []Finding) []string {
	standing := lists.Filter(findings, func(f Finding) bool { return f.Standing != NotStanding })
	keys := lists.Map(standing, Finding.noteKey)
	slices.Sort(keys)
	return slices.Compact(keys)
}

// MarkTold marks the standing notes that have one of the given keys, except those about new hosts.
func MarkTold(findings []Finding, keys []string, isNew func(host string) bool) []Finding {
	for i, f := range findings {
		aboutNewHost := f.Host != "" && isNew(f.Host)
		if f.Standing == StandingNew && !aboutNewHost && slices.Contains(keys, f.noteKey()) {
			findings[i].Standing = StandingTold
		}
	}
	return findings
}

// Repeats reports whether a finding is a standing note that this plan does not make true.
func (p *Plan) Repeats(f Finding) bool {
	return f.Standing == StandingTold || (f.Standing == StandingNew && p.Empty())
}
