package converge

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/plan"
)

// ofStaleData reports etcd members with stale data. On hosts where apply does not replace the member, it withdraws the
// suggestion to run apply from the findings about etcd and the API server, so it has to run after those are collected.
func (v *seen) ofStaleData(f *found) {
	var causes found
	for _, e := range v.cluster.EtcdClusters() {
		stale, stuck := etcd.StaleFindings(v.cluster, e, v.hosts)
		causes.problems(stale)
		for i, other := range f.list {
			if slices.Contains(stuck, other.Host) && strings.Contains(other.Remedy, applyRepairs) {
				f.list[i].Remedy = "Resolve the stale etcd data on this host first"
			}
		}
	}
	f.list = slices.Insert(f.list, 0, causes.list...)
}

// replacesStaleMember reports whether a finding announces that a host's etcd data is set aside.
func replacesStaleMember(f plan.Finding) bool { return f.Kind == plan.KindStaleData && f.Careful }

// staleConsent is the key under which Session.agreed records that the user saw such an announcement.
func staleConsent(host string) string { return "stale etcd data on " + host }

// agreeToStale records the replacements that the confirmed plan announced.
func (s *Session) agreeToStale(p *plan.Plan) {
	for _, f := range p.Problems {
		if replacesStaleMember(f) {
			s.agreed[staleConsent(f.Host)] = true
		}
	}
}

// blockUnannounced stops a run that finds stale data only after its plan was confirmed. It blocks all hosts, because
// another host removes the member.
func (s *Session) blockUnannounced(problems []plan.Finding) []plan.Finding {
	problems = slices.Clone(problems)
	for i, f := range problems {
		if s.agreed != nil && replacesStaleMember(f) && !s.agreed[staleConsent(f.Host)] {
			problems[i] = plan.Finding{Kind: f.Kind, Blocks: true,
				Message: "stale etcd data was found on " + f.Host + " after the plan was confirmed",
				Remedy:  "Run \"kubewright apply\" again to review the replacement of its member"}
		}
	}
	return problems
}
