package status

import (
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/component/mounts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

// The names of the checks that other packages refer to.
const CheckAddons, CheckKubelets, CheckScheduling, CheckServices = "addons", "kubelets", "scheduling", "services"

// A check turns collected data into findings.
type check struct {
	// evaluate adds the findings, with checker.fail and checker.warn. It does no I/O.
	evaluate func()
	// report, if set, runs on a control plane node, and its result is decoded before any check is
	// evaluated. For data from every host, use the facts, or declare a report or a probe in a component instead.
	report *boundReport
	// The name is stored, and appears in Status.Checks if there is a report. A run may not break a check that has a
	// name. The subject of a check with a report completes "could not check".
	name, subject string
}

// boundReport is a report with the variable for its result.
type boundReport struct {
	request resource.Report
	decode  func(resource.Found) (why string)
}

func into[T any](result *T, r resource.ReportOf[T]) *boundReport {
	return &boundReport{r, func(found resource.Found) string { return found.Get(r, result) }}
}

// checkList returns all checks of status. Findings appear in this order, so causes come before their effects.
func (c *checker) checkList(api kubeapi.API) []check {
	return []check{
		{evaluate: c.addUnreachableFindings},
		{evaluate: func() { c.add(mounts.Findings(c.cluster, c.hosts)...) }, name: "mounts"},
		{evaluate: c.addClusterFindings, name: "cluster"},
		{evaluate: c.addGuardFindings, name: "guards"},
		{evaluate: func() { c.add(assess.EnvironmentFindings(c.cluster, c.environment)...) }, name: "environment"},
		{evaluate: c.addInstalledFindings}, // no name: it does not run for a gate
		{evaluate: c.addEtcdFindings, name: "etcd"},
		{evaluate: c.addAPIFindings, name: "controlPlane"},
		{evaluate: c.addStaleDataFindings, name: "staleData"},
		{evaluate: c.addManifestFindings, name: "manifests"},
		{evaluate: c.addControllerFindings, name: "controllers"},
		{evaluate: c.addProbeFindings, name: CheckServices},
		{evaluate: c.addAuditFindings},
		{evaluate: c.addRecordFindings},
		{evaluate: c.addPrerequisiteFindings},
		{evaluate: func() { c.add(assess.UnfinishedReboot(c.cluster, c.hosts)...) }},
		{evaluate: func() { c.add(assess.NeededReboots(c.cluster, c.hosts)...) }},
		{evaluate: func() { c.add(assess.PendingSettings(c.cluster, c.hosts)...) }},
		{evaluate: func() { c.add(assess.OverlappingNodes(c.cluster.Network, c.apiNodes())...) }, name: "overlap"},
		{evaluate: c.addNodeFindings, name: "nodes"},
		{evaluate: c.addEndpointFindings, name: "endpoint"},
		{evaluate: c.addSchedulableFinding, name: CheckScheduling},
		{evaluate: c.addLeaseFindings, name: "leases", subject: "leader Leases",
			report: into(&c.leases, c.leasesReport(api))},
		{evaluate: c.addAdmissionFindings, name: "admission", subject: "Pod admission",
			report: into(&c.rejected, kubehealth.AdmissionReport{API: api, Workloads: c.ownWorkloads()})},
		{evaluate: c.addPodFindings, name: "pods", subject: "stuck Pods",
			report: into(&c.pods, kubehealth.PodsReport{API: api})},
		{evaluate: c.addWorkloadFindings, name: "workloads", subject: "workloads",
			report: into(&c.blocked, kubehealth.WorkloadsReport{API: api})},
		{evaluate: c.addWebhookFindings, name: "webhooks", subject: "admission webhooks",
			report: into(&c.webhooks, kubehealth.WebhooksReport{API: api})},
		{evaluate: c.addConversionFindings, name: "conversionWebhooks", subject: "conversion webhooks",
			report: into(&c.conversions, kubehealth.ConversionsReport{API: api})},
		{evaluate: c.addAPIServiceFindings, name: "apiServices", subject: "APIServices",
			report: into(&c.apiServices, kubehealth.APIServicesReport{API: api})},
		{evaluate: c.addNamespaceFindings, name: "namespaces", subject: "terminating namespaces",
			report: into(&c.namespaces, kubehealth.NamespacesReport{API: api})},
		{evaluate: c.addAddonFindings, name: CheckAddons},
		{evaluate: c.addOwnPodFindings},
		{evaluate: c.addDNSPolicyFinding},
		{evaluate: c.addForwardingFindings, name: "forwarding"},
		{evaluate: func() { c.addPodNetworkFindings(c.parts.PodNetwork) }},
		{evaluate: c.addUnprobedFindings},
		{evaluate: c.addPolicyFindings},   // no name: an undecided policy must not fail other changes
		{evaluate: c.addRegistryFindings}, // no name, for the same reason
		{evaluate: c.addKubeletFindings, name: CheckKubelets},
		{evaluate: c.addProofFindings},
		{evaluate: c.addBackupFindings},
		{evaluate: c.addBackupCopyFindings},
		{evaluate: c.addUpgradeFindings},
		{evaluate: c.addKeyFindings},
		{evaluate: c.addExposedKeyFindings},     // no name: an undecided mode must not fail other changes
		{evaluate: c.addInheritedProxyFindings}, // no name, for the same reason
		{evaluate: c.addVersionFindings, name: "versions"},
		{evaluate: c.addEndOfLifeFinding},
		{evaluate: c.addCertificateFindings, name: "certificates"},
		{evaluate: c.addNodeStateFindings, name: "nodeState"},
		{evaluate: c.addLoadBalancerFindings},
		{evaluate: c.addBGPFindings, name: "bgp"},
		{evaluate: c.addUnservedAddressFindings}, // no name: users scale their workloads to zero at any time
		{evaluate: c.addApplicationFindings},
		{evaluate: c.addUncheckedFindings}, // keep this last
	}
}
