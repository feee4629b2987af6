package report

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// Status prints a status as text. Problems come last, where users look first.
func Status(out io.Writer, s status.Status) error {
	for _, t := range statusTables(s) {
		rows, omitted := t.shortened()
		if err := t.write(out, rows); err != nil {
			return err
		}
		if omitted != "" {
			fmt.Fprintln(out, omitted)
		}
		fmt.Fprintln(out)
	}

	for _, line := range statusSummary(s) {
		fmt.Fprintln(out, line)
	}

	if s.Capacity != nil && len(s.Capacity.Hints) > 0 {
		fmt.Fprint(out, "\nHints:\n")
		for _, hint := range mergeIdleHints(s.Capacity.Hints) {
			if err := showFinding(out, s.Cluster, hint); err != nil {
				return err
			}
		}
	}
	return showFindings(out, s)
}

// mergeIdleHints names more than three idle workers in one hint.
func mergeIdleHints(hints []plan.Finding) []plan.Finding {
	isIdle := func(f plan.Finding) bool { return f.Reason == condition.WorkerIdle }
	idle := lists.Map(lists.Filter(hints, isIdle), func(f plan.Finding) string { return f.Host })
	if len(idle) <= 3 {
		return hints
	}
	return append(slices.DeleteFunc(slices.Clone(hints), isIdle), plan.Finding{Host: hostrange.Format(idle),
		Message: "these workers are idle, and the others have space for their Pods",
		Remedy:  status.IdleRemedy("HOST")})
}

// statusSummary returns the summary lines of a status, one for each topic.
func statusSummary(s status.Status) []string {
	list := []string{fmt.Sprintf("Etcd: %s.", s.Etcd.Text())}
	if s.EtcdEvents != nil {
		list = append(list, fmt.Sprintf("Etcd for events: %s.", s.EtcdEvents.Text()))
	}

	list = append(list, fmt.Sprintf("Endpoint: %s.", EndpointText(s.Endpoint)),
		fmt.Sprintf("Pod network: %s.", s.PodNetwork.Text()),
		fmt.Sprintf("Certificates: %s.", certificatesText(s.Certificates)),
		fmt.Sprintf("Versions: %s%s.", versionsText(s.Versions), bundleRevisionsSuffix(s)))
	if s.Probe != nil {
		list = append(list, fmt.Sprintf("Test Pods: %s. Test Service: %s.", s.Probe.Text(), s.Probe.ServiceText()))
		if s.Probe.Policies != nil {
			list = append(list, fmt.Sprintf("NetworkPolicies: %s.", s.Probe.PoliciesText()))
		}
	}
	if s.Ingress != nil {
		list = append(list, fmt.Sprintf("Ingress: %s.", s.Ingress.Text()))
	}
	if s.Backups != nil {
		list = append(list, fmt.Sprintf("Backups: %s.", s.Backups.Text(s.Time)))
	}

	// Show the capacity line only if it has something to report, to save a row in --watch.
	if c := s.Capacity; c != nil && (len(c.Hints) > 0 || c.Why != "") {
		list = append(list, fmt.Sprintf("Capacity: %s.", c.Text()))
	}
	return list
}

// showFindings prints problems and warnings with their fixes, or reports that the cluster is healthy.
func showFindings(out io.Writer, s status.Status) error {
	if len(s.Findings) == 0 {
		_, err := fmt.Fprintf(out, "\n%s is healthy.\n", s.Cluster)
		return err
	}

	lastTitle := ""
	for _, f := range condense(nestSymptoms(s.Findings)) {
		if title := sectionTitle(f); title != lastTitle {
			fmt.Fprintf(out, "\n%s\n", title)
			lastTitle = title
		}
		if err := showFinding(out, s.Cluster, f); err != nil {
			return err
		}
	}
	return nil
}

// sectionTitle returns the heading under which a finding is listed.
func sectionTitle(f plan.Finding) string {
	switch {
	case status.IsUnknown(f):
		return "Unknown:"
	case f.Severity == plan.Error:
		return "Problems:"
	}
	return "Warnings:"
}

