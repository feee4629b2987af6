package status

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kubehealth"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
)

// CheckStatus is the result of one check of whether Kubernetes does its work.
type CheckStatus struct {
	// Name is leases, admission, pods, workloads, webhooks, conversionWebhooks, apiServices or namespaces.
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
	limited, cancel := context.WithTimeout(ctx, queryTime)
	defer cancel()
	client, err := s.Fleet().Connected(limited, v.apiHost)
	var found resource.Found
	if err == nil {
		found, err = client.Look(limited, reports)
	}
	if err != nil {
		for _, r := range reports {
			found.Add(r.ID(), nil, err)
		}
	}
	return found
}

func (v *statusData) checkReports(api kubeapi.API) []resource.Report {
	leases := kubehealth.LeasesReport{API: api}
	for _, e := range v.elections() {
		leases.Elections = append(leases.Elections, e.Election)
	}
	return []resource.Report{
		leases, kubehealth.AdmissionReport{API: api, Workloads: v.ownWorkloads()},
		kubehealth.PodsReport{API: api}, kubehealth.WorkloadsReport{API: api}, kubehealth.WebhooksReport{API: api},
		kubehealth.ConversionsReport{API: api}, kubehealth.APIServicesReport{API: api},
		kubehealth.NamespacesReport{API: api},
	}
}

// apiNodes returns the Node objects, or none if they could not be listed.
func (v *statusData) apiNodes() []kubenode.NodeFound {
	var nodes []kubenode.NodeFound
	_ = v.api.Get(kubenode.NodesReport{}.ID(), &nodes) // addNodeFindings reports the error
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

// checker turns the results of the kubehealth reports into findings.
type checker struct {
	*statusData
	findingList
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
}

// runChecks returns the result of each check, and the findings of all checks.
func (v *statusData) runChecks() ([]CheckStatus, []plan.Finding) {
	c := &checker{statusData: v, readyNodes: map[string]bool{}, blamed: map[webhookConfiguration]bool{}}
	nodes := v.apiNodes()
	// Until the user installs the prerequisites, no node can run ordinary Pods.
	if !component.Prerequisites(v.cluster).Missing(nodes).Any() {
		for _, n := range nodes {
			c.readyNodes[n.Name] = n.Ready
		}
	}
	checks := []struct {
		name, subject string
		report        resource.Report
		result        any
		// addFindings returns the reason why a part of the check could not run.
		addFindings func() string
	}{
		{"leases", "leader Leases", kubehealth.LeasesReport{}, &c.leases, c.addLeaseFindings},
		{"admission", "Pod admission", kubehealth.AdmissionReport{}, &c.rejected, c.addAdmissionFindings},
		{"pods", "stuck Pods", kubehealth.PodsReport{}, &c.pods, c.addPodFindings},
		{"workloads", "workloads", kubehealth.WorkloadsReport{}, &c.blocked, c.addWorkloadFindings},
		{"webhooks", "admission webhooks", kubehealth.WebhooksReport{}, &c.webhooks, c.addWebhookFindings},
		{"conversionWebhooks", "conversion webhooks", kubehealth.ConversionsReport{}, &c.conversions,
			c.addConversionFindings},
		{"apiServices", "APIServices", kubehealth.APIServicesReport{}, &c.apiServices, c.addAPIServiceFindings},
		{"namespaces", "terminating namespaces", kubehealth.NamespacesReport{}, &c.namespaces, c.addNamespaceFindings},
	}
	// Decode all results first, because the findings of one check name causes from another.
	results := make([]CheckStatus, len(checks))
	for i, check := range checks {
		results[i] = CheckStatus{Name: check.name, State: Unknown, Why: "no API server is available"}
		if v.apiHost != "" {
			results[i].Why = v.checks.Get(check.report.ID(), check.result)
		}
	}
	if v.apiHost == "" { // addAPIFindings reports this
		return results, nil
	}
	var unchecked reasonGroups
	for i, check := range checks {
		r, before := &results[i], len(c.list)
		if r.Why == "" {
			r.Why = check.addFindings()
		}
		if r.Why != "" {
			unchecked.add(r.Why, check.subject)
		}
		// A webhook that is the cause of another finding has none of its own.
		if len(c.list) > before || check.name == "webhooks" && len(c.blamed) > 0 {
			r.State, r.Why = Unhealthy, ""
		} else if r.Why == "" {
			r.State = Healthy
		}
	}
	for _, g := range unchecked {
		c.warnWithKind(plan.KindNotChecked, "", "could not check "+words.Join(g.names, len(checks))+": "+g.reason,
			"Run the command again; if it still fails, \"kubewright logs "+v.apiHost+
				" kube-apiserver\" shows the API server's log")
	}
	return results, c.list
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
		i, *groups = len(*groups), append(*groups, reasonGroup{reason: reason})
	}
	(*groups)[i].names = append((*groups)[i].names, name)
}

// maxListed is the number of objects of one kind that get a finding of their own, or that one finding names.
const maxListed = 5

// addEach calls add for the first items of a list, and counts the rest in a warning. The plural completes "3 more …".
func addEach[T any](c *checker, kind plan.Kind, plural string, items []T, add func(T)) {
	for i, item := range items {
		if more := len(items) - i; i == maxListed && more > 1 {
			c.warnWithKind(kind, "", fmt.Sprintf("%d more %s", more, plural),
				"Fix the others first, then run the command again")
			return
		}
		add(item)
	}
}

// ageText formats a duration as kubectl does: "45s", "3m20s", "5h".
func ageText(d time.Duration) string { return duration.HumanDuration(d) }
