package etcd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// memberChanges is the difference between etcd's member list and the cluster file. A member whose data is lost or stale
// is replaced, so it is in both unhealthyRemovals and additions.
type memberChanges struct {
	// kept holds the IDs of the members that stay.
	kept map[string]bool
	// unhealthyRemovals lists the replaced members, and the unwanted ones that are learners or unhealthy.
	unhealthyRemovals []memberRemoval
	// moves lists the hosts whose members need a new peer URL.
	moves []v1alpha1.Host
	// learners lists the hosts whose members are added, but not promoted yet.
	learners []v1alpha1.Host
	// additions lists the hosts that need a new member.
	additions []v1alpha1.Host
	// healthyRemovals lists the unwanted voters that are healthy, the leader last.
	healthyRemovals []memberRemoval
}

// memberRemoval is a member to remove, with the name of its host.
type memberRemoval struct {
	host   string
	member facts.EtcdMember
}

// findChanges compares the member list with the cluster file. It also records stale data, the replaced members, and
// findings about members that it leaves alone.
func (m *membership) findChanges() *memberChanges {
	changes := &memberChanges{kept: map[string]bool{}}
	blocked := m.planStale() // the hosts whose stale data must not be touched
	for _, h := range m.Etcd.Hosts {
		m.classifyHost(changes, h, blocked[h.Name])
	}

	for _, member := range m.listed {
		alreadyRemoved := slices.ContainsFunc(changes.unhealthyRemovals,
			func(r memberRemoval) bool { return r.member.ID == member.ID })
		if !changes.kept[member.ID] && !alreadyRemoved {
			m.classifyUnwantedMember(changes, member)
		}
	}

	// Remove the leader last, so that leadership changes only once. It sorts as 1, and all other members as 0.
	leader := m.Hosts[m.changeHost].Kubernetes.EtcdOf(m.Etcd.Name).Leader
	slices.SortStableFunc(changes.healthyRemovals,
		func(a, b memberRemoval) int { return boolean(a.member.ID == leader) - boolean(b.member.ID == leader) })
	return changes
}

// classifyHost adds to changes what a host needs in order to run a voting member. The argument blocked is true if
// planStale has refused to touch the host's data.
func (m *membership) classifyHost(changes *memberChanges, h v1alpha1.Host, blocked bool) {
	member, listed := m.listedMember(h)
	hostFacts, reachable := m.Hosts[h.Name]
	if !reachable || hostFacts.Mounts.Unmounted(m.Etcd.DataDir) {
		if listed {
			changes.kept[member.ID] = true // the state of its data is unknown
		}
		return
	}

	data := hostFacts.Kubernetes.EtcdOf(m.Etcd.Name)
	_, stale := m.stale[h.Name]
	hasUsableData := data.Log && !stale // Log: the data directory has a write-ahead log
	isOtherMember := !listed || (data.ID != "" && data.ID != member.ID)
	// A learner that never started has acknowledged nothing, so it can start with an empty data directory. etcd lists a
	// member without a name until its first start. If the host has stale data, the listed member must also be a learner
	// other than the member that wrote the data.
	neverStarted := member.Name == "" && (!stale || (member.Learner && member.ID != data.DataMember))

	switch {
	case listed && !neverStarted && !hasUsableData:
		// Its data is lost or stale. It no longer has the votes and entries that it acknowledged, so it needs a new
		// member ID.
		changes.unhealthyRemovals = append(changes.unhealthyRemovals, memberRemoval{host: h.Name, member: member})
		changes.additions = append(changes.additions, h)
		m.replaced[h.Name] = member.ID
	case blocked, hasUsableData && isOtherMember:
		// Its data belongs to another member and is left untouched. planStale or Guard has reported why.
		changes.kept[member.ID] = true
	case !listed:
		changes.additions = append(changes.additions, h)
	default: // the listed member stays, but may need a promotion or a new peer URL
		changes.kept[member.ID] = true
		if member.Learner { // addMember also updates its peer URL
			changes.learners = append(changes.learners, h)
		} else if !slices.Contains(member.PeerURLs, m.Etcd.PeerURL(h)) {
			changes.moves = append(changes.moves, h)
		}
	}
}

// classifyUnwantedMember adds to changes the removal of a member that the cluster file does not ask for. A member on an
// unknown host is only reported.
func (m *membership) classifyUnwantedMember(changes *memberChanges, member facts.EtcdMember) {
	host := m.nameOf(member)
	switch {
	case host == "":
		m.Problems = append(m.Problems, plan.Finding{
			Message: fmt.Sprintf("etcd has a member that Kubewright did not add: %s (%s, at %s)",
				orUnnamed(member.Name), member.ID, strings.Join(member.PeerURLs, ", ")),
			Remedy: "If it is not needed, remove it with \"etcdctl member remove " + member.ID + "\""})
	case m.isHealthy(member) && !member.Learner:
		changes.healthyRemovals = append(changes.healthyRemovals, memberRemoval{host: host, member: member})
	default:
		changes.unhealthyRemovals = append(changes.unhealthyRemovals, memberRemoval{host: host, member: member})
	}
}
