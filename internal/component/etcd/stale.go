package etcd

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// StaleMember describes a host whose etcd data the cluster cannot use.
type StaleMember struct {
	Host string
	// Evidence explains why the data is considered stale.
	Evidence string
	// Obstacle is the reason why apply does not replace the member, and Remedy is what to do instead. Both are empty if
	// apply replaces it.
	Obstacle, Remedy string
}

// Replaceable reports whether apply sets the data aside and replaces the member.
func (s StaleMember) Replaceable() bool { return s.Obstacle == "" }

// Finding returns the error that status shows, which also blocks the host in a plan.
func (s StaleMember) Finding() plan.Finding {
	f := plan.Finding{Reason: condition.StaleEtcdData, Host: s.Host, Severity: plan.Error,
		Message: "the etcd data is stale: " + s.Evidence,
		Remedy:  "\"kubewright apply\" sets the data aside and replaces the member"}
	if !s.Replaceable() {
		f.Message = f.Message + "; the member is not replaced, because " + s.Obstacle
		f.Remedy = s.Remedy
	}
	return f
}

// announcement returns the finding that announces the replacement in a plan.
func (s StaleMember) announcement(e cluster.EtcdCluster) plan.Finding {
	return plan.Finding{Reason: condition.StaleEtcdData, Host: s.Host, Severity: plan.Risky,
		Message: fmt.Sprintf(
			"the etcd data is stale: %s; %s/member will be set aside, and the host will join as a new member",
			s.Evidence, e.DataDir)}
}

// StaleFindings returns an error for each host with stale data.
func StaleFindings(c *cluster.Cluster, e cluster.EtcdCluster, hosts map[string]facts.Host) (findings []plan.Finding) {
	for _, s := range staleMembers(MembershipInput{Cluster: c, Etcd: e, Hosts: hosts}) {
		findings = append(findings, s.Finding())
	}
	return withClusterPrefix(e, findings)
}

// staleMembers returns the hosts with stale data, in the order of the cluster file. A member that is only down, slow or
// partitioned is never among them. Neither is a member with a quorum: splitBrain reports those that disagree.
func staleMembers(in MembershipInput) []StaleMember {
	witness, listed := changeHost(in) // a host whose member has quorum, and its member list
	m := membership{MembershipInput: in, listed: listed}
	var stale []StaleMember
	for _, h := range in.Etcd.Hosts {
		data := in.etcdOn(h.Name)
		inOtherDir := data.DataDir != "" && data.DataDir != in.Etcd.DataDir // Guard reports that
		if in.dataUnknown(h.Name) || !data.Log || data.Quorum || inOtherDir {
			continue
		}

		s := StaleMember{Host: h.Name}
		if witness == "" {
			s.Evidence = in.evidenceWithoutQuorum(h)
			s.Obstacle = "no reachable member has quorum"
			s.Remedy = "Restore the quorum of the other members first, then run \"kubewright apply\""
		} else {
			s.Evidence = m.evidence(h, witness)
			s.Obstacle, s.Remedy = m.obstacle(h, witness)
		}
		if s.Evidence != "" { // without evidence, the member is merely down
			stale = append(stale, s)
		}
	}
	return stale
}

func (in MembershipInput) etcdOn(host string) facts.Etcd {
	return in.Hosts[host].Kubernetes.EtcdOf(in.Etcd.Name)
}

// dataUnknown reports whether a host is unreachable or its data directory is not mounted.
func (in MembershipInput) dataUnknown(host string) bool {
	f, answered := in.Hosts[host]
	return !answered || f.Mounts.Unmounted(in.Etcd.DataDir)
}

// memberID returns the ID of the member whose data a host has, or "" if it is unknown.
func memberID(e facts.Etcd) string {
	return cmp.Or(e.DataMember, e.ID)
}

func listsMember(members []facts.EtcdMember, id string) bool {
	return slices.ContainsFunc(members, func(m facts.EtcdMember) bool { return m.ID == id })
}

