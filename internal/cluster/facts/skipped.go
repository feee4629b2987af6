package facts

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/hostrange"
)

// Skip names a worker that a run leaves out.
type Skip struct {
	Host   string     `json:"host"`
	Reason SkipReason `json:"reason"`
}

// SkipReason states why a worker is left out.
type SkipReason string

// The reasons.
const (
	SkipExcluded    SkipReason = "excluded"
	SkipUnreachable SkipReason = "unreachable"
	SkipNotReady    SkipReason = "NotReady"
)

// Skipped lists the workers that a run leaves out. They are planned as unreachable, but that is no error.
type Skipped []Skip

// Has reports whether a host is skipped.
func (all Skipped) Has(host string) bool {
	return slices.ContainsFunc(all, func(s Skip) bool { return s.Host == host })
}

// Hosts returns the hosts that are skipped for one of the reasons, or all if none is given.
func (all Skipped) Hosts(reasons ...SkipReason) (names []string) {
	for _, s := range all {
		if len(reasons) == 0 || slices.Contains(reasons, s.Reason) {
			names = append(names, s.Host)
		}
	}
	return names
}

// String groups the hosts by reason: "m[4-6] (unreachable); m9 (NotReady)".
func (all Skipped) String() string {
	var groups []string
	for _, reason := range []SkipReason{SkipExcluded, SkipUnreachable, SkipNotReady} {
		if names := all.Hosts(reason); names != nil {
			groups = append(groups, hostrange.Format(names)+" ("+string(reason)+")")
		}
	}
	return strings.Join(groups, "; ")
}
