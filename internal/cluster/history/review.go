package history

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/application"
)

// maxNamed limits the revisions and entries that one warning names.
const maxNamed = 5

// Addition lists the entries that one revision added to the cluster file, such as "host m4" and "chart default/db".
type Addition struct {
	Revision int `json:"revision"`
	Run
	Entries []string `json:"entries"`
}

// entries returns the set of hosts, manifests, charts, add-ons and BGP routers that a cluster file declares. The entry
// of a manifest or chart includes its namespace, because changing the namespace deletes the objects in the old one.
func entries(c *v1alpha1.Cluster) map[string]bool {
	declared := map[string]bool{
		"add-on coreDNS":       !c.Addons.CoreDNS.Disabled,
		"add-on nodeLocalDNS":  c.Addons.NodeLocalDNS.Enabled,
		"add-on metricsServer": !c.Addons.MetricsServer.Disabled,
		"add-on localStorage":  c.Addons.LocalStorage.Enabled,
		"add-on loadBalancer":  c.Addons.LoadBalancer.Enabled(),
		"add-on ingress":       c.Addons.Ingress.Enabled,
	}

	maps.DeleteFunc(declared, func(_ string, enabled bool) bool { return !enabled })
	for _, h := range c.Hosts {
		declared["host "+h.Name] = true
	}
	for _, peer := range c.Addons.LoadBalancer.BGPPeers {
		declared[routerEntry(peer.Router())] = true
	}

	for _, entry := range applicationEntries(c) {
		declared[entry] = true
	}
	return declared
}

func routerEntry(router netip.Addr) string { return "BGP router " + router.String() }

// applicationEntries returns the entry of each manifest and chart, by its name.
func applicationEntries(c *v1alpha1.Cluster) map[string]string {
	byName := map[string]string{}
	for _, m := range c.Manifests {
		byName[m.Name] = "manifest " + m.Namespace + "/" + m.Name
	}
	for _, chart := range c.Charts {
		byName[chart.Name] = "chart " + chart.Namespace + "/" + chart.Name
	}
	return byName
}

// withProviders adds the providers of a cluster file. An entry that only loses its provides line stays on record,
// because Pods still depend on it.
func (l Log) withProviders(spec *v1alpha1.Cluster) Log {
	byName := applicationEntries(spec)
	for _, name := range slices.Sorted(maps.Keys(application.Providers(spec))) {
		l.Providers = lists.AppendNew(slices.Clip(l.Providers), byName[name])
	}
	return l
}

// DroppedProviders returns the recorded providers that a cluster file lacks.
func (l Log) DroppedProviders(spec *v1alpha1.Cluster) []string {
	declared := entries(spec)
	return lists.Filter(l.Providers, func(entry string) bool { return !declared[entry] })
}

// DroppedRouters returns those of the routers that an applied cluster file had, and that this one lacks.
func (l Log) DroppedRouters(spec *v1alpha1.Cluster, routers []netip.Addr) []netip.Addr {
	_, dropped := l.splitAdditions(spec)
	return lists.Filter(routers, func(router netip.Addr) bool {
		return slices.ContainsFunc(dropped,
			func(a Addition) bool { return slices.Contains(a.Entries, routerEntry(router)) })
	})
}

// withAdditions attributes the new entries of a cluster file to a revision.
func (l Log) withAdditions(r Revision, spec *v1alpha1.Cluster) Log {
	added := entries(spec)
	for _, a := range l.Additions {
		for _, entry := range a.Entries {
			delete(added, entry)
		}
	}
	if len(added) > 0 {
		l.Additions = append(slices.Clip(l.Additions), Addition{r.Number, r.Run, slices.Sorted(maps.Keys(added))})
	}
	return l
}

// splitAdditions separates the recorded entries that a cluster file declares (kept) from those that it lacks (dropped).
// An addition with entries of both kinds appears in both results, each time with only the matching entries.
func (l Log) splitAdditions(spec *v1alpha1.Cluster) (kept, dropped []Addition) {
	declared := entries(spec)
	for _, a := range l.Additions {
		var keptEntries, droppedEntries []string
		for _, entry := range a.Entries {
			if declared[entry] {
				keptEntries = append(keptEntries, entry)
			} else {
				droppedEntries = append(droppedEntries, entry)
			}
		}

		if len(keptEntries) > 0 {
			a.Entries = keptEntries
			kept = append(kept, a)
		}
		if len(droppedEntries) > 0 {
			a.Entries = droppedEntries
			dropped = append(dropped, a)
		}
	}
	return kept, dropped
}

// Converged returns the log of a cluster that matches a cluster file. Only then are removed entries forgotten, so the
// plan after an interrupted removal still says who added them.
func (l Log) Converged(spec *v1alpha1.Cluster) Log {
	l.Additions, _ = l.splitAdditions(spec)
	if dropped := l.DroppedProviders(spec); len(dropped) > 0 {
		l.Providers = lists.Filter(l.Providers, func(entry string) bool { return !slices.Contains(dropped, entry) })
	}
	return l.withProviders(spec) // in case no host could store the log when they were added
}

// Review returns warnings about the earlier changes that a cluster file undoes. The spec argument is the parsed file.
func (l Log) Review(file []byte, spec *v1alpha1.Cluster) (warnings []string) {
	if equal, undone := l.undoneBy(FileName(file)); len(undone) > 0 {
		warnings = append(warnings, fmt.Sprintf(
			"this cluster file equals revision %d and undoes %s; \"kubewright history --revision %d --against %d\" "+
				"shows the difference", equal, words.Join(undone, maxNamed), equal, l.Latest().Number))
	}
	_, dropped := l.splitAdditions(spec)
	for _, a := range dropped {
		warnings = append(warnings, fmt.Sprintf("this cluster file drops %s, added in %s",
			words.Join(a.Entries, maxNamed), describe(a.Revision, a.Run)))
	}
	return warnings
}

// undoneBy returns the last revision that had the named file, and describes the later revisions that changed the file,
// newest first. It returns none if no revision had the file.
func (l Log) undoneBy(file string) (equal int, undone []string) {
	for i, r := range slices.Backward(l.Revisions) {
		if r.File == file {
			return r.Number, undone
		}
		if i > 0 && r.File != l.Revisions[i-1].File {
			undone = append(undone, describe(r.Number, r.Run))
		}
	}
	return 0, nil
}

func describe(revision int, run Run) string {
	if run.User == "" {
		return fmt.Sprintf("revision %d (imported, %s)", revision, run.When())
	}
	return fmt.Sprintf("revision %d (%s, %s)", revision, run.Author(), run.When())
}