// differentClusters reports whether two hosts are known to have data of different etcd clusters.
func differentClusters(a, b facts.Etcd) bool {
	return a.DataCluster != "" && b.DataCluster != "" && a.DataCluster != b.DataCluster
}

const rolledBack = "its log lacks entries that it had acknowledged, as after a rollback to a disk or VM snapshot"

// evidence returns the reason why a host's data does not fit the quorum that witness is part of, or "" if it fits.
func (m *membership) evidence(h v1alpha1.Host, witness string) string {
	data := m.etcdOn(h.Name)
	witnessData := m.etcdOn(witness)
	id := memberID(data)
	member, listed := m.listedMember(h)
	switch {
	case differentClusters(data, witnessData):
		return fmt.Sprintf("it belongs to etcd cluster %s, not to %s", data.DataCluster, witnessData.DataCluster)
	case id == "" && !listed:
		return "the cluster lists no member for this host"
	case id == "":
		return "" // without a member ID, nothing shows that the data is stale
	case !listsMember(m.listed, id):
		return "it belongs to member " + id + ", which was removed from the cluster"
	case !listed || member.ID != id:
		return "it belongs to member " + id + ", which the cluster lists for another host"
	case data.RolledBack:
		return rolledBack
	}
	return ""
}

// evidenceWithoutQuorum is like evidence, for a cluster without quorum. Any member list may then be out of date, so the
// result is only reported and never acted on.
func (in MembershipInput) evidenceWithoutQuorum(h v1alpha1.Host) string {
	data := in.etcdOn(h.Name)
	if data.RolledBack {
		return rolledBack
	}
	if data.ID != "" || data.DataMember == "" {
		return "" // the member responds, or the ID in its data is unknown
	}

	for _, other := range in.Etcd.Hosts {
		if known := in.etcdOn(other.Name).Members; len(known) > 0 && !listsMember(known, data.DataMember) {
			return fmt.Sprintf("it belongs to member %s, which %s does not list (unless %[2]s is the one out of date)",
				data.DataMember, other.Name)
		}
	}
	return ""
}

// obstacle returns the reason why a host's stale data must not be set aside, and a remedy. Both are empty if it may be.
// The argument witness names a host whose member has quorum.
func (m *membership) obstacle(h v1alpha1.Host, witness string) (why, remedy string) {
	f := m.Hosts[h.Name]
	data := m.etcdOn(h.Name)
	member, _ := m.listedMember(h)
	byHand := "If the data is not needed, " + discardByHand(m.Etcd, h.Name)

	// A member that bootstrapped alone has a quorum of one. It must not outvote the real cluster while that is down.
	healthy := m.quorumHosts(witness)
	possibleMembers := 0 // hosts that have, or may have, a write-ahead log
	for _, other := range m.Etcd.Hosts {
		if m.dataUnknown(other.Name) || m.etcdOn(other.Name).Log {
			possibleMembers++
		}
	}

	switch {
	case splitBrain(m.MembershipInput) != nil:
		return "there are two etcd clusters", "Resolve that first"
	case len(healthy) < quorum.Majority(possibleMembers):
		return fmt.Sprintf("only %d of %d members are known to be healthy", len(healthy), possibleMembers),
			"Bring the other members back first. " + byHand
	case data.DataMember == "":
		return "its write-ahead log cannot be read", byHand
	case data.DataMember != member.ID && listsMember(m.listed, data.DataMember):
		// The data belongs to a member that the cluster lists for another host.
		return "that member ID is still in use", "Check the hosts' addresses in the cluster file. " + byHand
	case f.Identity.Cluster == "" && !f.Kubernetes.FormedOf(m.Etcd.Name):
		return "the host has not joined this cluster, and another program may use the data", byHand
	}
	return "", ""
}

// discardByHand returns instructions for discarding a host's etcd data manually, after which apply replaces the member.
func discardByHand(e cluster.EtcdCluster, host string) string {
	return fmt.Sprintf("move %s/%s.yaml and then %s/member to another directory on %s, and run \"kubewright apply\"",
		staticpod.Dir, e.Name, e.DataDir, host)
}

