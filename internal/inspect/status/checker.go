package status

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

// CheckStatus is the result of one check of whether Kubernetes does its work.
type CheckStatus struct {
	// Name identifies a row in checkList: "leases".
	Name string `json:"name"`
	// State is unhealthy if the check has a finding, even if that is only a warning.
	State Health `json:"state"`
	// Why is the reason for an unknown state.
	Why string `json:"why,omitempty"`
}

// apiOfHost returns the connection to the API for the control plane that answered the other API queries.
func (v *statusData) apiOfHost() kubeapi.API {
	if v.apiHost == "" {
		return kubeapi.API{}
	}
	return kubeapi.API{Servers: v.cluster.APIServers(v.apiHost)}
}

// queryReports runs reports on the control plane that answered the other API queries.
func (v *statusData) queryReports(ctx context.Context, s *engine.Session, reports []resource.Report) resource.Found {
	if v.apiHost == "" || len(reports) == 0 {
		return resource.Found{}
	}
	found, err := s.Fleet().Look(ctx, v.apiHost, queryTime, reports...)
	if err != nil {
		for _, r := range reports {
			found.Add(r.ID(), nil, err)
		}
	}
	return found
}

// checkReports returns the reports that the checks need from the API.
func (v *statusData) checkReports(api kubeapi.API) (reports []resource.Report) {
	for _, k := range (&checker{statusData: v}).checkList(api) {
		if k.report != nil {
			reports = append(reports, k.report.request)
		}
	}
	return reports
}

// apiNodes returns the Node objects, or none if they could not be listed.
func (v *statusData) apiNodes() []kubenode.NodeFound {
	var nodes []kubenode.NodeFound
	_ = v.api.Get(kubenode.NodesReport{}, &nodes) // addNodeFindings reports the error
	return nodes
}

// ownWorkloads returns the workloads that Kubewright manages.
func (v *statusData) ownWorkloads() []kube.Ref {
	var refs []kube.Ref
	for _, w := range v.all.Rollouts(v.cluster, kubeapi.API{}) {
		refs = append(refs, kube.Ref{APIVersion: "apps/v1", Kind: w.Kind, Namespace: w.Namespace, Name: w.Name})
	}
	return refs
}

// checker turns the collected data into findings.
type checker struct {
	*statusData
	findingList
	// parts holds the state of the cluster's parts, without findings.
	parts Status

	// The results of the reports in checkList.
	leases      []kubehealth.Lease
	rejected    []kubehealth.RejectedPod
	pods        kubehealth.Pods
	blocked     []kubehealth.BlockedWorkload
	webhooks    []kubehealth.Webhook
	conversions []kubehealth.Conversion
	apiServices []kubehealth.APIService
	namespaces  []kubehealth.StuckNamespace

	// readyNodes holds the nodes that are Ready. The state of Pods on other nodes is out of date.
	readyNodes map[string]bool
	// blamed holds the webhook configurations that a finding has already named.
	blamed map[webhookConfiguration]bool
	// incomplete is set by a check with a report, to the reason why a part of it could not run.
	incomplete string
	// unchecked holds the subjects of the checks that could not run.
	unchecked reasonGroups
	// conclusive holds the only findings to show, once a check has found a fault that explains all later ones.
	conclusive []plan.Finding
	// problems implements Status.Problems, and attributed holds the same findings.
	problems   map[string][]plan.Finding
	attributed map[plan.Finding]bool
}

func (v *statusData) newChecker(parts Status) *checker {
	c := &checker{statusData: v, findingList: findingList{[]plan.Finding{}}, parts: parts,
		readyNodes: map[string]bool{}, blamed: map[webhookConfiguration]bool{},
		problems: map[string][]plan.Finding{}, attributed: map[plan.Finding]bool{}}
	nodes := v.apiNodes()
	// Until the user installs the prerequisites, no node can run ordinary Pods.
	if !component.Prerequisites(v.cluster).Missing(nodes).Any() {
		for _, n := range nodes {
			c.readyNodes[n.Name] = n.Ready
		}
	}
	return c
}

