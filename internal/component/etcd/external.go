package etcd

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// oldestExternal is the oldest supported version of an external etcd (MinExternalEtcdVersion in
// cmd/kubeadm/app/constants of Kubernetes v1.36 and v1.37).
const oldestExternal = "3.5.24"

// External holds what the control plane nodes observed and have recorded about an external etcd.
type External struct {
	Cluster *cluster.Cluster
	// Hosts holds the facts of the reachable hosts by name, including hosts that were removed from the cluster file.
	Hosts map[string]facts.Host
	// Unreachable lists the unreachable control plane nodes, including those that were removed from the cluster file.
	Unreachable []string
	// Found holds the observations of each control plane node in the cluster file, by host name.
	Found map[string]ExternalFound
}

// ExternalFound holds the status of each external etcd endpoint as seen from one control plane node.
type ExternalFound struct {
	// File holds the results obtained with the credentials from the cluster file. It covers the endpoints in the
	// cluster file and those that API servers currently use.
	File []etcd.Server
	// Machine holds the results for the same endpoints, obtained with the credentials installed on the host. It is
	// empty if the host has none.
	Machine []etcd.Server
}

// ExternalQuestions returns the reports that query an external etcd from a control plane node. Both cover the endpoints
// in the cluster file and those that API servers use now. fromFile uses the credentials from the cluster file.
// installed uses those on the host, and is nil unless the host has been part of a running cluster.
func ExternalQuestions(c *cluster.Cluster, hosts map[string]facts.Host,
	host string) (fromFile etcdmember.ExternalReport, installed *etcdmember.ExternalReport) {
	e := external(c)
	for _, url := range serversNow(hosts) {
		if !slices.Contains(e.Endpoints, url) {
			e.Endpoints = append(slices.Clone(e.Endpoints), url)
		}
	}
	if hosts[host].Kubernetes.RecordsExternalEtcd() {
		installed = &etcdmember.ExternalReport{External: e} // e has no Access yet, so the host uses its own files
	}
	e.Access = &etcdmember.ExternalAccess{CA: c.EtcdAccess.CA, Certificate: c.EtcdAccess.Certificate,
		Key: c.EtcdAccess.Key}
	return etcdmember.ExternalReport{External: e}, installed
}

// ExternalReport returns the report that queries the external etcd from a running control plane node.
func ExternalReport(c *cluster.Cluster) etcdmember.ExternalReport {
	return etcdmember.ExternalReport{External: external(c)}
}

func external(c *cluster.Cluster) etcdmember.External {
	return etcdmember.External{Endpoints: c.Etcd.External.Endpoints, Prefix: c.Etcd.External.Prefix}
}

// serversNow returns the etcd endpoints that API servers currently use, ordered by host name.
func serversNow(hosts map[string]facts.Host) []string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		for url := range strings.SplitSeq(hosts[name].Kubernetes.Settings[facts.EtcdServers], ",") {
			if url != "" && !slices.Contains(list, url) {
				list = append(list, url)
			}
		}
	}
	return list
}

// Steps returns the steps that install the external etcd's credentials on each reachable control plane node and, once
// the API is ready, record the etcd cluster ID there. It returns nil if Kubewright runs the etcd members.
func (x External) Steps(component.Context) ([]plan.Step, []plan.Finding) {
	if !x.wanted() {
		return nil, nil
	}

	var steps []plan.Step
	for _, h := range x.Cluster.With(v1alpha1.ControlPlane) {
		if _, answered := x.Hosts[h.Name]; !answered {
			continue
		}

		access := x.Cluster.EtcdAccess
		key := files.NewFile(etcdmember.ExternalDir+"/client.key", string(access.Key))
		key = key.AsSecret(x.Cluster.Has(cluster.ExternalEtcdKey))
		s := plan.Step{
			StepID: plan.StepID{Host: h.Name, Name: Step},
			Order: plan.Order{Needs: []plan.Goal{component.CAs(h.Name)},
				Provides: []plan.Goal{component.Member(x.Cluster.MainEtcd(), h.Name)}},
			Resources: []resource.Resource{
				files.Directory{Path: etcdmember.ExternalDir, Mode: 0o700},
				files.NewFile(etcdmember.ExternalDir+"/ca.crt", string(access.CA)),
				files.NewFile(etcdmember.ExternalDir+"/client.crt", string(access.Certificate)),
				key,
			},
			Health: plan.Health{Ensures: []resource.Probe{etcdmember.ExternalAnswers{External: external(x.Cluster)}}},
		}

		if x.bootstrapped() {
			// a running API server reloads the credentials for each connection, so change one host at a time
			s.Group = cluster.GroupOf(h)
		}
		steps = append(steps, s)

		if clusterID := x.id(); clusterID != "" {
			record := files.NewFile(facts.ExternalFile, externalText+facts.ExternalCluster+clusterID+"\n")
			steps = append(steps, plan.Step{
				StepID:    plan.StepID{Host: h.Name, Name: Formed},
				Resources: []resource.Resource{record},
				Order: plan.Order{Requires: []plan.Prerequisite{plan.After(s.StepID)},
					Needs: []plan.Goal{component.APIReady}},
			})
		}
	}
	return steps, nil
}

