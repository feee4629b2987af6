package status

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/upgrade"
	etcdcomponent "github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// status computes the Status from the collected data. It has no side effects.
func (v *statusData) status() Status {
	s := Status{
		Cluster: v.cluster.Name, Time: v.now.UTC().Truncate(time.Second), Certificates: []CertificateStatus{},
		Requests: []kubeapi.RequestFound{},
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
	s.Addons = v.workloads()
	s.Backups = v.backups()
	s.PodNetwork = v.podNetwork()
	s.Capacity = v.capacity()
	if v.apiHost != "" {
		_ = v.api.Get(kubeapi.RequestsReport{}.ID(), &s.Requests) // the findings report the error
	}
	s.Findings = v.findings(s)
	s.Healthy = !slices.ContainsFunc(s.Findings, func(f plan.Finding) bool { return f.Severity == plan.SeverityError })
	return s
}

// program returns the status of a control plane component, based on its static Pod.
func (v *statusData) program(host, name string) ProgramStatus {
	if why := v.unreachable(host); why != "" {
		return ProgramStatus{State: Unknown, Why: why}
	}
	var pods []container.StaticPodFound
	if why := v.found[host].Get(container.StaticPodsReport{}.ID(), &pods); why != "" {
		return ProgramStatus{State: Unknown, Why: why}
	}
	for _, p := range pods {
		if p.Name != name || p.Copy {
			continue
		}
		s := ProgramStatus{State: Healthy, Version: upgrade.Tag(p.Image)}
		if why := cmp.Or(p.Unhealthy, v.unhealthy[host][systemd.HTTPAnswers{Name: name}.ID().String()]); why != "" {
			s.State, s.Why = Unhealthy, why
		}
		return s
	}
	return ProgramStatus{State: Unhealthy, Why: noManifest}
}

const noManifest = "its manifest is missing from /etc/kubernetes/manifests"

func (v *statusData) controlPlanes() []ControlPlaneStatus {
	list := []ControlPlaneStatus{}
	for _, h := range v.cluster.With(v1alpha1.ControlPlane) {
		s := ControlPlaneStatus{
			Host: h.Name, APIServer: v.program(h.Name, "kube-apiserver"), ControllerManager: v.program(h.Name,
				"kube-controller-manager"), Scheduler: v.program(h.Name, "kube-scheduler"),
		}
		ready := v.hosts[h.Name].Kubernetes.API
		switch {
		case s.APIServer.State == Healthy && !ready:
			s.APIServer.State, s.APIServer.Why = Unhealthy, "running but not ready (/readyz)"
		case s.APIServer.State == Unknown && ready && v.unreachable(h.Name) == "":
			// The API server is ready, even though the container runtime did not report its state.
			s.APIServer.State, s.APIServer.Why = Healthy, ""
		}
		list = append(list, s)
	}
	return list
}

// nodes returns the status of the nodes in the cluster file, and of any other nodes in the API.
func (v *statusData) nodes() []NodeStatus {
	var known []kubeapi.NodeFound
	why := v.noAPI
	if v.apiHost != "" {
		why = v.api.Get(kubeapi.NodesReport{}.ID(), &known)
	}
	list := []NodeStatus{}
	of := map[string]bool{}
	for _, h := range v.cluster.Nodes() {
		of[h.Name] = true
		s := NodeStatus{Name: h.Name, State: Unknown, Why: why, Address: h.Address, Roles: roleNames(h)}
		if i := slices.IndexFunc(known, func(n kubeapi.NodeFound) bool { return n.Name == h.Name }); i >= 0 {
			s.read(known[i])
		} else if why == "" {
			s.State, s.Why = Unhealthy, "the kubelet has not registered the node"
		}
		kubelet := v.unhealthy[h.Name][systemd.UnitActive{Name: systemd.KubeletUnit}.ID().String()]
		if kubelet != "" && s.State != Healthy {
			// the kubelet's failure explains why the node does not report to the API
			s.State, s.Why = Unhealthy, kubelet
		} else if why != "" && v.unreachable(h.Name) != "" {
			s.Why = v.unreachable(h.Name)
		}
		if path := v.probed(h.Name, network.Probes(v.cluster, h)...); path.State == Unhealthy && s.State == Healthy {
			s.State, s.Why = Unhealthy, path.Why
		}
		list = append(list, s)
	}
	for _, n := range known {
		if !of[n.Name] {
			s := NodeStatus{Name: n.Name, Roles: n.Roles}
			s.read(n)
			list = append(list, s)
		}
	}
	return list
}

// read fills in s from a Node object.
func (s *NodeStatus) read(n kubeapi.NodeFound) {
	s.State, s.Why = Healthy, ""
	if !n.Ready {
		s.State, s.Why = Unhealthy, "NotReady, "+n.Why
	} else if len(n.Pressure) > 0 {
		s.State, s.Why = Unhealthy, strings.Join(n.Pressure, ", ")
	} else if n.Uninitialized {
		s.State, s.Why = Unhealthy, uninitialized
	}
	s.Version, s.Runtime, s.Cordoned = n.Kubelet, n.Runtime, n.Cordoned
}

func roleNames(h v1alpha1.Host) []string {
	var names []string
	for _, r := range h.Roles {
		names = append(names, string(r))
	}
	return names
}

// etcd returns the status of an etcd cluster. Each member is reported by its own host.
func (v *statusData) etcd(e cluster.EtcdCluster) EtcdStatus {
	s := EtcdStatus{Members: []MemberStatus{}, Quorum: Unknown, Voters: len(e.Hosts)}
	unhealthy := 0
	for _, h := range e.Hosts {
		m := MemberStatus{Host: h.Name, State: Unknown, Why: v.unreachable(h.Name)}
		var said etcd.Status
		if m.Why == "" {
			m.Why = v.found[h.Name].Get(etcdcomponent.Report(e, h).ID(), &said)
		}
		if m.Why == "" && said.ID == "" {
			m.State, m.Why = Unhealthy, said.Unhealthy
			if p := v.program(h.Name, e.Name); p.State == Unhealthy {
				m.Why = p.Why // the static Pod's problem is more informative than a connection error
			}
		}
		if said.ID != "" {
			m.State, m.Why = Healthy, ""
			m.ID, m.Version, m.Learner, m.Size, m.Quota = said.ID, said.Version, said.Learner, said.Size, said.Quota
			m.Leader = said.Leader == said.ID
			s.Alarms = slices.Compact(slices.Sorted(slices.Values(append(s.Alarms, said.Alarms...))))
			switch {
			case said.Leader == "":
				m.State, m.Why = Unhealthy, "the member has no leader, so it is not part of a quorum"
			case said.Unhealthy != "":
				m.State, m.Why = Unhealthy, said.Unhealthy
			}
			// A member of the quorum has the most reliable etcd member list. A learner returns no list.
			if s.Quorum != Healthy && !said.Learner {
				s.Voters = len(said.Members) - count(said.Members, func(m etcd.Member) bool { return m.Learner })
			}
			if m.State == Healthy && !m.Learner {
				s.Quorum = Healthy
				s.Healthy++
			}
		}
		if m.State == Unhealthy && !m.Learner {
			unhealthy++
		}
		s.Members = append(s.Members, m)
	}
	needed := s.Voters/2 + 1
	if s.Quorum != Healthy && s.Voters-unhealthy < needed { // no quorum even if all unknown members were healthy
		s.Quorum = Unhealthy
	}
	s.MayFail = max(0, s.Healthy-needed)
	return s
}

// externalEtcd returns the status of an external etcd as seen from the control planes. An endpoint is unhealthy if any
// control plane cannot reach it, even if others can.
func (v *statusData) externalEtcd() EtcdStatus {
	endpoints := v.cluster.Etcd.External.Endpoints
	s := EtcdStatus{External: true, Members: []MemberStatus{}, Quorum: Unknown, Voters: len(endpoints)}
	said, unhealthy, queryError := map[string]etcd.Server{}, map[string][]string{}, ""
	for _, h := range v.cluster.With(v1alpha1.ControlPlane) {
		var servers []etcd.Server
		why := v.unreachable(h.Name)
		if why == "" {
			why = v.found[h.Name].Get(etcdcomponent.ExternalReport(v.cluster).ID(), &servers)
		}
		if why != "" {
			queryError = h.Name + ": " + why
		}
		for _, one := range servers {
			if known, is := said[one.URL]; !is || known.ID == "" || known.Unhealthy != "" && one.ID != "" {
				said[one.URL] = one
			}
			if one.Unhealthy != "" {
				unhealthy[one.URL] = append(unhealthy[one.URL], h.Name+": "+one.Unhealthy)
			} else {
				s.Quorum = Healthy
			}
			s.Alarms = slices.Compact(slices.Sorted(slices.Values(append(s.Alarms, one.Alarms...))))
		}
	}
	for _, url := range endpoints {
		one, is := said[url]
		m := MemberStatus{
			Host: url, State: Healthy, ID: one.ID, Version: one.Version, Leader: one.ID != "" && one.ID == one.Leader,
			Size: one.Size, Quota: one.Quota,
		}
		switch {
		case !is:
			m.State, m.Why = Unknown, queryError
		case len(unhealthy[url]) > 0:
			m.State, m.Why = Unhealthy, "queried from "+strings.Join(unhealthy[url], "; from ")
		default:
			s.Healthy++
		}
		s.Members = append(s.Members, m)
	}
	if s.Quorum != Healthy && len(said) == len(endpoints) {
		s.Quorum = Unhealthy
	}
	return s
}

func count[T any](list []T, is func(T) bool) int {
	n := 0
	for _, one := range list {
		if is(one) {
			n++
		}
	}
	return n
}

// Text returns a one-line summary, such as "3 of 3 members are healthy; 1 may fail".
func (e EtcdStatus) Text() string {
	if e.External { // only the user knows how many other members exist and how many may fail
		known := fmt.Sprintf("external; %d of %d endpoints are healthy from all reachable control planes",
			e.Healthy, e.Voters)
		switch e.Quorum {
		case Unhealthy:
			return known + ", and none has a quorum"
		case Unknown:
			return known + "; the others are unknown"
		}
		return known
	}
	unknown := count(e.Members, func(m MemberStatus) bool { return m.State == Unknown })
	known := fmt.Sprintf("%d of %d members are healthy", e.Healthy, e.Voters)
	if unknown > 0 {
		known += fmt.Sprintf(", %d unknown", unknown)
	}
	switch {
	case e.Quorum == Unhealthy:
		return fmt.Sprintf("no quorum: %s; a quorum needs %d", known, e.Voters/2+1)
	case e.Quorum == Unknown:
		return fmt.Sprintf("quorum unknown: %s; a quorum needs %d", known, e.Voters/2+1)
	case e.MayFail == 0:
		return known + "; none of them may fail"
	}
	return fmt.Sprintf("%s; %d may fail", known, e.MayFail)
}

func (v *statusData) endpoint() EndpointStatus {
	s := EndpointStatus{Kind: v.cluster.Endpoint.Kind, Address: v.cluster.EndpointAddress(),
		Balancers: []BalancerStatus{}, Public: v.cluster.PublicAddress()}
	for _, h := range v.cluster.Hosts {
		if v.cluster.Balancer(h) {
			s.Balancers = append(s.Balancers, v.probed(h.Name, loadbalancer.Probes(v.cluster, h)...))
		}
		if v.holdsVIP(h) {
			s.Holders = append(s.Holders, h.Name)
		}
		if loadbalancer.AsksEndpoint(v.cluster, h) {
			s.Paths = append(s.Paths, v.probed(h.Name, loadbalancer.EndpointProbe(v.cluster)))
		}
	}
	return s
}

// holdsVIP reports whether a host holds the virtual IP.
func (v *statusData) holdsVIP(h v1alpha1.Host) bool {
	if v.cluster.Endpoint.Kind != v1alpha1.KeepalivedEndpoint {
		return false
	}
	a, err := netip.ParseAddr(v.cluster.Endpoint.Address)
	return err == nil && slices.Contains(v.hosts[h.Name].Addresses, a.Unmap())
}

// probed combines probe results from a host. The result is healthy if all the given probes passed.
func (v *statusData) probed(host string, probes ...resource.Probe) BalancerStatus {
	b := BalancerStatus{Host: host, State: Healthy}
	if why := v.unreachable(host); why != "" {
		b.State, b.Why = Unknown, why
		return b
	}
	for _, p := range probes {
		if why := v.unhealthy[host][p.ID().String()]; why != "" {
			b.State, b.Why = Unhealthy, why
			return b
		}
	}
	return b
}

// expiryWarningTime is how long before expiry a certificate is reported. Any apply would have renewed it well before
// then (see pki.Problem).
const expiryWarningTime = 30 * 24 * time.Hour

// kubeletDir holds the certificates that kubelets renew themselves, at 70 to 90 % of their lifetime
// (client-go/util/certificate, v0.37).
const kubeletDir = "/var/lib/kubelet/"

// certificates returns the certificates on a host, with their expiry status.
func (v *statusData) certificates(host string) []CertificateStatus {
	var found []credential.CertificateFound
	if v.unreachable(host) != "" || v.found[host].Get(credential.CertificatesReport{}.ID(), &found) != "" {
		return nil
	}
	var list []CertificateStatus
	for _, c := range found {
		s := CertificateStatus{Host: host, State: Healthy, CertificateFound: c}
		lasts := c.Until.Sub(c.From)
		limit := min(expiryWarningTime, lasts/3)
		if strings.HasPrefix(c.Path, kubeletDir) {
			limit = min(expiryWarningTime, lasts/10)
		}
		switch left := c.Until.Sub(v.now); {
		case c.Problem != "" || left <= 0:
			s.State = Unhealthy
		case left < limit:
			s.Near = true
		}
		list = append(list, s)
	}
	return list
}

// versions returns the Kubernetes versions that are known to be running.
func versions(s Status) []VersionStatus {
	list := []VersionStatus{}
	add := func(version, of string) {
		if version == "" {
			return
		}
		i := slices.IndexFunc(list, func(v VersionStatus) bool { return v.Version == version })
		if i < 0 {
			list = append(list, VersionStatus{Version: version})
			i = len(list) - 1
		}
		list[i].Of = append(list[i].Of, of)
	}
	for _, c := range s.ControlPlanes {
		add(c.APIServer.Version, "kube-apiserver on "+c.Host)
		add(c.ControllerManager.Version, "kube-controller-manager on "+c.Host)
		add(c.Scheduler.Version, "kube-scheduler on "+c.Host)
	}
	for _, n := range s.Nodes {
		add(n.Version, "kubelet on "+n.Name)
	}
	slices.SortStableFunc(list, func(a, b VersionStatus) int {
		return cmp.Or(semver.Compare(a.Version, b.Version), strings.Compare(a.Version, b.Version))
	})
	return list
}

func (v *statusData) workloads() []AddonStatus {
	list := []AddonStatus{}
	for _, w := range v.all.Rollouts(v.cluster, kubeapi.API{}) {
		s := AddonStatus{Kind: w.Kind, Namespace: w.Namespace, Name: w.Name, State: Healthy}
		if v.apiHost == "" {
			s.State, s.Why = Unknown, v.noAPI
		} else if why := v.addons[w.ID().String()]; why != "" {
			s.State, s.Why = Unhealthy, strings.TrimPrefix(why, fmt.Sprintf("%s %s/%s: ", w.Kind, w.Namespace, w.Name))
		}
		list = append(list, s)
	}
	return list
}
