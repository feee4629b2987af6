package v1alpha1

import (
	"fmt"
	"slices"
)

// checkEvents validates the etcd cluster for events: its hosts and its data directory.
func (v *validation) checkEvents(c *Cluster) {
	const field = "etcd.events"
	e := c.Etcd.Events
	if !e.Wanted() {
		if v.isSet(field+".hosts") || e.ClientPort != 0 || e.PeerPort != 0 || e.DataDir != "" {
			v.reject(field, field+".hosts, or remove this section", "no hosts are listed for the events cluster")
		}
		return
	}
	named := v.checkEventsHosts(field+".hosts", e.Hosts)
	if v.isSet(field + ".dataDir") {
		v.checkDedicatedDirectory(field+".dataDir", e.DataDir, "/var/lib/etcd-events")
	}

	root := c.RuntimeOf(Host{}).Root
	for _, other := range []struct{ field, dir string }{{"runtime.root", root}, {"etcd.dataDir", c.Etcd.DataDir}} {
		if (within(e.DataDir, other.dir) || within(other.dir, e.DataDir)) && !v.hasProblem(field+".dataDir") {
			v.reject(field+".dataDir", "a separate directory", "%s overlaps with %s (%s)", e.DataDir,
				other.field, other.dir)
		}
	}
	v.eventsColocated = slices.ContainsFunc(EtcdHosts(v.hosts, named),
		func(h Host) bool { return slices.Contains(named, h.Name) })
}

// checkEventsHosts validates the hosts of the events cluster, and returns their names with ranges expanded.
func (v *validation) checkEventsHosts(field string, hosts []string) []string {
	known := map[string]Host{}
	for _, h := range v.hosts {
		known[h.Name] = h
	}

	var named []string
	for i, name := range hosts {
		at := fmt.Sprintf("%s[%d]", field, i)
		if len(named) > maxRange {
			break
		}
		list, err := expand(name)
		if err != nil {
			v.reject(at, "the name of a host, or a range", "%v", err)
		}

		for _, one := range list {
			h, exists := known[one]
			switch {
			case !exists && !v.hostsIncomplete:
				v.reject(at, "the name of a host in this file", "there is no host %q", one)
			case exists && !slices.Contains(h.Roles, ControlPlane) && !slices.Contains(h.Roles, Etcd):
				v.reject(at, "hosts with the role control-plane or etcd", "%s has neither of these roles", one)
			case slices.Contains(named, one):
				v.reject(at, "", "%s is given twice", one)
			}

			named = append(named, one)
			if v.hasProblem(at) {
				break
			}
		}
	}

	if v.hasProblem(field) {
		return named
	}

	switch n := len(named); {
	case n > 7:
		v.reject(field, "1, 3, 5 or 7", "%d hosts are listed, and that many members make etcd slow", n)
	case n%2 == 0:
		v.reject(field, "1, 3, 5 or 7",
			"%d hosts are listed, and an even number of etcd members tolerates no more failures than one member fewer", n)
	}
	return named
}
