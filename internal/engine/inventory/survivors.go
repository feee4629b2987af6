package inventory

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/manual"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Survivors describes the workers and etcd hosts of a cluster that no reachable control plane host can identify. They
// may still serve applications, so they must not be reset, and no new cluster may take their cluster's place.
//
// A worker's word is enough, because it can only block a plan. It never determines the cluster's ID.
type Survivors struct {
	// Hosts is empty if there are no survivors, or if a control plane host identifies the cluster.
	Hosts []string
	// IDs holds the cluster IDs of Hosts. There are several only if several clusters had the same name.
	IDs []string

	cluster *cluster.Cluster
	// unreachable lists control plane and etcd hosts, and the other fields list control plane hosts.
	unreachable []string
	// fresh hosts have neither keys nor etcd data of the survivors' cluster. Those of them that are claimed have the ID
	// of a new cluster, whose creation was interrupted.
	fresh, claimed []string
	// unidentified hosts have keys or etcd data, but no cluster ID.
	unidentified []string
}

// FindSurvivors returns the hosts that belong to a cluster with the name in the cluster file, unless a reachable
// control plane host identifies the cluster.
func FindSurvivors(c *cluster.Cluster, hosts map[string]facts.Host) Survivors {
	s := Survivors{cluster: c}
	coreHasID := false
	for _, h := range c.CoreHosts() {
		f, reachable := hosts[h.Name]
		coreHasID = coreHasID || f.Identity.Cluster != ""
		if !reachable {
			s.unreachable = append(s.unreachable, h.Name)
		}
	}

	for _, h := range c.Hosts {
		f := hosts[h.Name]
		hasName := f.Identity.Cluster != "" && f.Identity.ClusterName == c.Name
		// The ID alone proves nothing while a control plane or etcd host has one: the cluster's creation may have been
		// interrupted. But workers get the ID after those hosts, so it proves a loss if none of them has it.
		provesCluster := f.Kubernetes.Joined || f.Kubernetes.Formed || !coreHasID
		if hasName && provesCluster && !slices.Contains(h.Roles, v1alpha1.ControlPlane) {
			s.Hosts = append(s.Hosts, h.Name)
			s.IDs = lists.AppendNew(s.IDs, f.Identity.Cluster)
		}
	}

	for _, h := range c.With(v1alpha1.ControlPlane) {
		if f, reachable := hosts[h.Name]; reachable && s.addControlPlane(h.Name, f) {
			return Survivors{}
		}
	}

	// Once the ID is known, the usual checks cover control plane hosts that are only unreachable or lack the ID.
	if len(s.Hosts) == 0 || (coreHasID && (len(s.fresh) == 0 || len(s.unidentified) > 0)) {
		return Survivors{}
	}
	return s
}

// addControlPlane classifies a reachable control plane host, and reports whether the host identifies the cluster.
func (s *Survivors) addControlPlane(name string, f facts.Host) (identifies bool) {
	k := f.Kubernetes
	hasRun := k.Formed || k.Manifests["kube-apiserver.yaml"] != ""
	hasData := hasRun || k.CAs[pki.Kubernetes].Key || (k.Etcd.Data && !EtcdBelongsToUser(s.cluster, f))
	switch id := f.Identity.Cluster; {
	case id == "" && hasData:
		s.unidentified = append(s.unidentified, name)
	case hasRun, hasData && slices.Contains(s.IDs, id):
		return true
	case id != "" && !slices.Contains(s.IDs, id):
		s.claimed = append(s.claimed, name)
		s.fresh = append(s.fresh, name)
	default:
		s.fresh = append(s.fresh, name)
	}
	return false
}

// Found reports whether there are survivors.
func (s Survivors) Found() bool { return len(s.Hosts) > 0 }

// NeedRestore reports whether the control plane is known to be lost, and a backup can bring it back.
func (s Survivors) NeedRestore() bool {
	return s.Found() && len(s.unreachable)+len(s.unidentified) == 0 && !s.cluster.Etcd.External.Wanted()
}

// BackupSearch is the result of a search for the newest backup of the survivors' cluster. The zero value means that
// there was no search.
type BackupSearch struct {
	Done bool
	// Incomplete is true if a host or a store could not be searched.
	Incomplete bool
	// Name is empty if no backup was found. Where lists the places that have it.
	Name, Where string
	// Shadowed is true if "restore newest" would select a backup of another cluster with the same name.
	Shadowed bool
}

// maxNamed is the number of hosts that the finding about survivors names in each list.
const maxNamed = 5

// Finding returns the finding that blocks every change except a restore or a reset. There must be survivors.
func (s Survivors) Finding(backup BackupSearch) plan.Finding {
	survive := subject(s.Hosts, "still belongs", "still belong") + " to cluster " + s.cluster.Name
	noData := subject(s.fresh, "has", "have") + " no data of the cluster"
	switch {
	case len(s.unreachable) > 0:
		state := subject(s.unreachable, "is", "are") + " unreachable"
		if len(s.fresh) > 0 {
			state += ", and " + noData
		}
		return plan.Finding{Severity: plan.Error, Reason: condition.StateUnknown,
			Message: fmt.Sprintf("the state of the control plane is unknown: %s; %s", state, survive),
			Remedy: "Bring the unreachable hosts back. If they are permanently lost, put fresh hosts in their place " +
				"in the cluster file, and run the command again. " + manual.SeeDisasters}
	case len(s.unidentified) > 0:
		return plan.Finding{Severity: plan.Error, Reason: condition.StateUnknown,
			Message: fmt.Sprintf("cannot tell which cluster this is: %s keys or etcd data, but no cluster ID; %s",
				subject(s.unidentified, "has", "have"), survive),
			Remedy: fmt.Sprintf("Check the addresses in the cluster file. If these hosts are one cluster, copy %s "+
				"from %s to %s", files.IdentityPath, s.Hosts[0], s.unidentified[0])}
	}
	return plan.Finding{Severity: plan.Error, Reason: condition.ControlPlaneLost,
		Message: fmt.Sprintf("the control plane is lost: %s, but %s", survive, noData),
		Remedy: s.recovery(backup) + ". If the former control plane hosts still exist, put them back in the cluster " +
			"file instead. " + manual.SeeDisasters}
}

// recovery returns the advice that brings a lost control plane back.
func (s Survivors) recovery(backup BackupSearch) string {
	if s.cluster.Etcd.External.Wanted() { // such a cluster has no backups
		return "Restore /etc/kubernetes on a control plane host from your own copy"
	}

	const newest = `Run "kubewright restore newest"`
	const takesFile = `"kubewright restore FILE" takes a downloaded backup`
	advice := newest
	switch {
	case !backup.Done:
	case backup.Shadowed:
		advice = fmt.Sprintf(`Run "kubewright restore %s", which is the newest backup of this cluster (in %s)`,
			backup.Name, backup.Where)
	case backup.Name != "":
		advice += fmt.Sprintf(". The newest backup found is %s (in %s)", backup.Name, backup.Where)
	case backup.Incomplete:
		advice += `. No backup was found, but not all places could be searched: see "kubewright backup list". ` +
			takesFile
	default:
		advice = `No backup was found for "kubewright restore newest", but ` + takesFile
	}

	if len(s.claimed) > 0 {
		return fmt.Sprintf("First reinstall %s, where an interrupted apply began a new cluster. %s",
			words.List(s.claimed, maxNamed), advice)
	}
	return advice
}

// subject returns a list of hosts, followed by the fitting form of a verb.
func subject(hosts []string, singular, plural string) string {
	return words.List(hosts, maxNamed) + " " + words.Plural(len(hosts), singular, plural)
}