const externalText = `Kubewright wrote this when the API had answered that keeps what it stores in an etcd of your own. While it is here, no other etcd is taken for that
one, and no members are made in its place.
`

// wanted reports whether the cluster file configures an external etcd. It is false for the zero value.
func (x External) wanted() bool { return x.Cluster != nil && x.Cluster.Etcd.External.Wanted() }

// bootstrapped reports whether any reachable host has recorded that the cluster was bootstrapped.
func (x External) bootstrapped() bool { return inventory.Bootstrapped(x.Hosts) }

// recordedIDs returns the sorted etcd cluster IDs that hosts have recorded. There is normally exactly one.
func (x External) recordedIDs() []string {
	ids := map[string]bool{}
	for _, f := range x.Hosts {
		if id := f.Kubernetes.External; id != "" {
			ids[id] = true
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

// id returns the etcd cluster ID reported by the endpoints in the cluster file, or else the ID that hosts have
// recorded. It returns "" if the ID is unknown or the sources disagree.
func (x External) id() string {
	id := ""
	for _, s := range x.servers() {
		switch {
		case s.Cluster == "" || !slices.Contains(x.Cluster.Etcd.External.Endpoints, s.URL):
			// The endpoint reported no ID, or is not in the cluster file.
		case id == "":
			id = s.Cluster
		case id != s.Cluster:
			return ""
		}
	}

	if known := x.recordedIDs(); id == "" && len(known) == 1 {
		return known[0]
	}
	return id
}

// servers returns the most informative result for each queried endpoint, sorted by URL. A result with a cluster ID is
// preferred to one without, and a healthy result to an unhealthy one.
func (x External) servers() []etcd.Server {
	best := map[string]etcd.Server{}
	for _, name := range slices.Sorted(maps.Keys(x.Found)) {
		for _, s := range slices.Concat(x.Found[name].File, x.Found[name].Machine) {
			previous, exists := best[s.URL]
			healthier := previous.Unhealthy != "" && s.Cluster != "" && s.Unhealthy == ""
			if !exists || previous.Cluster == "" || healthier {
				best[s.URL] = s
			}
		}
	}
	return slices.SortedFunc(maps.Values(best), func(a, b etcd.Server) int { return strings.Compare(a.URL, b.URL) })
}

// ExternalGuard returns a blocking finding if the cluster file switches an existing cluster between managed and
// external etcd. hosts holds the facts of the reachable hosts, by name.
func ExternalGuard(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		k := hosts[name].Kubernetes
		// During an adoption, a host may not have recorded its external etcd yet.
		formedWithoutExternal := k.Formed && !k.RecordsExternalEtcd() && k.Adoption == ""
		runsMember := k.Etcd.Data && k.Manifests[facts.MainEtcd+".yaml"] != ""
		switch {
		case c.Etcd.External.Wanted() && (formedWithoutExternal || runsMember):
			return []plan.Finding{{Severity: plan.Error,
				Message: fmt.Sprintf(
					"etcd.external cannot be added to an existing cluster: its data is in etcd members that "+
						"Kubewright manages (on %s), and migration is not supported", name),
				Remedy: "Remove etcd.external from the cluster file; using a different etcd requires a new cluster"}}
		case !c.Etcd.External.Wanted() && k.RecordsExternalEtcd():
			return []plan.Finding{{Severity: plan.Error,
				Message: fmt.Sprintf(
					"etcd.external cannot be removed from an existing cluster: its data is in the external etcd "+
						"(recorded on %s), and migration is not supported", name),
				Remedy: "Restore etcd.external in the cluster file"}}
		}
	}
	return nil
}

// Problems returns findings about the external etcd. They ensure that another cluster's data is never overwritten, and
// that an existing cluster is never pointed at a different etcd.
func (x External) Problems() []plan.Finding {
	if !x.wanted() || len(x.Found) == 0 {
		return nil
	}
	p := externalProblems{External: x}
	p.checkConnectivity()
	p.checkClusterID()
	p.checkHealth()
	p.checkContent()
	return p.list
}

// externalProblems collects the findings about an external etcd.
type externalProblems struct {
	External
	list []plan.Finding
}

// Values for the argument blocks of externalProblems.add.
const (
	asBlocker = true
	asWarning = false
)

// add records a finding, unless one with the same message exists. It is a warning if blocks is false.
func (p *externalProblems) add(blocks bool, remedy, format string, values ...any) {
	one := plan.Finding{Severity: plan.ErrorOrRisky(blocks), Message: fmt.Sprintf(format, values...), Remedy: remedy}
	if !slices.ContainsFunc(p.list, func(o plan.Finding) bool { return o.Message == one.Message }) {
		p.list = append(p.list, one)
	}
}

// apiServerConfigured reports whether an API server is already configured with the prefix and an endpoint from the
// cluster file. If so, the data in etcd may belong to this cluster.
func (p *externalProblems) apiServerConfigured() bool {
	e := p.Cluster.Etcd.External
	for _, f := range p.Hosts {
		settings := f.Kubernetes.Settings
		if settings[facts.EtcdPrefix] == e.Prefix &&
			slices.ContainsFunc(strings.Split(settings[facts.EtcdServers], ","),
				func(url string) bool { return slices.Contains(e.Endpoints, url) }) {
			return true
		}
	}
	return false
}

// checkConnectivity checks the connection from each control plane node to each endpoint in the cluster file. API
// servers keep working with the endpoints that respond, but a new endpoint must respond before they are configured with
// it.
func (p *externalProblems) checkConnectivity() {
	inUse := serversNow(p.Hosts)
	identified := map[string]bool{} // by URL: whether the endpoint has reported its cluster ID
	for _, s := range p.servers() {
		identified[s.URL] = s.Cluster != ""
	}

	for _, name := range slices.Sorted(maps.Keys(p.Found)) {
		withFileCredentials := p.Found[name].File
		withInstalledCredentials := p.Found[name].Machine

		healthy := 0
		var failures, newFailures []string // of known endpoints, and of new, unidentified ones
		for _, s := range withFileCredentials {
			switch {
			case !slices.Contains(p.Cluster.Etcd.External.Endpoints, s.URL):
				// The endpoint was queried only because API servers still use it.
			case s.Unhealthy == "":
				healthy++
			case !identified[s.URL] && !slices.Contains(inUse, s.URL):
				newFailures = append(newFailures, s.URL+": "+s.Unhealthy)
			default:
				failures = append(failures, s.URL+": "+s.Unhealthy)
			}
		}

		connectsAsInstalled := slices.ContainsFunc(withInstalledCredentials,
			func(s etcd.Server) bool { return s.Unhealthy == "" })
		switch {
		case healthy == 0 && connectsAsInstalled: // the new credentials would disconnect its API server
			p.add(asBlocker, "Correct etcd.external.ca, certificate and key; nothing was changed",
				"external etcd: %s can connect with its installed credentials, but not with those in the cluster "+
					"file: %s", name,
				strings.Join(append(failures, newFailures...), "; "))
		case healthy == 0: // its API server would not start
			// This is only a warning if the cluster exists, has no new endpoint, and is not being adopted.
			blocks := !p.bootstrapped() || len(newFailures) > 0 || p.Hosts[name].Kubernetes.Adoption != ""
			p.add(blocks,
				"Check that etcd is running and reachable from the control plane nodes, and that the endpoints and "+
					"credentials in etcd.external are correct", "external etcd: no member is reachable from %s: %s",
				name,
				strings.Join(append(failures, newFailures...), "; "))
		case len(newFailures) > 0:
			p.add(asBlocker, "Make the endpoint reachable, or leave it out until it responds: it could belong to a "+
				"different etcd cluster",
				"external etcd: a new endpoint must respond before API servers can use it; from %s: %s", name,
				strings.Join(newFailures, "; "))
		}

		if healthy > 0 && len(failures) > 0 {
			p.add(asWarning, "Restore the unreachable members; until then, API servers use the others",
				"external etcd: some members are unreachable from %s: %s", name, strings.Join(failures, "; "))
		}
	}
}

// checkClusterID checks that all endpoints belong to one etcd cluster, and that it is the one this cluster has been
// using.
func (p *externalProblems) checkClusterID() {
	if clusters := etcd.DistinctClusters(p.servers()); len(clusters) > 0 {
		urlLists := lists.Map(clusters, func(urls []string) string { return strings.Join(urls, ", ") })
		remedy := "List only members of one etcd cluster"
		if p.bootstrapped() {
			remedy = "List only members of the etcd cluster that holds this cluster's data; API servers " +
				"currently use " +
				strings.Join(serversNow(p.Hosts), ", ")
		}
		p.add(asBlocker, remedy, "external etcd: the endpoints belong to different etcd clusters: %s",
			strings.Join(urlLists, " and "))
		return
	}

	recordedIDs := p.recordedIDs()
	for _, s := range p.servers() {
		if s.Cluster == "" || len(recordedIDs) == 0 || slices.Contains(recordedIDs, s.Cluster) {
			continue // there is nothing to compare, or the IDs match
		}

		p.list = append(p.list, plan.Finding{Severity: plan.Error,
			Message: fmt.Sprintf(
				"external etcd: %s belongs to etcd cluster %s, but this cluster's data is in etcd cluster %s", s.URL,
				s.Cluster, strings.Join(recordedIDs, ", ")),
			Remedy: "List the endpoints of the original etcd cluster. An etcd restored from a snapshot has the " +
				"same data under a new cluster ID",
			Reason: condition.EtcdReplaced,
			Loss: "unless this etcd was restored from a snapshot of the same data, the cluster loses all of its " +
				"objects and adopts the data in this etcd"})
		return
	}
}

// checkHealth checks the version and alarms of each member that responded. Its findings block only a new cluster, and
// are warnings for an existing one.
func (p *externalProblems) checkHealth() {
	for _, s := range p.servers() {
		if s.Version != "" && semver.Compare("v"+s.Version, "v"+oldestExternal) < 0 {
			p.add(!p.bootstrapped(), "Upgrade etcd",
				"external etcd: %s runs version %s, but Kubernetes requires %s or newer",
				s.URL,
				s.Version, oldestExternal)
		}
		for _, a := range s.Alarms {
			p.add(!p.bootstrapped(), ExternalRemedy(p.Cluster.Etcd.External, s.Alarms),
				"external etcd: the %s alarm is active", a)
		}
	}
}

// checkContent checks that the prefix holds data if the cluster exists, and is empty if the cluster is new.
func (p *externalProblems) checkContent() {
	e := p.Cluster.Etcd.External
	counted := false
	keyCount := int64(0)
	for _, s := range p.servers() {
		if s.Unhealthy == "" && slices.Contains(e.Endpoints, s.URL) {
			counted = true
			keyCount = max(keyCount, s.Holds) // Holds is the number of keys under the prefix
		}
	}

	switch {
	case !counted: // no healthy endpoint has counted the keys
	case p.bootstrapped() && keyCount == 0:
		p.add(asBlocker, "Check that this is the cluster's original etcd and that its data is intact",
			"external etcd: there are no keys under %s, but the cluster already exists", e.Prefix)
	case p.bootstrapped() || p.apiServerConfigured() || keyCount == 0:
		// The data belongs to this cluster, or a new cluster finds the prefix empty.
	case len(p.Unreachable) > 0:
		p.add(asBlocker, "Bring the unreachable control plane nodes back online and run the command again",
			"external etcd: cannot tell whether the %d objects under %s belong to this cluster: %s unreachable",
			keyCount, e.Prefix, subjectIs(p.Unreachable))
	default:
		p.add(asBlocker,
			"Choose a different etcd.external.prefix or a different etcd. If the data is no longer needed, delete "+
				"it with \"etcdctl del --prefix "+
				e.Prefix+"/\"",
			"external etcd: the %d objects under %s belong to another cluster; two clusters that share a prefix "+
				"would corrupt each other",
			keyCount, e.Prefix)
	}
}
