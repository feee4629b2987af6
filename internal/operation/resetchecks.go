package operation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine/inventory"
)

// clusterToReset returns the ID of the cluster whose hosts may be reset. The control-plane and etcd hosts identify that
// cluster. If they cannot, whyUnclear gives the reason, and the ID comes from the named hosts, or is empty if they do
// not identify the cluster either.
func clusterToReset(c *cluster.Cluster, hosts map[string]facts.Host, names []string) (id, whyUnclear string) {
	const noNewID = ""
	coreID, problems := inventory.Identify(c, hosts, noNewID)
	whyUnclear = "no control-plane or etcd host in the cluster file belongs to a cluster"
	if foreign := inventory.FindForeignCore(c, hosts); len(foreign.Hosts) > 0 {
		whyUnclear = foreign.String() // their cluster does not have the name in the cluster file
	} else if coreID != "" {
		return coreID, ""
	}

	for _, p := range problems {
		if p.Host == "" { // a problem of the whole cluster is the better explanation
			whyUnclear = p.Message
		}
	}

	// Fall back to the cluster to which the named hosts belong.
	namesByCluster := map[string][]string{}
	for _, name := range names {
		if f := hosts[name]; f.Identity.Cluster != "" {
			namesByCluster[f.Identity.Cluster] = append(namesByCluster[f.Identity.Cluster], name)
		}
	}

	if len(namesByCluster) > 1 {
		return "", whyUnclear + ", and the named hosts belong to different clusters"
	}

	// The named hosts belong to at most one cluster. Accept it if it has the name in the cluster file, and is not the
	// cluster of the foreign control-plane and etcd hosts.
	for candidateID, members := range namesByCluster {
		if f := hosts[members[0]]; f.Identity.ClusterName == c.Name && candidateID != coreID {
			id = candidateID
		}
	}
	return id, whyUnclear
}

// checkSafeToReset refuses to reset hosts that the remaining cluster needs. These are hosts with an etcd member, which
// would still count toward the quorum without its data, and the last hosts that have the cluster's keys. Resetting all
// hosts in the file together is allowed, since that deletes the cluster.
func checkSafeToReset(c *cluster.Cluster, hosts map[string]facts.Host, names []string) error {
	formed := slices.ContainsFunc(c.Hosts, func(h v1alpha1.Host) bool { return hosts[h.Name].Kubernetes.Formed })
	if !formed || namesAllHosts(c, names) {
		return nil
	}
	for _, etcd := range []string{facts.MainEtcd, facts.EventsEtcd} {
		if err := checkNoMembers(etcd, c, hosts, names); err != nil {
			return err
		}
	}
	return checkKeysSurvive(c, hosts, names)
}

func namesAllHosts(c *cluster.Cluster, names []string) bool {
	return !slices.ContainsFunc(c.Hosts, func(h v1alpha1.Host) bool { return !slices.Contains(names, h.Name) })
}

// checkKeysSurvive refuses to reset all reachable control planes that have the CA keys while etcd keeps running
// elsewhere. Without the keys, encrypted data in etcd cannot be read and no certificate can be signed.
func checkKeysSurvive(c *cluster.Cluster, hosts map[string]facts.Host, names []string) error {
	var keyHolders []string
	for name, f := range hosts {
		if !f.Kubernetes.CAs[pki.Kubernetes].Key {
			continue
		}
		if slices.Contains(names, name) {
			keyHolders = append(keyHolders, name)
		} else if h := c.Host(name); h != nil && slices.Contains(h.Roles, v1alpha1.ControlPlane) {
			return nil // a remaining control plane has the keys; copies on other hosts are never used
		}
	}

	if len(keyHolders) == 0 {
		return nil
	}
	slices.Sort(keyHolders)
	return fmt.Errorf(
		"%s: nothing was reset: no other reachable host has the cluster's keys, and without them the encrypted "+
			"data in etcd cannot be read. Once there is another control plane, remove the host from the cluster "+
			"file and apply; \"kubewright reset --all\" deletes the whole cluster", strings.Join(keyHolders, ", "))
}

// checkNoMembers refuses to reset hosts that have a member of the named etcd cluster.
func checkNoMembers(etcd string, c *cluster.Cluster, hosts map[string]facts.Host, names []string) error {
	var membersInFile, membersNotInFile, unproven []string
	for _, name := range slices.Sorted(slices.Values(names)) {
		f, answered := hosts[name]
		member, known := isMember(etcd, hosts, name)
		switch {
		case !answered: // an unreachable host is not reset
		case !f.Kubernetes.EtcdOf(etcd).Log: // there is no write-ahead log, so the member has never run
		case known && !member: // a quorum confirms that the member was removed
		case inventory.EtcdBelongsToUser(c, f): // Kubewright does not manage this etcd
		case c.Host(name) != nil:
			membersInFile = append(membersInFile, name)
		case member:
			membersNotInFile = append(membersNotInFile, name)
		default:
			unproven = append(unproven, name)
		}
	}

	const why = "nothing was reset: the host runs a member of %s, which would still count toward the quorum without " +
		"its data. "
	switch {
	case len(membersInFile) > 0:
		return fmt.Errorf("%s: "+why+
			"To remove it gracefully, remove the host from the cluster file and apply; \"kubewright reset --all\" "+
			"deletes the whole cluster", strings.Join(membersInFile, ", "), etcd)
	case len(membersNotInFile) > 0:
		return fmt.Errorf("%s: "+why+
			"The host is no longer in the cluster file: \"kubewright apply\" removes it gracefully and resets it",
			strings.Join(membersNotInFile, ", "), etcd)
	case len(unproven) > 0:
		return fmt.Errorf("%s: nothing was reset: the host has data of %s, and there is no quorum to confirm that "+
			"its member was removed. Restore the quorum first; \"kubewright reset --all\" deletes the whole "+
			"cluster",
			strings.Join(unproven, ", "), etcd)
	}
	return nil
}

// isMember reports whether a host's etcd member is in the member list of another member that has a quorum. The second
// result is false if there is no such other member. A member that does not respond is matched by name, which every
// member has once it has started.
func isMember(etcd string, hosts map[string]facts.Host, name string) (member, known bool) {
	id := hosts[name].Kubernetes.EtcdOf(etcd).ID
	for other, f := range hosts {
		e := f.Kubernetes.EtcdOf(etcd)
		if other == name || !e.Quorum {
			continue
		}
		known = true
		member = member || slices.ContainsFunc(e.Members, func(m facts.EtcdMember) bool {
			return m.ID == id || (id == "" && m.Name == name)
		})
	}
	return member, known
}