// run evaluates all checks. It returns the state of each check that has a report, and the findings of all checks, with
// the errors before the warnings.
func (c *checker) run() (results []CheckStatus, findings []plan.Finding) {
	list := c.checkList(kubeapi.API{}) // the reports have already run, so only their IDs are needed
	// Decode all results first, because the findings of one check name causes from another.
	reportErrors := make([]string, len(list))
	for i, item := range list {
		if item.report != nil {
			reportErrors[i] = item.report.decode(c.checks)
		}
	}

	for i, item := range list {
		if item.report != nil {
			results = append(results, c.runWithReport(item, reportErrors[i]))
		} else if c.conclusive == nil { // otherwise its findings would not be shown
			item.evaluate()
		}
		c.attributeErrors(item.name)
	}

	// A check has found a fault that explains all later findings, such as a cluster that does not exist.
	if c.conclusive != nil {
		return results, c.conclusive
	}
	return results, c.sorted()
}

// attributeErrors records the check that has added the latest errors. Later checks may change their remedies.
func (c *checker) attributeErrors(name string) {
	for _, f := range c.list {
		f.Remedy = ""
		if f.Severity == plan.Error && !c.attributed[f] {
			c.attributed[f] = true
			c.problems[name] = append(c.problems[name], f)
		}
	}
}

// runWithReport evaluates a check that has a report, and returns its state. If reportError is not empty, the report has
// failed: the check is then skipped, and recorded in c.unchecked.
func (c *checker) runWithReport(item check, reportError string) CheckStatus {
	if c.apiHost == "" { // addAPIFindings reports this
		return CheckStatus{Name: item.name, State: Unknown, Why: "no API server is available"}
	}

	findingsBefore := len(c.list)
	c.incomplete = reportError
	if reportError == "" {
		item.evaluate() // adds findings to c.list, and may set c.incomplete
	}
	if c.incomplete != "" {
		c.unchecked.add(c.incomplete, item.subject)
	}

	addedFindings := len(c.list) > findingsBefore
	// The webhook check skips the webhooks that earlier findings name as their cause, but they still make it unhealthy.
	hasBlamedWebhooks := item.name == "webhooks" && len(c.blamed) > 0
	switch {
	case addedFindings, hasBlamedWebhooks:
		return CheckStatus{Name: item.name, State: Unhealthy}
	case c.incomplete != "":
		return CheckStatus{Name: item.name, State: Unknown, Why: c.incomplete}
	}
	return CheckStatus{Name: item.name, State: Healthy}
}

func (c *checker) addUncheckedFindings() {
	for _, g := range c.unchecked {
		c.warn(condition.NotChecked, "", "could not check "+words.Join(g.names, len(g.names))+": "+g.reason,
			"Run the command again; if it still fails, \"kubewright logs "+c.apiHost+
				" kube-apiserver\" shows the API server's log")
	}
}

// reasonGroups collects names by reason, in order of appearance, so that one cause gives one finding.
type reasonGroups []reasonGroup

type reasonGroup struct {
	reason string
	names  []string
}

func (groups *reasonGroups) add(reason, name string) {
	i := slices.IndexFunc(*groups, func(g reasonGroup) bool { return g.reason == reason })
	if i < 0 {
		i = len(*groups)
		*groups = append(*groups, reasonGroup{reason: reason})
	}
	(*groups)[i].names = append((*groups)[i].names, name)
}

// maxListed is the number of objects of one kind that get a finding of their own, or that one finding names.
const maxListed = 5

// addEach calls add for the first items of a list, and counts the rest in a warning. The plural completes "3 more …".
func addEach[T any](c *checker, reason condition.Reason, plural string, items []T, add func(T)) {
	for i, item := range items {
		if more := len(items) - i; i == maxListed && more > 1 {
			c.warn(reason, "", fmt.Sprintf("%d more %s", more, plural),
				"Fix the others first, then run the command again")
			return
		}
		add(item)
	}
}

// ageText formats a duration as kubectl does: "45s", "3m20s", "5h".
func ageText(d time.Duration) string { return duration.HumanDuration(d) }
