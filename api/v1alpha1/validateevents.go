package v1alpha1

import (
	"fmt"
	"slices"
)

// checkEvents validates the etcd cluster for events: its hosts and its data directory. It also sets v.eventsColocated,
// for the check of the ports.
func (v *validation) checkEvents(c *Cluster) {
	const field = "etcd.events"
	events := c.Etcd.Events
	if !events.Wanted() {
		if v.isSet(field+".hosts") || events.ClientPort != 0 || events.PeerPort != 0 || events.DataDir != "" {
			v.reject(field, field+".hosts, or remove this section", "no hosts are listed for the events cluster")
		}
		return
	}
	eventsHosts := v.checkEventsHosts(field+".hosts", events.Hosts)
	if v.isSet(field + ".dataDir") {
		v.checkDedicatedDirectory(field+".dataDir", events.DataDir, "/var/lib/etcd-events")
	}

	runtimeRoot := c.topLevelRuntime().Root
	for _, other := range []struct{ field, dir string }{
		{"runtime.root", runtimeRoot}, {"etcd.dataDir", c.Etcd.DataDir},
	} {
		if directoriesOverlap(events.DataDir, other.dir) && !v.hasProblem(field+".dataDir") {
			v.reject(field+".dataDir", "a separate directory", "%s overlaps with %s (%s)", events.DataDir,
				other.field, other.dir)
		}
	}
	v.eventsColocated = slices.ContainsFunc(EtcdHosts(v.hosts, eventsHosts),
		func(h Host) bool { return slices.Contains(eventsHosts, h.Name) })
}

// checkEventsHosts validates the hosts of the events cluster, and returns their names with ranges expanded.
func (v *validation) checkEventsHosts(field string, hosts []string) []string {
	hostsByName := map[string]Host{}
	for _, h := range v.hosts {
		hostsByName[h.Name] = h
	}

	var names []string
	for i, entry := range hosts {
		at := fmt.Sprintf("%s[%d]", field, i)
		if len(names) > maxRange {
			break // far too many already; limit the work
		}
		list, err := expand(entry)
		if err != nil {
			v.reject(at, "the name of a host, or a range", "%v", err)
		}

		for _, hostName := range list {
			h, exists := hostsByName[hostName]
			switch {
			case !exists && !v.hostsIncomplete:
				v.reject(at, "the name of a host in this file", "there is no host %q", hostName)
			case exists && !slices.Contains(h.Roles, ControlPlane) && !slices.Contains(h.Roles, Etcd):
				v.reject(at, "hosts with the role control-plane or etcd", "%s has neither of these roles", hostName)
			case slices.Contains(names, hostName):
				v.reject(at, "", "%s is given twice", hostName)
			}

			names = append(names, hostName)
			if v.hasProblem(at) {
				break // one problem for each range is enough
			}
		}
	}

	if v.hasProblem(field) {
		return names
	}

	switch n := len(names); {
	case n > 7:
		v.reject(field, "1, 3, 5 or 7", "%d hosts are listed, and that many members make etcd slow", n)
	case n%2 == 0:
		v.reject(field, "1, 3, 5 or 7",
			"%d hosts are listed, and an even number of etcd members tolerates no more failures than one member fewer", n)
	}
	return names
}