// nestSymptoms moves each finding that another explains into a list after the remedy of the first such cause.
func nestSymptoms(findings []plan.Finding) []plan.Finding {
	var symptoms, others []plan.Finding
	for _, f := range findings {
		if status.IsExplained(f, findings) {
			symptoms = append(symptoms, f)
		} else {
			others = append(others, f)
		}
	}

	for i, cause := range others {
		isExplained := func(f plan.Finding) bool { return status.Explains(cause, f) }
		lines := lists.Map(lists.Filter(symptoms, isExplained),
			func(f plan.Finding) string { return cmp.Or(f.Brief, f.Message) })
		if len(lines) > 0 {
			others[i].Remedy += "\nThis explains:\n  " + strings.Join(lines, "\n  ")
		}
		symptoms = slices.DeleteFunc(symptoms, isExplained)
	}
	return others
}

func findingLine(cluster string, f plan.Finding) string {
	return cmp.Or(f.Brief, cmp.Or(f.Host, cluster)+": "+f.Message)
}

// showFinding prints a finding about a host or the cluster, with its fix on the next line.
func showFinding(out io.Writer, cluster string, f plan.Finding) error {
	text := findingLine(cluster, f)
	if f.Remedy != "" {
		text += "\n" + f.Remedy
	}
	_, err := fmt.Fprintf(out, "  %s\n", strings.ReplaceAll(text, "\n", "\n    "))
	return err
}

// EndpointText describes the control plane endpoint in one line: its address, its kind, the hosts that hold it, and how
// many hosts and load balancers can reach an API server.
func EndpointText(e status.EndpointStatus) string {
	text := fmt.Sprintf("%s, %s", e.Address, e.Kind)
	if e.Public != "" {
		text += " at " + e.Public
	}
	if len(e.Holders) > 0 {
		text += ", held by " + strings.Join(e.Holders, " and ")
	}

	for _, part := range []struct {
		list         []status.BalancerStatus
		phrase, noun string
	}{
		{list: e.Paths, phrase: "is reachable at that address from", noun: "host"},
		{list: e.Balancers, phrase: "is reachable through", noun: "load balancer"},
	} {
		if len(part.list) == 0 {
			continue
		}

		healthy := 0
		unknown := 0
		for _, b := range part.list {
			switch b.State {
			case status.Healthy:
				healthy++
			case status.Unknown:
				unknown++
			}
		}

		text += fmt.Sprintf("; an API server %s %d of %s", part.phrase, healthy, words.Count(len(part.list), part.noun))
		if unknown > 0 {
			text += fmt.Sprintf(", %d unknown", unknown)
		}
	}
	return text
}

// certificatesText returns the number of certificates and the earliest expiry date among the readable ones.
func certificatesText(list []status.CertificateStatus) string {
	if len(list) == 0 {
		return "none found"
	}
	readable := slices.DeleteFunc(slices.Clone(list), func(c status.CertificateStatus) bool {
		return c.Problem != ""
	})
	if len(readable) == 0 {
		return fmt.Sprintf("none of %d can be read", len(list))
	}
	first := slices.MinFunc(readable, func(a, b status.CertificateStatus) int { return a.Until.Compare(b.Until) })
	return fmt.Sprintf("%d; the first expires on %s (%s on %s)",
		len(list), first.Until.Format(time.DateOnly), first.Path, first.Host)
}

// bundleRevisionsSuffix returns a text such as "; bundle revision 2", or "" if the revision is unknown.
func bundleRevisionsSuffix(s status.Status) string {
	if !s.BundleRevisions.Known() {
		return ""
	}
	return "; bundle " + s.BundleRevisions.String()
}

// versionsText lists the Kubernetes versions in use. If there are several, it adds which components run each version.
func versionsText(list []status.VersionStatus) string {
	switch len(list) {
	case 0:
		return "unknown"
	case 1:
		return "Kubernetes " + list[0].Version
	}

	var all []string
	for _, v := range list {
		components := v.Of
		const maxComponents = 3
		if more := len(components) - maxComponents; more > 0 {
			components = append(slices.Clone(components[:maxComponents]), fmt.Sprintf("%d more", more))
		}
		all = append(all, fmt.Sprintf("%s (%s)", v.Version, strings.Join(components, ", ")))
	}
	return "Kubernetes " + strings.Join(all, ", ")
}
