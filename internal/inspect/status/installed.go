package status

import (
	"context"
	"slices"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/probe/installed"
)

// queryInstalled compares each reachable host of the cluster with its own records.
func (v *statusData) queryInstalled(ctx context.Context, s *engine.Session) map[string]resource.Found {
	reports := map[string][]resource.Report{}
	for _, h := range v.cluster.Hosts {
		if v.unreachable(h.Name) == "" && v.hosts[h.Name].Identity.Cluster != "" {
			reports[h.Name] = []resource.Report{installed.Report{}}
		}
	}
	return collectFromHosts(ctx, s, reports)
}

// hostNote is a message about a host, with its remedy.
type hostNote struct{ host, message, remedy string }

// addInstalledFindings reports how hosts differ from their own records. What Pods need is an error. All other
// differences share one warning.
func (c *checker) addInstalledFindings() {
	var damaged, overridden, unknown []hostNote
	var driftedHosts, drift []string
	for _, h := range c.hostsToCompare() {
		var result installed.Result
		why := c.installed[h].Get(installed.Report{}, &result)
		differences := lists.Filter(result.Differences, func(d installed.Difference) bool { return !c.isProbed(h, d) })
		if note, isUnknown := notCompared(h, why, result); isUnknown {
			unknown = append(unknown, note)
		}
		if result.Busy {
			continue
		}

		for _, o := range result.Overrides {
			overridden = append(overridden, hostNote{h, o.Message, o.Remedy})
		}
		damaged = append(damaged, damageNotes(h, differences)...)
		others := lists.Filter(differences, func(d installed.Difference) bool { return !d.Essential })
		if len(others) > 0 {
			driftedHosts = append(driftedHosts, h)
			drift = append(drift, lists.Map(others, describe)...)
		}
	}

	c.addNotes(plan.Error, condition.InstallationDamaged, damaged)
	if len(drift) > 0 {
		slices.Sort(drift)
		c.warn(condition.Drifted, "", "configuration drift on "+listHosts(driftedHosts)+": "+
			words.Join(slices.Compact(drift), maxListed),
			`Run "kubewright plan" to see the differences, and "kubewright apply" to correct them`)
	}
	c.addNotes(plan.Warning, condition.SettingOverridden, overridden)
	c.addNotes(plan.Warning, condition.NotChecked, unknown)
}

func describe(d installed.Difference) string { return d.Describe(kinds.Display) }

// hostsToCompare returns the hosts that were queried, except those with an unmounted disk, whose files only seem to be
// missing.
func (c *checker) hostsToCompare() (hosts []string) {
	unmounted := map[string]bool{}
	for _, f := range c.list {
		if f.Is(condition.DiskNotMounted) {
			unmounted[f.Host] = true
		}
	}
	for _, h := range c.cluster.Hosts {
		if _, queried := c.installed[h.Name]; queried && !unmounted[h.Name] {
			hosts = append(hosts, h.Name)
		}
	}
	return hosts
}

// isProbed reports whether a difference concerns a unit whose probe fails. The probe's finding also has the cause.
func (c *checker) isProbed(host string, d installed.Difference) bool {
	unit := d.Resource.Name
	failed := c.unhealthy[host]
	return failed[systemd.UnitActive{Name: unit}.ID().String()].Failed() ||
		failed[systemd.Activates{Name: unit}.ID().String()].Failed()
}

// notCompared returns a note if the comparison of a host is incomplete. reportError is the error of the whole report.
func notCompared(host, reportError string, result installed.Result) (note hostNote, isUnknown bool) {
	const introduction = "could not check what Kubewright installed: "
	const usePlan = `Run "kubewright plan" to compare the host with the cluster file`
	isEssential := func(d installed.Difference) bool { return d.Essential }
	switch {
	case reportError != "":
		return hostNote{host, introduction + reportError, usePlan}, true
	case result.Busy && (slices.ContainsFunc(result.Differences, isEssential) || len(result.Unknown) > 0):
		return hostNote{host, introduction + "another run is changing the host",
			"Run the command again when that run has ended"}, true
	case len(result.Unknown) > 0:
		first := result.Unknown[0]
		return hostNote{host, introduction + kinds.Display(first.Resource) + ": " + first.Why, usePlan}, true
	}
	return hostNote{}, false
}

// damageNotes returns one note for the essential differences that an apply repairs, and one for each that it cannot.
func damageNotes(host string, differences []installed.Difference) (notes []hostNote) {
	const effect = ", so Pods can fail now or after the next restart"
	var repairable []string
	for _, d := range differences {
		switch {
		case d.Essential && d.Blocked != "":
			notes = append(notes,
				hostNote{host, describe(d) + effect, d.Blocked + `. Then run "kubewright apply"`})
		case d.Essential:
			repairable = append(repairable, describe(d))
		}
	}
	if len(repairable) == 0 {
		return notes
	}
	return append(notes, hostNote{host, words.Join(repairable, maxListed) + effect,
		`Run "kubewright apply" to restore what Kubewright installed`})
}

// addNotes adds a finding for each note. Equal notes of many hosts share one finding.
func (c *checker) addNotes(severity plan.Severity, reason condition.Reason, notes []hostNote) {
	withoutHost := func(n hostNote) hostNote { return hostNote{message: n.message, remedy: n.remedy} }
	for _, equal := range lists.Group(notes, withoutHost) {
		if len(equal) > maxListed {
			hosts := lists.Map(equal, func(n hostNote) string { return n.host })
			equal = []hostNote{{message: listHosts(hosts) + ": " + equal[0].message, remedy: equal[0].remedy}}
		}
		for _, n := range equal {
			c.list = append(c.list, plan.NewFinding(severity, n.host, condition.New(reason, "", n.message), n.remedy))
		}
	}
}

// maxHostRanges is the number of hosts, or ranges of hosts, that one message names.
const maxHostRanges = 20

func listHosts(hosts []string) string { return words.Join(hostrange.Ranges(hosts), maxHostRanges) }