// quorumHosts returns the etcd hosts of the cluster file whose members are healthy voters of witness's cluster.
func (m *membership) quorumHosts(witness string) []v1alpha1.Host {
	quorum := m.etcdOn(witness)
	return slices.DeleteFunc(slices.Clone(m.Etcd.Hosts), func(h v1alpha1.Host) bool {
		e := m.etcdOn(h.Name)
		return !e.Quorum || !listsMember(quorum.Members, e.ID) || differentClusters(e, quorum)
	})
}

// splitBrain returns a finding that blocks every change if two hosts each have a quorum, but not of the same cluster.
// Both clusters may have accepted writes, so the user has to choose. IDs alone do not show this: a founding member that
// restarts on an empty directory bootstraps again with its old IDs.
func splitBrain(in MembershipInput) []plan.Finding {
	hosts := in.Etcd.Hosts
	if witness, _ := changeHost(in); witness != "" && !in.Etcd.HasHost(witness) { // etcd is moving to other hosts
		hosts = append(slices.Clip(hosts), *in.Cluster.Host(witness))
	}

	for _, a := range hosts {
		for _, b := range hosts {
			etcdA := in.etcdOn(a.Name)
			etcdB := in.etcdOn(b.Name)
			canCompare := etcdA.Quorum && etcdB.Quorum && len(etcdA.Members) > 0
			sameCluster := listsMember(etcdA.Members, etcdB.ID) && !differentClusters(etcdA, etcdB)
			if !canCompare || sameCluster {
				continue
			}

			return []plan.Finding{{Reason: condition.StaleEtcdData, Severity: plan.Error,
				Message: fmt.Sprintf("split brain: there are two etcd clusters, each with quorum: %s is in one of "+
					"size %d, and %s is in one of size %d", a.Name, len(etcdA.Members), b.Name, len(etcdB.Members)),
				Remedy: "Both may have accepted writes, so decide which to keep. Then " +
					discardByHand(in.Etcd, "each host of the other cluster")}}
		}
	}
	return nil
}

// setAside returns the resource that takes a host's stale data out of use.
func (m *membership) setAside(h v1alpha1.Host) etcdmember.StaleData {
	data := m.etcdOn(h.Name)
	r := etcdmember.StaleData{Pod: m.Etcd.Name, ManifestDir: staticpod.Dir, DataDir: m.Etcd.DataDir,
		MemberID: data.DataMember, ClusterID: data.DataCluster, Client: client(m.Etcd)}
	for _, other := range m.quorumHosts(m.changeHost) {
		r.Servers = append(r.Servers, m.Etcd.ClientURL(other))
	}
	return r
}

// planStale reports stale data, and records the data that is set aside. It returns the hosts that are left alone.
func (m *membership) planStale() (blocked map[string]bool) {
	blocked = map[string]bool{}
	for _, s := range staleMembers(m.MembershipInput) {
		if s.Replaceable() {
			m.stale[s.Host] = m.setAside(*m.Cluster.Host(s.Host))
			m.Problems = append(m.Problems, s.announcement(m.Etcd))
		} else {
			blocked[s.Host] = true
			m.Problems = append(m.Problems, s.Finding())
		}
	}
	return blocked
}

// staleWarnings explains why stale members are not replaced while there is no quorum. The warnings do not block:
// restarting a member may be the way back to a quorum.
func staleWarnings(in MembershipInput) []plan.Finding {
	var warnings []plan.Finding
	for _, s := range staleMembers(in) {
		f := s.Finding()
		f.Severity = plan.Note
		warnings = append(warnings, f)
	}
	return warnings
}

// dataAtStart returns the etcd facts of a host as they will be when its member starts. Stale data has been set aside by
// then.
func (in Input) dataAtStart(host string) facts.Etcd {
	if _, stale := in.Members.stale[host]; stale {
		return facts.Etcd{}
	}
	return in.Hosts[host].Kubernetes.EtcdOf(in.Etcd.Name)
}
