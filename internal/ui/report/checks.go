package report

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
)

// titles maps check names, which are fixed because they appear in JSON output, to clearer titles for text output.
var titles = map[string]string{
	"reached": "SSH", "processors": "CPUs", "room": "disk space", "address": "duplicate IP", "packet size": "MTU",
	"possible": "can be applied",
}

// titleOf returns the title of a check for text output.
func titleOf(name string) string { return cmp.Or(titles[name], name) }

// Checks prints one row for each check, followed by the details of checks that did not pass. Failures come last,
// where users look first.
func Checks(out io.Writer, s doctor.Checks) error {
	if err := checksTable(out, s.Checks); err != nil {
		return err
	}

	allPassed := true
	for _, group := range []struct {
		outcome doctor.Outcome
		title   string
	}{{doctor.Warn, "Warnings:"}, {doctor.NotChecked, "Unknown:"}, {doctor.Fail, "Failed:"}} {
		findings := groupChecks(s.Checks, group.outcome)
		if len(findings) == 0 {
			continue
		}

		allPassed = false
		fmt.Fprintf(out, "\n%s\n", group.title)
		for _, f := range findings {
			if err := showFinding(out, s.Cluster, f); err != nil {
				return err
			}
		}
	}

	var err error
	switch {
	case allPassed:
		_, err = fmt.Fprintf(out, "\nAll checks of %s passed.\n", s.Cluster)
	case s.Ready: // no check failed or is unknown
		_, err = fmt.Fprintf(out, "\nNo check of %s failed, but there are warnings.\n", s.Cluster)
	}
	return err
}

// checksTable prints one row for each check name, with its worst outcome on any host.
func checksTable(out io.Writer, all []doctor.Check) error {
	byName := map[string][]doctor.Check{}
	var names []string
	for _, c := range all {
		if byName[c.Name] == nil {
			names = append(names, c.Name)
		}
		byName[c.Name] = append(byName[c.Name], c)
	}

	t := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, "CHECK\tOUTCOME\tHOSTS\tFOUND")
	for _, name := range names {
		checks := byName[name]
		worst := worstOutcome(checks)
		// Show only the values from hosts that have the check's worst outcome.
		values := lists.Filter(checks, func(c doctor.Check) bool { return c.Value != "" && c.Outcome == worst })
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", titleOf(name), worst, hostsColumn(checks), measuredValue(values))
	}
	return t.Flush()
}

// worstOutcome returns the worst outcome among the checks.
func worstOutcome(checks []doctor.Check) doctor.Outcome {
	for _, o := range []doctor.Outcome{doctor.Fail, doctor.NotChecked, doctor.Warn} {
		if slices.ContainsFunc(checks, func(c doctor.Check) bool { return c.Outcome == o }) {
			return o
		}
	}
	return doctor.Pass
}

// hostsColumn returns the table cell for the hosts that the checks ran on: "-" for none, the name of a single host, or
// the number of hosts.
func hostsColumn(list []doctor.Check) string {
	hosts := map[string]bool{}
	for _, c := range list {
		if c.Host != "" {
			hosts[c.Host] = true
		}
	}

	switch len(hosts) {
	case 0:
		return "-"
	case 1:
		for h := range hosts {
			return h
		}
	}
	return fmt.Sprintf("%d", len(hosts))
}

// measuredValue formats the value that the checks measured. If the hosts differ, it returns the worst value and its
// host.
func measuredValue(list []doctor.Check) string {
	if len(list) == 0 {
		return "-"
	}
	if !slices.ContainsFunc(list, func(c doctor.Check) bool { return c.Value != list[0].Value }) {
		return list[0].Value
	}
	worst := doctor.Worst(list)
	return fmt.Sprintf("%s (worst: %s)", worst.Value, worst.Host)
}

// groupChecks converts the checks with the given outcome to findings for display. Checks with the same message become
// one finding for all their hosts. If checks differ only in a measured value, the worst value is reported.
func groupChecks(all []doctor.Check, outcome doctor.Outcome) []plan.Finding {
	type kind struct{ name, message, fix string }
	byKind := map[kind][]doctor.Check{}
	var order []kind
	for _, c := range all {
		if c.Outcome != outcome {
			continue
		}
		k := kind{name: c.Name, message: c.Message, fix: c.Remedy}
		if c.Measured() {
			k.message = "" // the message contains the measured value, which differs between hosts
		}
		if byKind[k] == nil {
			order = append(order, k)
		}
		byKind[k] = append(byKind[k], c)
	}

	var list []plan.Finding
	for _, k := range order {
		checks := byKind[k]
		sameMessage := k.message != ""
		if sameMessage || len(checks) == 1 {
			list = append(list, plan.Finding{Host: checkedHostNames(checks), Message: checks[0].Message, Remedy: k.fix})
			continue
		}

		// Report the host with the worst measured value in full, and list the other hosts by name only.
		worst := doctor.Worst(checks)
		for _, c := range checks {
			if c.Host == worst.Host {
				list = append(list, c.Finding)
			}
		}

		others := lists.Filter(checks, func(c doctor.Check) bool { return c.Host != worst.Host })
		if len(others) > 0 {
			list[len(list)-1].Message += ". Also affected, less severely: " + checkedHostNames(others)
		}
	}
	return list
}

// checkedHostNames returns a comma-separated list of the checks' hosts, truncated if it is long.
func checkedHostNames(checks []doctor.Check) string {
	var names []string
	for _, c := range checks {
		if c.Host != "" && !slices.Contains(names, c.Host) {
			names = append(names, c.Host)
		}
	}
	return words.List(names, 5)
}
