package dashboard

import (
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation/overview"
)

// verdictView is the headline of the page.
type verdictView struct {
	Section       section
	Tone          tone
	Title, Detail string
	FileProblem   string
}

func verdictOf(s overview.Snapshot, now time.Time) verdictView {
	v := verdictView{Section: sectionOf(s.Status.Freshness, now), Tone: unknown, FileProblem: s.FileProblem}
	if v.Section.Empty {
		v.Title = "Connecting to " + s.Cluster + "…"
		return v
	}

	latest := s.Status.Value
	warnings := lists.Count(latest.Findings, func(f plan.Finding) bool { return f.Severity == plan.Warning })
	switch {
	case v.Section.Stale && len(s.Silent) == 0:
		v.Title = "The state of " + s.Cluster + " is unknown"
		return v
	case latest.Etcd.Quorum == status.Unhealthy:
		v.Tone = bad
		v.Title = s.Cluster + " is unhealthy: etcd has no quorum"
	case latest.Verdict() == status.Unknown:
		v.Title = "The state of " + s.Cluster + " is partly unknown"
	case !latest.Healthy:
		v.Tone = bad
		v.Title = s.Cluster + " is unhealthy"
	case warnings > 0:
		v.Tone = warning
		v.Title = s.Cluster + " is healthy, with " + words.Count(warnings, "warning")
	default:
		v.Tone = good
		v.Title = s.Cluster + " is healthy"
	}

	var details []string
	if problems := len(latest.Findings) - warnings; problems > 0 {
		details = append(details, words.Count(problems, "problem"))
	}
	if v.Tone == bad && warnings > 0 { // otherwise the title counts them
		details = append(details, words.Count(warnings, "warning"))
	}
	details = append(details, words.Count(len(latest.Hosts), "host"))
	if len(latest.Versions) > 0 {
		versions := lists.Map(latest.Versions, func(v status.VersionStatus) string { return v.Version })
		details = append(details, "Kubernetes "+strings.Join(versions, " and "))
	}
	v.Detail = strings.Join(details, " · ")
	return v
}

// summaryView links to the sections below the first screen, with the main fact of each.
type summaryView struct{ Facts []fact }

type fact struct {
	// Target is the ID of the section.
	Label, Target string
	Tone          tone
	// Text is followed by Time, unless that is zero.
	Text string
	Time time.Time
}

func summaryOf(s overview.Snapshot, now time.Time) summaryView {
	var v summaryView
	add := func(label, target string, source overview.Freshness, f fact) {
		switch {
		case source.Failure != "":
			f = fact{Tone: unknown, Text: "Cannot be read"}
		case source.Time.IsZero():
			f = fact{Tone: unknown, Text: "Not read yet"}
		case !source.Current(now):
			f = fact{Tone: unknown, Text: "Out of date"}
		}
		f.Label = label
		f.Target = target
		v.Facts = append(v.Facts, f)
	}

	add("Cluster file", "plan", s.Plan.Freshness, planFact(s.Plan.Value))
	add("Backups", "backups", s.Backups.Freshness, backupsFact(s.Backups.Value, s.Status.Value.Findings))
	add("Certificates", "certificates", s.Certificates.Freshness, certificatesFact(s.Certificates.Value))
	add("Runs", "runs", s.Runs.Freshness, runsFact(s.Runs.Value))
	return v
}

func planFact(p overview.Plan) fact {
	switch p.Match {
	case overview.Matches:
		return fact{Tone: good, Text: "Matches the cluster"}
	case overview.MatchesWithWarnings:
		return fact{Tone: warning, Text: "No changes, but warnings"}
	case overview.Differs:
		if p.Hosts == 0 {
			return fact{Tone: warning, Text: "Differs in the cluster's objects"}
		}
		return fact{Tone: warning, Text: "Differs on " + words.Count(p.Hosts, "host")}
	case overview.Incomplete:
		return fact{Tone: unknown, Text: "The plan is incomplete"}
	}
	return fact{Tone: neutral, Text: "Not compared"}
}

// backupsFact leaves it to the findings of the status to judge the backups.
func backupsFact(b overview.Backups, findings []plan.Finding) fact {
	hasError := func(reason condition.Reason) bool {
		return slices.ContainsFunc(findings, func(f plan.Finding) bool {
			return f.Reason == reason && f.Severity == plan.Error
		})
	}
	switch {
	case hasError(condition.BackupFailed):
		return fact{Tone: bad, Text: "Failing"}
	case hasError(condition.BackupOverdue):
		return fact{Tone: bad, Text: "Overdue"}
	case len(b.Unreachable) > 0:
		return fact{Tone: unknown, Text: words.Count(len(b.Unreachable), "place") + " not listed"}
	case len(b.List) == 0:
		return fact{Tone: neutral, Text: "None yet"}
	}
	return fact{Tone: neutral, Text: "Newest", Time: b.List[0].Time}
}

func certificatesFact(list status.CertificateList) fact {
	f := fact{Tone: good, Text: "Next expiry"}
	for _, c := range list.Certificates {
		f.Tone = worst(f.Tone, certificateTone(c))
	}
	switch {
	case f.Tone == bad:
		return fact{Tone: bad, Text: "Expired or unreadable"}
	case len(list.Unknown) > 0:
		return fact{Tone: unknown, Text: "Unknown on " + words.Count(len(list.Unknown), "host")}
	case len(list.Certificates) == 0:
		return fact{Tone: neutral, Text: "None found"}
	}
	byExpiry := func(a, b status.ListedCertificate) int { return a.Until.Compare(b.Until) }
	f.Time = slices.MinFunc(list.Certificates, byExpiry).Until
	return f
}

func runsFact(runs overview.Runs) fact {
	if run, running := runs.Active(); running {
		return fact{Tone: busy, Text: "In progress: " + run.What}
	}
	if len(runs.List) == 0 {
		return fact{Tone: neutral, Text: "None from here"}
	}
	newest := runs.List[0]
	return fact{Tone: runTone(newest), Text: "Last run " + newest.Outcome, Time: newest.Started.Add(newest.Elapsed)}
}
