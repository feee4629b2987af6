package inventory

import (
	"fmt"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

const correctFile = "Correct the name or the hosts in the cluster file"

// Foreign describes hosts that belong to a cluster of another name than the cluster file has, as happens when a file is
// copied and only partly edited. It is empty if there are none.
type Foreign struct {
	Hosts []string
	// Cluster is the name that the hosts have stored, and InFile the name in the cluster file.
	Cluster, InFile string
}

// FindForeign checks the cluster name of the named hosts. If they belong to several other clusters, it returns the
// first. A host that missed the renaming of its cluster is not foreign.
func FindForeign(c *cluster.Cluster, hosts map[string]facts.Host, names []string) Foreign {
	ownIDs := map[string]bool{"": true} // a host without a cluster ID is not foreign
	for _, h := range c.CoreHosts() {
		if identity := hosts[h.Name].Identity; identity.ClusterName == c.Name {
			ownIDs[identity.Cluster] = true
		}
	}

	foreign := Foreign{InFile: c.Name}
	for _, name := range names {
		identity := hosts[name].Identity
		inOtherCluster := !ownIDs[identity.Cluster] && identity.ClusterName != c.Name
		if inOtherCluster && (len(foreign.Hosts) == 0 || foreign.Cluster == identity.ClusterName) {
			foreign.Hosts = append(foreign.Hosts, name)
			foreign.Cluster = identity.ClusterName
		}
	}
	return foreign
}

// FindForeignCore is like FindForeign, for the control-plane and etcd hosts.
func FindForeignCore(c *cluster.Cluster, hosts map[string]facts.Host) Foreign {
	return FindForeign(c, hosts, cluster.Names(c.CoreHosts()))
}

func (f Foreign) String() string {
	return fmt.Sprintf("the cluster file describes cluster %s, but %s %s to cluster %s", f.InFile,
		words.List(f.Hosts, 5), words.Plural(len(f.Hosts), "belongs", "belong"), f.Cluster)
}

// Err returns the error that refuses a command, or nil if no host is foreign.
func (f Foreign) Err() error {
	if len(f.Hosts) == 0 {
		return nil
	}
	return fmt.Errorf("refusing to change another cluster: %s. %s", f, correctFile)
}

// Findings returns the finding that keeps an apply without --allow from renaming the cluster, if any host is foreign.
func (f Foreign) Findings() []plan.Finding {
	if len(f.Hosts) == 0 {
		return nil
	}
	return []plan.Finding{{Severity: plan.Error, Message: f.String(), Remedy: correctFile,
		Reason: condition.ClusterRename,
		Loss: fmt.Sprintf("cluster %s will be renamed to %s, and will lose whatever this file omits", f.Cluster,
			f.InFile)}}
}
