package report

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle/scan"
)

// Scan is the result of "bundle scan", with the settings for printing it.
type Scan struct {
	*scan.Result
	Now     time.Time
	Full    bool   // list all findings, not only those in the components' own code
	Command string // the command that makes the bundle for a cluster file
}

// staleAfterDays is the age at which a database gets a warning.
const staleAfterDays = 7

// Vulnerabilities prints the findings by component. The fixes come last, where they stay on the screen.
func Vulnerabilities(w io.Writer, s Scan) error {
	fmt.Fprintf(w, "Bundle %s for %s\nDatabase %s: %s, %s\n\n", s.Kubernetes, s.Platform, s.Database.Source,
		words.Quantity(s.Database.Advisories, "advisory", "advisories"), databaseAge(s.Database.Modified, s.Now))
	if ignored := s.Database.Ignored; len(ignored) > 0 {
		fmt.Fprintf(w, "Ignored: %s\n\n", strings.Join(ignored, ", "))
	}
	if !s.HasFindings() {
		fmt.Fprintln(w, "No advisory matches.")
	} else if err := s.printCounts(w); err != nil {
		return err
	}

	for _, c := range s.Components {
		s.printComponent(w, c)
	}

	fmt.Fprintln(w, "\nA matching version does not prove that the vulnerable code is used or can be reached.")
	fmt.Fprintln(w, "Not covered: operating system packages, C code, your charts and images, and advisories that the "+
		"database lacks.")
	s.printFixes(w)
	return nil
}

func databaseAge(modified, now time.Time) string {
	const warning = "\nWarning: recent advisories may be missing from this database."
	if modified.IsZero() {
		return "age unknown" + warning
	}
	days := max(0, int(now.Sub(modified).Hours()/24))
	age := fmt.Sprintf("last changed %s (%s ago)", modified.UTC().Format(time.DateOnly), words.Count(days, "day"))
	if days >= staleAfterDays {
		age += warning
	}
	return age
}

// printCounts prints a table with the number of advisories that match each component, by the origin of the affected
// code. It omits components without any.
func (s Scan) printCounts(w io.Writer) error {
	title := "Matching advisories (--full lists all):"
	if s.Full {
		title = "Matching advisories:"
	}
	fmt.Fprintln(w, title)

	t := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, "COMPONENT\tVERSION\tOWN CODE\tDEPENDENCIES\tGO LIBRARY")
	for _, c := range s.Components {
		counts := map[scan.Origin]int{}
		for _, f := range c.Findings {
			counts[f.Origin]++
		}
		if len(counts) > 0 {
			fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%d\n", c.Name, cmp.Or(c.Version, "unknown"), counts[scan.OwnCode],
				counts[scan.Dependency], counts[scan.StandardLibrary])
		}
	}
	return t.Flush()
}

// printComponent prints the advisories that match a component's own code, or all with s.Full, and what could not be
// checked. It prints nothing if there is neither.
func (s Scan) printComponent(w io.Writer, c *scan.Component) {
	listed := lists.Filter(c.Findings, func(f scan.Finding) bool { return s.Full || f.Origin == scan.OwnCode })
	if len(listed)+len(c.Unchecked) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s\n", strings.TrimSpace(c.Name+" "+c.Version))

	for _, f := range listed {
		ids := append([]string{f.ID},
			lists.Filter(f.Aliases, func(id string) bool { return strings.HasPrefix(id, "CVE-") })...)
		// Put the summary on one line, and drop a trailing module path, which the lines below state.
		summary := strings.TrimSuffix(strings.Join(strings.Fields(f.Summary), " "), " in "+f.Modules[0].Path)
		fmt.Fprintf(w, "  %s: %s\n", strings.Join(ids, ", "), summary)
		for _, m := range f.Modules {
			if s.Full || m.Own {
				fmt.Fprintf(w, "    %s\n", s.describeMatch(m))
			}
		}
	}

	if len(c.Unchecked) > 0 {
		fmt.Fprintf(w, "  Not checked, because module versions are unknown: %s\n", words.Join(c.Unchecked, 10))
	}
}

func (s Scan) describeMatch(m scan.Match) string {
	module := m.Path + " " + m.Version
	if s.Full && len(m.Binaries) > 0 {
		module += " in " + words.List(m.Binaries, 3)
	}
	if m.Fixed == "" {
		return module + ": the database lists no fix"
	}
	return module + ": fixed in " + m.Fixed
}

// printFixes prints the versions of Go, Kubernetes and other components that fix the findings, and how to select them.
func (s Scan) printFixes(w io.Writer) {
	f := s.Fixes
	if f.Go != "" {
		fmt.Fprintf(w, "\nTo fix the Go library, build the bundle with Go %s. Applying it restarts all components.\n",
			strings.TrimPrefix(f.Go, "v"))
	}
	if f.KubernetesVersion != "" {
		fmt.Fprintf(w, "\nTo patch Kubernetes, upgrade to kubernetesVersion: %s.\n", f.KubernetesVersion)
	}

	if names := slices.Sorted(maps.Keys(f.Versions)); len(names) > 0 {
		fmt.Fprintf(w, "\nTo patch %s, merge this into the cluster file:\n\nversions:\n", strings.Join(names, ", "))
		for _, name := range names {
			fmt.Fprintf(w, "  %s: %s\n", name, f.Versions[name])
		}
		fmt.Fprintf(w, "\nThen run \"%s\" and \"kubewright apply\".\n", s.Command)
	}
	if s.HasFindings() && !f.ChangeClusterFile() {
		fmt.Fprintln(w, "\nThe database names no patch that the cluster file can choose.")
	}
}
