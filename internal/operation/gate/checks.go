package gate

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// checkID identifies a check of status on a host or, if host is empty, on the cluster. It has no reason, because the
// reason of one fault varies: a crash-looping service is alternately starting, not ready and crashed.
type checkID struct{ name, subject, host string }

// everyCheck stands for all checks of a host.
func everyCheck(host string) checkID { return checkID{host: host} }

type checkSet map[checkID]bool

// covers reports whether the set holds a check, or all checks of its name or of its host.
func (s checkSet) covers(k checkID) bool {
	return s[k] || s[checkID{name: k.name, subject: anySubject}] || (k.host != "" && s[everyCheck(k.host)])
}

// anySubject stands for all subjects and hosts of a check.
const anySubject = "*"

// sorted lists the checks of the cluster first.
func (s checkSet) sorted() []checkID {
	return slices.SortedFunc(maps.Keys(s), func(a, b checkID) int {
		return cmp.Or(cmp.Compare(a.host, b.host), cmp.Compare(a.name, b.name), cmp.Compare(a.subject, b.subject))
	})
}

// baseline is facts.StatusBaseline with its ranges expanded.
type baseline struct {
	changed                    map[string]bool
	excused, unapplied, failed checkSet
}

func decode(b facts.StatusBaseline) baseline {
	changed := map[string]bool{}
	for _, host := range facts.ExpandRanges(b.Changed) {
		changed[host] = true
	}
	return baseline{changed: changed, excused: decodeChecks(b.Excused), unapplied: decodeChecks(b.Unapplied),
		failed: decodeChecks(b.Failed)}
}

func (b baseline) encode() *facts.StatusBaseline {
	return &facts.StatusBaseline{Changed: hostrange.Ranges(slices.Sorted(maps.Keys(b.changed))),
		Excused: b.excused.encode(), Unapplied: b.unapplied.encode(), Failed: b.failed.encode()}
}

func decodeChecks(stored []facts.StatusCheck) checkSet {
	set := checkSet{}
	for _, k := range stored {
		if len(k.Hosts) == 0 {
			set[checkID{name: k.Name, subject: k.Subject}] = true
		}
		for _, host := range facts.ExpandRanges(k.Hosts) {
			set[checkID{name: k.Name, subject: k.Subject, host: host}] = true
		}
	}
	return set
}

// encode returns the set in its stored form, in which a check lists all its hosts as ranges.
func (s checkSet) encode() []facts.StatusCheck {
	type kind struct {
		name, subject string
		ofCluster     bool
	}
	groups := lists.Group(s.sorted(), func(k checkID) kind {
		return kind{name: k.name, subject: k.subject, ofCluster: k.host == ""}
	})

	return lists.Map(groups, func(group []checkID) facts.StatusCheck {
		stored := facts.StatusCheck{Name: group[0].name, Subject: group[0].subject}
		if group[0].host != "" {
			stored.Hosts = hostrange.Ranges(lists.Map(group, func(k checkID) string { return k.host }))
		}
		return stored
	})
}
