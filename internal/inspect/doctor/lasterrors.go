package doctor

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/kubeproxy"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/component/policy"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// LastErrors quotes the log of a component that fails for an unknown reason.
type LastErrors struct {
	Host string `json:"host"`
	container.LoggedErrors
}

const (
	// maxQuotedHosts limits the hosts whose logs are quoted. If more hosts fail, they usually have the same errors.
	maxQuotedHosts = 5
	lastErrorsTime = 20 * time.Second
)

// quoteLastErrors adds the last errors of the components that fail for an unknown reason.
func (v *surveyResult) quoteLastErrors(ctx context.Context, s *engine.Session, d *Diagnosis) {
	findings := d.withoutKnownCause()
	reports := v.errorsReports(findings)
	found, lost := s.Fleet().CollectReports(ctx, reports, lastErrorsTime)
	for _, host := range slices.Sorted(maps.Keys(reports)) {
		if why := lost[host]; why != "" {
			d.addUnknown(host, "logs", why)
			continue
		}

		for _, r := range reports[host] {
			var logs []container.LoggedErrors
			if why := found[host].Get(r.(container.ErrorsReport), &logs); why != "" {
				d.addUnknown(host, "log of "+r.ID().Name, why)
			}
			for _, log := range logs {
				log.Errors = withoutQuoted(log.Errors, host, findings)
				if len(log.Errors) > 0 {
					d.LastErrors = append(d.LastErrors, LastErrors{Host: host, LoggedErrors: log})
				}
			}
		}
	}
}

// minCauseWords is the length from which a cause identifies an error. "connection refused" does not.
const minCauseWords = 6

// withoutQuoted drops the logged errors whose innermost cause a finding about the host already quotes. The kubelet and
// the runtime each log one failure several times, in different wrappings.
func withoutQuoted(logged []string, host string, findings []plan.Finding) []string {
	var quoted []string
	for _, f := range findings {
		if f.Host == host {
			quoted = append(quoted, lists.Map(strings.Split(f.Message, ": "), fixedWords)...)
		}
	}
	return lists.Filter(logged, func(text string) bool {
		wrappings := strings.Split(text, ": ")
		cause := fixedWords(wrappings[len(wrappings)-1])
		isQuoted := slices.ContainsFunc(quoted, func(part string) bool { return strings.HasPrefix(part, cause) })
		return !isQuoted || len(strings.Fields(cause)) < minCauseWords
	})
}

// notFixed matches quoted values and words with digits, in which repetitions of an error differ, and punctuation.
var notFixed = regexp.MustCompile(`"[^"]*"|\w*\d\w*|\W`)

func fixedWords(text string) string {
	return strings.Join(strings.Fields(notFixed.ReplaceAllString(text, " ")), " ")
}

// withoutKnownCause returns the errors that no rule explains, and the evidence of the rules that name only an outcome.
func (d *Diagnosis) withoutKnownCause() []plan.Finding {
	list := lists.Filter(d.Unexplained, func(f plan.Finding) bool { return f.Severity == plan.Error })
	for _, c := range d.Causes {
		if c.isOutcome {
			list = append(list, c.Evidence...)
		}
	}
	return list
}

// errorsReports returns, by host, the reports on the logs that may explain the findings.
func (v *surveyResult) errorsReports(findings []plan.Finding) map[string][]resource.Report {
	reports := map[string][]resource.Report{}
	for _, f := range findings {
		for _, name := range v.hostsOf(f) {
			_, answered := v.hosts[name]
			overLimit := reports[name] == nil && len(reports) == maxQuotedHosts
			if !answered || overLimit {
				continue
			}
			for _, log := range v.logsAbout(f, name) {
				reports[name] = lists.AppendNew[resource.Report](reports[name], container.ErrorsReport{Name: log})
			}
		}
	}
	return reports
}

// hostsOf returns the names of the hosts that a finding involves. It may also return names that are not hosts.
func (v *surveyResult) hostsOf(f plan.Finding) []string {
	if f.Host == "" && isStaticPod(f.Subject) { // for example, no scheduler leads
		return cluster.Names(v.cluster.CoreHosts())
	}
	// The peers of a failing workload are the nodes of its Pods, and those of lost traffic are its destinations.
	return append([]string{f.Host}, f.Condition().Peers()...)
}

func isStaticPod(name string) bool {
	return slices.Contains(append(component.ControlPlanePods(), facts.MainEtcd, facts.EventsEtcd), name)
}

// logsAbout returns the names of the units and workloads on a host whose logs may explain a finding.
func (v *surveyResult) logsAbout(f plan.Finding, host string) []string {
	switch {
	case strings.HasSuffix(f.Subject, ".service"):
		return []string{f.Subject}
	case isStaticPod(f.Subject):
		return withLauncher(f, "kube-system/"+f.Subject)
	case workloadNamespace(f) != "":
		_, workload, _ := strings.Cut(f.Subject, " ")
		return withLauncher(f, workload)
	case f.Is(condition.ClusterDNSDown, condition.UpstreamDNSDown):
		return append(v.networkWorkloads(), "kube-system/coredns")
	case isPodTraffic(f), f.Is(condition.ServicesUnreachable, condition.NoPodRoute, condition.PacketsLost,
		condition.PolicyUnenforced):
		return v.networkWorkloads()
	case f.Is(condition.NotReady, condition.NodeSilent, condition.NodeUnregistered, condition.RuntimeDown,
		condition.PodStartFailed, condition.PodStuckCreating, condition.KubeletUnreachable, condition.CSRPending):
		runtime := facts.RuntimeNamed(v.hosts[host].Kubernetes.Runtime)
		return append([]string{systemd.KubeletUnit}, runtime.Units()...)
	}
	return nil
}

// withLauncher returns a workload and, if its container has not started and so has no log, the kubelet.
func withLauncher(f plan.Finding, workload string) []string {
	if f.Is(condition.NotStarted, condition.NoContainers) {
		return []string{workload, systemd.KubeletUnit}
	}
	return []string{workload}
}

// networkWorkloads returns the DaemonSets that carry the traffic of Pods: "kube-system/kube-proxy".
func (v *surveyResult) networkWorkloads() (names []string) {
	components := component.List{kubeproxy.Component(), network.Component(), policy.Component(policy.Decision{})}
	for _, r := range components.Rollouts(v.cluster, kubeapi.API{}) {
		if r.Kind == "DaemonSet" {
			names = append(names, r.Namespace+"/"+r.Name)
		}
	}
	return names
}
