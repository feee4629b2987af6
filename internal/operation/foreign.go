package operation

import (
	"errors"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/inventory"
)

// ExcludeForeignHosts treats the hosts of other clusters as unreachable, and warns about each, so that one wrong
// address does not block a repair. Such a host does not count as absent, because the intended machine may still run at
// another address.
//
// It does nothing unless a control-plane or etcd host belongs to the cluster that the file names. If none does, the
// cluster name in the file is more likely to be wrong than the addresses of the hosts.
func ExcludeForeignHosts(s *engine.Session) {
	c := s.Cluster()
	hosts, _ := s.FileHosts()
	inThisCluster := func(h v1alpha1.Host) bool { return hosts[h.Name].Identity.ClusterName == c.Name }
	if !slices.ContainsFunc(c.CoreHosts(), inThisCluster) {
		return
	}

	// FindForeign returns the hosts of one cluster at a time.
	for {
		foreign := inventory.FindForeign(c, hosts, slices.Sorted(maps.Keys(hosts)))
		if len(foreign.Hosts) == 0 {
			return
		}
		for _, name := range foreign.Hosts {
			why := name + " is treated as unreachable, because it belongs to cluster " + foreign.Cluster +
				". Correct its address in the cluster file"
			s.Fleet().Exclude(name, errors.New(why))
			s.Fleet().Event(event.Event{Kind: event.Warning, Host: name, Message: why})
			delete(hosts, name)
		}
	}
}
