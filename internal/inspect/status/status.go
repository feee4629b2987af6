package status

import (
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Health is the observed state of a part of the cluster.
type Health string

// The values of Health.
const (
	Healthy   Health = "well"
	Unhealthy Health = "wrong"
	// Unknown means that the state could not be queried. The part may be healthy.
	Unknown Health = "unknown"
)

// Result is the state of a part of the cluster.
type Result struct {
	State Health `json:"state"`
	// Reason and Why explain an unhealthy or unknown state, to programs and to users.
	Reason condition.Reason `json:"reason,omitempty"`
	Why    string           `json:"why,omitempty"`
	fault  condition.Condition
}

// resultOf returns the result for a fault, which is healthy for the zero condition.
func resultOf(fault condition.Condition) Result {
	if !fault.Failed() {
		return Result{State: Healthy}
	}
	return Result{Unhealthy, fault.Reason, fault.Message, fault}
}

func unhealthyResult(reason condition.Reason, why string) Result {
	return resultOf(condition.New(reason, "", why))
}

func unknownResult(why string) Result {
	return Result{Unknown, condition.NotChecked, why, condition.New(condition.NotChecked, "", why)}
}

// about returns the result's fault as that of a subject, with an introduction before its message.
func (r Result) about(subject, introduction string) condition.Condition {
	r.fault.Subject = subject
	r.fault.Message = introduction + r.Why
	return r.fault
}

// Status describes the state of a cluster. Its JSON fields are stable; new ones may be added.
type Status struct {
	// Cluster is the name of the cluster.
	Cluster string    `json:"cluster"`
	Time    time.Time `json:"time"`
	// Healthy is true if no errors were found and every check has a result. Warnings do not count.
	Healthy bool `json:"well"`
	// APIHost is the control plane host through which the API was read, or empty if none could read it. It is the
	// source of all parts that a host does not report about itself; see WithSilentHosts.
	APIHost string `json:"-"`
	// Findings lists the errors and then the warnings, each with its remedy.
	Findings []plan.Finding `json:"findings"`
	// Nodes lists the nodes in the order of the cluster file, followed by nodes that are not in the file.
	Nodes []NodeStatus `json:"nodes"`
	// ControlPlanes lists the hosts with the control-plane role.
	ControlPlanes []ControlPlaneStatus `json:"controlPlanes"`
	Etcd          EtcdStatus           `json:"etcd"`
	// EtcdEvents is the status of the separate etcd cluster that stores Events, or nil if none is configured.
	EtcdEvents *EtcdStatus    `json:"etcdEvents,omitempty"`
	Endpoint   EndpointStatus `json:"endpoint"`
	// Certificates lists all certificates on the hosts, sorted by host and path.
	Certificates []CertificateStatus `json:"certificates"`
	// Versions lists the Kubernetes versions in use, lowest first.
	Versions []VersionStatus `json:"versions"`
	// BundleRevisions holds the revisions that the history records. It is omitted if they are unknown.
	BundleRevisions history.BundleRevisions `json:"bundleRevisions,omitzero"`
	Addons          []AddonStatus           `json:"addons"`
	// Backups is the backup status, or nil if backups are disabled.
	Backups *BackupsStatus `json:"backups,omitempty"`
	// PodNetwork holds the results of probing the Pod network.
	PodNetwork PodNetworkStatus `json:"podNetwork"`
	// Requests lists the pending certificate signing requests.
	Requests []kubeapi.RequestFound `json:"requests"`
	// Capacity indicates whether the cluster needs more or fewer workers. It is nil if no API server could be queried.
	Capacity *CapacityStatus `json:"capacity,omitempty"`
	// Leases describes the leaders of the controller manager and the scheduler.
	Leases []LeaseStatus `json:"leases"`
	// Checks lists the checks of whether Kubernetes admits, schedules and starts Pods. Findings has their details.
	Checks []CheckStatus `json:"checks"`
	// Ingress tells where the ingress add-on accepts connections. It is nil if the add-on is off.
	Ingress *IngressStatus `json:"ingress,omitempty"`
	// BGP is nil unless addons.loadBalancer has BGP peers.
	BGP *BGPStatus `json:"bgp,omitempty"`
	// Applications lists the manifests and then the charts of the cluster file.
	Applications []ApplicationStatus `json:"applications,omitempty"`
	// Probe counts the nodes that passed the test with a Pod. It is nil unless that test was requested.
	Probe *proof.Survey `json:"probe,omitempty"`
	// Problems holds the errors among the findings, without their remedies, by the name of their check.
	Problems map[string][]plan.Finding `json:"-"`
}

// Verdict returns Unknown if the only errors are checks without a result.
func (s Status) Verdict() Health {
	isFault := func(f plan.Finding) bool { return f.Severity == plan.Error && !IsUnknown(f) }
	switch {
	case s.Healthy:
		return Healthy
	case slices.ContainsFunc(s.Findings, IsUnknown) && !slices.ContainsFunc(s.Findings, isFault):
		return Unknown
	}
	return Unhealthy
}

// IsUnknown reports whether a finding is about a check of the cluster that has no result. The state of a manifest or a
// chart is no part of the cluster's health, whether it is known or not.
func IsUnknown(f plan.Finding) bool { return f.Reason == condition.NotChecked && f.Application == "" }

// Passes reports whether the cluster has no finding of the given severity or a higher one.
func (s Status) Passes(failOn plan.Severity) bool {
	if failOn == plan.Warning && len(s.Findings) > 0 {
		return false
	}
	return s.Healthy
}

// status computes the Status from the collected data. It has no side effects.
func (v *statusData) status() Status {
	s := Status{
		Cluster: v.cluster.Name, Time: v.now.UTC().Truncate(time.Second), Certificates: []CertificateStatus{},
		Requests: []kubeapi.RequestFound{}, Probe: v.survey, APIHost: v.apiHost,
	}

	s.ControlPlanes = v.controlPlanes()
	s.Nodes = v.nodes()
	if v.cluster.Etcd.External.Wanted() {
		s.Etcd = v.externalEtcd()
	} else {
		s.Etcd = v.etcd(v.cluster.MainEtcd())
	}
	if e := v.cluster.EventsEtcd(); len(e.Hosts) > 0 {
		s.EtcdEvents = new(v.etcd(e))
	}

	s.Endpoint = v.endpoint()
	for _, h := range v.cluster.Hosts {
		s.Certificates = append(s.Certificates, v.certificates(h.Name)...)
	}

	s.Versions = versions(s)
	s.BundleRevisions = v.bundleRevisions
	s.Addons = v.workloads()
	s.Ingress, s.Applications = v.ingress(), v.applications()
	s.BGP = v.bgpStatus()
	s.Backups = v.backups()
	s.PodNetwork = v.podNetwork()
	s.Capacity = v.capacity()
	if v.apiHost != "" {
		_ = v.api.Get(kubeapi.RequestsReport{}, &s.Requests) // the findings report the error
	}

	s.Leases = v.leaseStatuses()
	c := v.newChecker(s)
	s.Checks, s.Findings = c.run()
	s.Problems = c.problems
	s.Healthy = !slices.ContainsFunc(s.Findings, func(f plan.Finding) bool { return f.Severity == plan.Error })
	return s
}
