package doctor

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// diagnosis determines the causes of failures from the cluster status and the preflight measurements. It has no side
// effects.
func (v *surveyResult) diagnosis(health status.Status) Diagnosis {
	d := Diagnosis{
		Cluster: health.Cluster, Time: health.Time, Healthy: health.Healthy, Causes: []Cause{}, Observations: []Cause{},
		Unexplained: append([]plan.Finding{}, health.Findings...), Status: health, Checks: v.checks(), Drift: v.drift(),
		Plan: v.plan, Unknown: []Check{}, Kernel: map[string][]kernel.Complaint{},
	}

	d.markLiveHosts()

	// Collect the evidence from logs, firewall rules, checks and drift.
	var measured []plan.Finding
	for _, h := range v.cluster.Hosts {
		if _, answered := v.hosts[h.Name]; !answered {
			continue
		}

		var complaints []kernel.Complaint
		if why := v.found[h.Name].Get(kernelLog, &complaints); why != "" {
			d.addUnknown(h.Name, "kernel log", why)
		}
		if len(complaints) > 0 {
			d.Kernel[h.Name] = complaints
		}
		if why := v.found[h.Name].Failed[firewall.DropRulesReport{}.ID().String()]; why != "" {
			d.addUnknown(h.Name, "firewall rules", why)
		}
		measured = append(measured, v.slowSyncs(h)...)
		measured = append(measured, v.dropRules(h)...)
	}

	measured = append(measured, d.measuredFaults()...)
	for _, r := range v.rules(measured, health.Findings) {
		d.apply(r, measured)
	}

	// A failed plan counts as unknown, because the checks that need it could not be made.
	for _, c := range d.Checks.Checks {
		if c.Outcome == NotChecked || (c.Name == checkPlan && c.Outcome == Fail) {
			d.Unknown = append(d.Unknown, c)
		}
	}
	return d
}

// markLiveHosts copies the cause and the remedy of status to the failed SSH check of each host that is alive.
func (d *Diagnosis) markLiveHosts() {
	for _, f := range d.Status.Findings {
		if !f.Is(condition.OnlySSHFails) {
			continue
		}
		for i, c := range d.Checks.Checks {
			if c.Host == f.Host && c.Reason == condition.HostUnreachable {
				d.Checks.Checks[i].Cause = f.Cause
				d.Checks.Checks[i].Remedy = f.Remedy
			}
		}
	}
}

func (d *Diagnosis) addUnknown(host, name, why string) {
	c := notChecked(why)[0]
	c.Name = name
	c.Host = host
	d.Unknown = append(d.Unknown, c)
}

// apply adds a rule's cause to the diagnosis, and removes the findings that it accounts for from d.Unexplained.
// Evidence belongs to a cause if it is an error of the status, or if it is linked to a finding. The remaining evidence
// becomes an observation.
func (d *Diagnosis) apply(r rule, measured []plan.Finding) {
	findings := d.Unexplained
	if r.chained { // also consider the findings that earlier rules explain
		findings = d.Status.Findings
	}
	evidence := r.evidence(measured, findings)
	if len(evidence) == 0 {
		return
	}

	linked, explained, accountedFor := r.match(evidence, d.Unexplained)
	cause := Cause{Name: r.name, Title: r.title, Remedy: r.remedy, Explains: explained, isOutcome: r.isOutcome}
	observation := Cause{Name: r.name, Title: r.title, Remedy: r.remedy}
	for i, e := range evidence {
		// The evidence's own remedy is used if the rule has none, or defers to it.
		withRemedy := r.remedy == "" || slices.Contains(r.specific, e.Reason)
		switch {
		case linked[i]:
			cause.addEvidence(e, withRemedy)
			accountedFor[e] = true
		// Only doctor's own measurements have no severity. An unlinked warning of the status stays in d.Unexplained.
		case e.Severity == plan.Note:
			observation.addEvidence(e, withRemedy)
		}
	}

	// A cause that accounts for a finding also accounts for the symptoms that status attributes to that finding.
	accounted := lists.Filter(d.Unexplained, func(f plan.Finding) bool { return accountedFor[f] })
	for _, f := range d.Unexplained {
		if !accountedFor[f] && status.IsExplained(f, accounted) {
			cause.Explains = append(cause.Explains, f)
			accountedFor[f] = true
		}
	}

	d.Unexplained = slices.DeleteFunc(d.Unexplained, func(f plan.Finding) bool { return accountedFor[f] })
	if r.note != "" {
		cause.Remedy += ".\n" + r.note
	}
	if len(cause.Evidence) > 0 {
		d.Causes = append(d.Causes, cause)
	}
	if len(observation.Evidence) > 0 {
		d.Observations = append(d.Observations, observation)
	}
}

// match compares a rule's evidence with the findings. A finding either repeats a piece of evidence, is a symptom that
// the evidence explains, or is unrelated. linked[i] is true if evidence[i] explains a finding or is repeated by an
// error, and accountedFor holds those findings. explained lists the symptoms that repeat no evidence.
func (r rule) match(evidence, findings []plan.Finding) (linked []bool, explained []plan.Finding,
	accountedFor map[plan.Finding]bool) {
	linked = make([]bool, len(evidence))
	accountedFor = map[plan.Finding]bool{}
	var allIndexes []int
	indexesByHost := map[string][]int{} // avoids comparing every pair in a large cluster
	for i, e := range evidence {
		allIndexes = append(allIndexes, i)
		indexesByHost[e.Host] = append(indexesByHost[e.Host], i)
	}

	for _, f := range findings {
		candidates := allIndexes
		// Only evidence about its host or the cluster can explain a host's finding, but Pod traffic involves two hosts.
		if f.Host != "" && !isPodTraffic(f) {
			candidates = slices.Concat(indexesByHost[f.Host], indexesByHost[""])
		}

		repeats := false
		explains := false
		for _, i := range candidates {
			switch e := evidence[i]; {
			case isRepeatedBy(e, f):
				repeats = true
				if f.Severity == plan.Error { // a repeated warning alone does not make a cause
					linked[i] = true
					accountedFor[f] = true
				}
			case r.explains != nil && r.explains(e, f):
				linked[i] = true
				accountedFor[f] = true
				explains = true
			}
		}

		if explains && !repeats {
			explained = append(explained, f)
		}
	}
	return linked, explained, accountedFor
}

// isRepeatedBy reports whether a finding only states the evidence again.
func isRepeatedBy(evidence, f plan.Finding) bool {
	if evidence == f {
		return true
	}
	return evidence.Severity == plan.Note && evidence.Host == f.Host && evidence.Reason == f.Reason &&
		sameSubject(evidence, f)
}

// maxRemedies limits the different remedies that a cause takes from its evidence.
const maxRemedies = 3

// addEvidence adds e to the cause, and its remedy too if withRemedy is true.
func (c *Cause) addEvidence(e plan.Finding, withRemedy bool) {
	if withRemedy && e.Remedy != "" && !slices.Contains(c.remedies, e.Remedy) && len(c.remedies) < maxRemedies {
		c.remedies = append(c.remedies, e.Remedy)
		c.Remedy = strings.Join(c.remedies, ".\n")
	}
	if e.Host != "" && !slices.Contains(c.Hosts, e.Host) {
		c.Hosts = append(c.Hosts, e.Host)
	}

	// The cause holds the remedy, and observations that read the same are listed once.
	observation := plan.Finding{Host: e.Host, Reason: e.Reason, Message: e.Message, Brief: e.Brief}
	c.Evidence = lists.AppendNew(c.Evidence, observation)
}
