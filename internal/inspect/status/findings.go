package status

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/inventory"
	"github.com/kubewright/kubewright/internal/cluster/upgrade"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/component/mounts"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/preflight"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/staticpod"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// findings returns the errors and then the warnings, each with its remedy. Causes come before their effects. It has no
// side effects.
func (v *statusData) findings(s Status) []plan.Finding {
	f := &findingList{list: []plan.Finding{}}
	v.addUnreachableFindings(f)
	f.problems(mounts.Findings(v.cluster, v.hosts))
	if !v.hasCluster() {
		v.addNoClusterFinding(f)
		return f.sorted()
	}
	if interrupted := preflight.InterruptedRestore(v.cluster, v.hosts); len(interrupted) > 0 {
		f.problems(interrupted) // all other problems are consequences of the restore
		return f.sorted()
	}
	if v.bootstrapped() {
		_, problems := inventory.Identify(v.cluster, v.hosts, "")
		f.problems(problems)
		f.problems(etcd.ExternalGuard(v.cluster, v.hosts))
		for _, e := range v.cluster.EtcdClusters() {
			f.problems(etcd.Guard(v.cluster, e, v.hosts))
		}
	}
	f.problems(controlplane.GuardEncryption(v.cluster, v.hosts))
	if s.Etcd.External {
		v.addExternalEtcdFindings(f, s.Etcd)
	} else {
		v.addEtcdFindings(f, s.Etcd)
	}
	if s.EtcdEvents != nil {
		v.addEventsEtcdFindings(f, *s.EtcdEvents)
	}
	v.addAPIFindings(f, s)
	v.addStaleDataFindings(f)
	v.addManifestFindings(f)
	v.addProbeFindings(f)
	s = v.addPrerequisiteFindings(f, s)
	v.addNodeFindings(f, s)
	v.addEndpointFindings(f, s)
	v.addAddonFindings(f, s)
	v.addPodNetworkFindings(f, s.PodNetwork)
	f.problems(preflight.Unenforced(v.cluster.Network, v.probes.targets))
	v.addBackupFindings(f, s.Backups)
	v.addUpgradeFindings(f)
	v.addKeyFindings(f)
	addVersionFindings(f, s)
	v.addCertificateFindings(f, s)
	return f.sorted()
}

// findingList collects findings.
type findingList struct{ list []plan.Finding }

func (f *findingList) fail(host, message, remedy string) { f.failWithKind("", host, message, remedy) }

// failWithKind adds an error finding with a kind, which diagnosis rules use to recognize it.
func (f *findingList) failWithKind(kind plan.Kind, host, message, remedy string) {
	one := plan.Finding{Severity: plan.SeverityError, Kind: kind, Host: host, Message: message, Remedy: remedy}
	f.list = append(f.list, one)
}

func (f *findingList) warn(host, message, remedy string) {
	f.list = append(f.list, plan.Finding{Severity: plan.SeverityWarning, Host: host, Message: message, Remedy: remedy})
}

// problems adds the findings of a plan that need the user's attention.
func (f *findingList) problems(list []plan.Finding) {
	for _, p := range list {
		if p = p.Judged(); p.Severity != "" {
			f.list = append(f.list, p)
		}
	}
}

// withSeverity returns the findings that have severity s.
func (f *findingList) withSeverity(s plan.Severity) []plan.Finding {
	return slices.DeleteFunc(slices.Clone(f.list), func(f plan.Finding) bool { return f.Severity != s })
}

func (f *findingList) sorted() []plan.Finding {
	return append(f.withSeverity(plan.SeverityError), f.withSeverity(plan.SeverityWarning)...)
}

// applyRepairs is the remedy for differences from the cluster file.
const applyRepairs = "Run \"kubewright apply\" to correct any differences from the cluster file"

// seeLog returns a remedy that suggests running apply and names the command that shows the program's log.
func seeLog(host, program string) string {
	return fmt.Sprintf("%s; \"kubewright logs %s %s\" shows the log", applyRepairs, host, program)
}

// addUnreachableFindings reports the hosts whose state could not be read.
func (v *statusData) addUnreachableFindings(f *findingList) {
	for _, h := range v.cluster.Hosts {
		if why := v.unreachable(h.Name); why != "" {
			f.fail(h.Name, why,
				"Check that the host is running and reachable over SSH. Its services may still be healthy")
		}
	}
}

// hasCluster reports whether any reachable host belongs to a cluster.
func (v *statusData) hasCluster() bool {
	for _, f := range v.hosts {
		if f.Identity.Cluster != "" || len(f.Kubernetes.Manifests) > 0 {
			return true
		}
	}
	return false
}

// bootstrapped reports whether a reachable host records that the cluster was bootstrapped. Only then does status report
// inconsistencies between hosts; before that, plan and apply report what blocks them.
func (v *statusData) bootstrapped() bool {
	for _, f := range v.hosts {
		if f.Kubernetes.Formed {
			return true
		}
	}
	return false
}

func (v *statusData) addNoClusterFinding(f *findingList) {
	if len(v.missing) > 0 || len(v.hosts) == 0 {
		f.fail("", "no reachable host belongs to a cluster, and the state of the unreachable hosts is unknown",
			"Bring the unreachable hosts back, then run the command again")
		return
	}
	f.fail("", "there is no cluster on these hosts yet", "Run \"kubewright apply\" to create it")
}

// noQuorum explains how a lost etcd quorum affects the API server.
const noQuorum = ". Without a quorum the API server rejects writes and may not respond"

// quota names the etcd database size limit in messages.
const quota = "its quota; etcd rejects writes once the quota is reached"

func (v *statusData) addEtcdFindings(f *findingList, e EtcdStatus) {
	switch e.Quorum {
	case Unhealthy:
		f.fail("", "etcd: "+e.Text()+noQuorum,
			"Bring the unhealthy members back: start their hosts, then fix the problems reported for each member. "+
				"Do not delete their data: it is the only copy. If most members are permanently lost, run "+
				"\"kubewright etcd recover --from HOST\"")
	case Unknown:
		remedy := "Bring the unreachable hosts back"
		if slices.ContainsFunc(e.Members, func(m MemberStatus) bool { return m.State == Unhealthy && m.ID != "" }) {
			remedy += ". If they are permanently lost and no API server responds, run \"kubewright etcd recover " +
				"--from HOST\""
		}
		f.fail("", "etcd: "+e.Text(), remedy)
	}
	main := v.cluster.MainEtcd()
	commands := " " + freeSpace(main, e) // shown only once, since the commands cover all etcd members
	for _, m := range e.Members {
		switch {
		case v.unreachable(m.Host) != "": // the unreachable host is already reported
		case m.State == Unknown:
			f.fail(m.Host, "the state of the etcd member is unknown: "+m.Why, applyRepairs)
		case m.State == Unhealthy && m.ID != "" && e.Quorum == Unhealthy: // the member is waiting for a quorum
		case m.State == Unhealthy:
			f.fail(m.Host, "the etcd member is unhealthy: "+m.Why, seeLog(m.Host, main.Name))
		case m.Quota > 0 && m.Size > m.Quota/10*8:
			f.warn(m.Host, fmt.Sprintf("the etcd database has reached %d%% of %s", m.Size*100/m.Quota, quota),
				"Find out what fills the database (events, CRDs, Helm release Secrets), or raise etcd.quota in the "+
					"cluster file."+commands)
			commands = ""
		}
	}
	for _, a := range e.Alarms {
		message, kind := "etcd has raised the alarm "+a, plan.Kind("")
		if a == "NOSPACE" {
			message, kind = "etcd is full and rejects writes (alarm NOSPACE)", plan.KindFull
		}
		f.failWithKind(kind, "", message, alarmRemedy(main, e))
	}
}

// alarmRemedy returns the remedy for the alarms of an etcd cluster that Kubewright manages.
func alarmRemedy(of cluster.EtcdCluster, e EtcdStatus) string {
	if slices.Contains(e.Alarms, "CORRUPT") {
		return etcd.CorruptRemedy
	}
	return "Run \"kubewright apply\" to compact and defragment the database and disarm the alarm; if live data " +
		"fills it, raise etcd.quota first. You can also do this manually. " + freeSpace(of, e)
}

// freeSpace returns the commands that reclaim the space used by old revisions. They use a healthy member if there is
// one.
func freeSpace(of cluster.EtcdCluster, e EtcdStatus) string {
	on := of.Hosts[0]
	for _, m := range e.Members {
		h := slices.IndexFunc(of.Hosts, func(h v1alpha1.Host) bool { return h.Name == m.Host })
		if h >= 0 && m.State == Healthy {
			on = of.Hosts[h]
			break
		}
	}
	return "To compact and defragment the database, run as root on " + on.Name + ":\n" + etcd.FreeSpace(of, on)
}

// addExternalEtcdFindings reports problems of an external etcd, which Kubewright never repairs.
func (v *statusData) addExternalEtcdFindings(f *findingList, e EtcdStatus) {
	commands := etcd.ExternalRemedy(v.cluster.Etcd.External, e.Alarms)
	// shown only once, since the commands cover all etcd members
	nearlyFull := "Find out what fills the database. " + commands
	if len(e.Alarms) > 0 {
		nearlyFull = "Find out what fills the database"
	}
	switch e.Quorum {
	case Unhealthy:
		f.fail("", "etcd: "+e.Text()+noQuorum, "Repair the external etcd, or the network path to it from the "+
			"control planes; etcd.external in the cluster file lists its endpoints")
	case Unknown:
		f.fail("", "etcd: "+e.Text(), "Bring the unreachable control planes back")
	}
	for _, m := range e.Members {
		unhealthy := fmt.Sprintf("external etcd is unhealthy at %s, %s", m.Host, m.Why)
		switch {
		case m.State == Unhealthy && e.Quorum == Healthy:
			f.fail("", unhealthy,
				"Repair this member or the network path to it; meanwhile the API servers use the other endpoints")
		case m.State == Unhealthy:
			f.fail("", unhealthy, "Check the log of this member on the machine that runs it")
		case m.Quota > 0 && m.Size > m.Quota/10*8:
			f.warn("",
				fmt.Sprintf("the database of the external etcd at %s has reached %d%% of %s",
					m.Host, m.Size*100/m.Quota, quota),
				nearlyFull)
			nearlyFull = "Find out what fills the database"
		}
	}
	for _, a := range e.Alarms {
		f.fail("", "external etcd has raised the alarm "+a, commands)
	}
}

// addEventsEtcdFindings reports problems of the separate etcd cluster that stores Events. The API keeps working without
// it.
func (v *statusData) addEventsEtcdFindings(f *findingList, e EtcdStatus) {
	of := v.cluster.EventsEtcd()
	switch e.Quorum {
	case Unhealthy:
		f.fail("", "etcd for events: "+e.Text()+". Without a quorum no events are stored. Everything else keeps "+
			"working, but a restarted API server starts only if a member of this etcd responds",
			"Bring the unhealthy members back: start their hosts, then fix the problems reported for each member. "+
				"If most members are permanently lost, run \"kubewright etcd recover --events --from HOST\", or "+
				"remove etcd.events from the cluster file and apply; only events are lost")
	case Unknown:
		f.fail("", "etcd for events: "+e.Text(), "Bring the unreachable hosts back")
	}
	for _, m := range e.Members {
		if v.unreachable(m.Host) == "" && m.State == Unhealthy && (m.ID == "" || e.Quorum != Unhealthy) {
			f.fail(m.Host, "the member of the etcd for events is unhealthy: "+m.Why, seeLog(m.Host, of.Name))
		}
	}
	for _, a := range e.Alarms {
		f.fail("", "etcd for events has raised the alarm "+a, alarmRemedy(of, e))
	}
}

// quorumFirst is the remedy for an API outage that etcd causes.
const quorumFirst = "Restore the etcd quorum first: no API server becomes ready without it"

func (v *statusData) addAPIFindings(f *findingList, s Status) {
	if v.apiHost == "" {
		through := ""
		for _, b := range s.Endpoint.Balancers {
			if b.State == Healthy {
				through = b.Host
			}
		}
		planes := v.cluster.With(v1alpha1.ControlPlane)
		unreachable := count(planes, func(h v1alpha1.Host) bool { return v.unreachable(h.Name) != "" })
		switch {
		case through != "":
			f.fail("", "an API server responds to "+through+", but nodes cannot be listed because no control plane "+
				"is reachable",
				"Bring the unreachable control planes back")
		case unreachable == len(planes):
			f.fail("", "the state of the API servers is unknown: no control plane is reachable",
				"Bring the control planes back")
		case s.Etcd.Quorum == Unhealthy:
			f.fail("", v.noAPI, quorumFirst)
		default:
			f.fail("", v.noAPI, "Fix the problems reported for the control planes")
		}
	}
	for _, c := range s.ControlPlanes {
		if v.unreachable(c.Host) != "" {
			continue // the unreachable host is already reported
		}
		for _, p := range []struct {
			name string
			ProgramStatus
		}{
			{"kube-apiserver", c.APIServer}, {"kube-controller-manager", c.ControllerManager},
			{"kube-scheduler", c.Scheduler},
		} {
			switch {
			case p.State == Unhealthy && p.Why == noManifest:
				f.fail(c.Host, p.name+": "+p.Why, applyRepairs)
			case p.State == Unhealthy:
				f.fail(c.Host, p.name+": "+p.Why, seeLog(c.Host, p.name))
			case p.State == Unknown:
				unit := facts.RuntimeNamed(v.hosts[c.Host].Kubernetes.Runtime).Unit
				f.fail(c.Host, "the state of "+p.name+" is unknown: "+p.Why,
					"Run \"journalctl -u "+unit+"\" on the host to see the log of the container runtime")
			}
		}
	}
}

// addManifestFindings reports stray files in the static Pod manifest directory.
func (v *statusData) addManifestFindings(f *findingList) {
	for _, h := range v.cluster.CoreHosts() {
		var pods []container.StaticPodFound
		_ = v.found[h.Name].Get(container.StaticPodsReport{}.ID(), &pods) // other findings report the error
		for _, p := range pods {
			file := path.Join(staticpod.Dir, p.File)
			switch {
			case p.Copy:
				message := fmt.Sprintf("%s is a second manifest of %s, besides %s/%s.yaml: the kubelet reads every "+
					"file in that directory, regardless of its extension, and alternates between the two",
					file, p.Name, staticpod.Dir, p.Name)
				if p.Ours {
					f.failWithKind(plan.KindManifest, h.Name, message,
						"Run \"kubewright apply\" to move it out of that directory")
				} else {
					f.warn(h.Name, message, "Move it out of that directory")
				}
			case p.None:
				f.warn(h.Name, file+" is not a valid Pod manifest: the kubelet reads every file in that directory "+
					"and cannot parse this one",
					"Move it out of that directory unless it is needed there")
			}
		}
	}
}

// addProbeFindings reports the first failing probe of each component on each host. Later probes fail as a consequence.
func (v *statusData) addProbeFindings(f *findingList) {
	for _, h := range v.cluster.Hosts {
		failed := maps.Clone(v.unhealthy[h.Name])
		if len(failed) == 0 {
			continue
		}
		_, elsewhere := component.List{loadbalancer.Component(), network.Component(),
			controlplane.Component()}.Health(v.cluster, h)
		for _, p := range elsewhere { // the endpoint, node and control plane findings give more detail
			delete(failed, p.ID().String())
		}
		for _, one := range v.all {
			if one.Probes == nil {
				continue
			}
			remedy := applyRepairs
			for _, p := range one.Probes(v.cluster, h) {
				if unit, ok := p.(systemd.UnitActive); ok {
					remedy = applyRepairs + "; \"journalctl -u " + unit.Name + "\" on the host shows the log"
				}
				why := failed[p.ID().String()]
				if _, later := p.(systemd.Activates); later && why != "" {
					f.warn(h.Name, why,
						"Run \"kubewright apply\" to enable it and do any overdue work; a failed run is retried")
				} else if why != "" {
					f.fail(h.Name, why, remedy)
					break
				}
			}
		}
	}
}

func (v *statusData) addNodeFindings(f *findingList, s Status) {
	called := map[string]string{} // new names of renamed hosts, by old name
	for name, was := range inventory.RenamedHosts(v.cluster, v.hosts, nil) {
		called[was.Name] = name
	}
	for _, n := range s.Nodes {
		_, kubelet := v.unhealthy[n.Name][systemd.UnitActive{Name: systemd.KubeletUnit}.ID().String()]
		switch {
		case n.State == Unhealthy && n.Why == uninitialized:
			f.fail(n.Name, "no Pods are scheduled on the node: "+n.Why,
				"Check the log of your cloud controller manager; most of them look up the machine by its node name")
		case v.apiHost != "" && n.State == Unhealthy && !kubelet:
			f.fail(n.Name, "the node is unhealthy: "+n.Why,
				"Check \"journalctl -u kubelet\" on the host. "+applyRepairs)
		case n.Cordoned:
			f.warn(n.Name, "the node is cordoned: no new Pods are scheduled on it",
				"When maintenance is finished, run \"kubewright node uncordon "+n.Name+"\"")
		}
		if to := called[n.Name]; to != "" {
			f.warn(n.Name, "the cluster file renames this host to "+to,
				"Run \"kubewright apply\" to remove the node and join it again as "+to)
		} else if n.Address == "" {
			f.warn(n.Name, "this node is in the cluster but not in the cluster file",
				"If the machine is permanently gone, run \"kubectl delete node "+n.Name+"\"")
		}
	}
	if v.apiHost != "" {
		if why := v.api.Get(kubeapi.NodesReport{}.ID(), &[]kubeapi.NodeFound{}); why != "" {
			f.fail("", "cannot list nodes: "+why,
				"Run the command again; if it still fails, run \"kubectl get nodes\" on a control plane for details")
		}
	}
}

func (v *statusData) addEndpointFindings(f *findingList, s Status) {
	noQuorum := v.apiHost == "" && s.Etcd.Quorum == Unhealthy
	for _, b := range s.Endpoint.Balancers {
		if b.State != Unhealthy {
			continue
		}
		message := "the API endpoint " + s.Endpoint.Address + " is unreachable through this host's load balancer: "
		if v.cluster.HoldsVIP(*v.cluster.Host(b.Host)) {
			message = "this host cannot hold the virtual IP (VIP) of the API, " + s.Endpoint.Public + ": "
		}
		remedy := applyRepairs + "; \"journalctl -u kubewright-endpoint\" on the host shows which API servers the " +
			"load balancer reaches"
		if noQuorum {
			remedy = quorumFirst
		}
		f.fail(b.Host, message+b.Why, remedy)
	}
	if s.Endpoint.Kind == v1alpha1.KeepalivedEndpoint {
		v.addVIPFindings(f, s.Endpoint)
	}
	for _, p := range s.Endpoint.Paths {
		if p.State != Unhealthy {
			continue
		}
		remedy := "Fix the problems reported for the VRRP hosts; \"journalctl -u " + loadbalancer.AddressUnit +
			"\" on those hosts shows which one holds the VIP"
		if s.Endpoint.Kind == v1alpha1.ExternalEndpoint {
			remedy = "Check that your external load balancer is running and has the control planes as backends; " +
				"\"kubewright endpoint config\" prints a configuration for it"
		}
		if noQuorum {
			remedy = quorumFirst
		}
		f.fail(p.Host, "the API endpoint "+s.Endpoint.Public+" is unreachable from this host: "+
			strings.TrimPrefix(p.Why, s.Endpoint.Public+": "), remedy)
	}
}

// addVIPFindings reports a virtual IP that has no holder or several. Hosts are not queried at the same instant, so the
// VIP may simply have moved in between.
func (v *statusData) addVIPFindings(f *findingList, e EndpointStatus) {
	unreachable := func(h v1alpha1.Host) bool { return v.unreachable(h.Name) != "" }
	switch {
	case len(e.Holders) > 1:
		f.fail("", strings.Join(e.Holders, ", ")+" hold the virtual IP (VIP) of the API, "+
			e.Public+", at the same time",
			"If this persists, the hosts are not receiving each other's VRRP advertisements: allow IP protocol 112 "+
				"between them")
	case len(e.Holders) == 0 && !slices.ContainsFunc(v.cluster.VRRPHosts(), unreachable):
		f.fail("", "no host holds the virtual IP (VIP) of the API, "+e.Public,
			"A host takes the VIP once an API server responds through its load balancer; \"journalctl -u "+
				loadbalancer.AddressUnit+"\" on the VRRP hosts shows what they are waiting for")
	}
}

func (v *statusData) addAddonFindings(f *findingList, s Status) {
	for _, a := range s.Addons {
		if a.State == Unhealthy {
			f.fail("", fmt.Sprintf("%s %s/%s: %s", a.Kind, a.Namespace, a.Name, a.Why),
				fmt.Sprintf("Check \"kubectl -n %s describe %s %s\". %s",
					a.Namespace, strings.ToLower(a.Kind), a.Name, applyRepairs))
		}
	}
	v.addCSRFindings(f, s.Requests)
}

// addUpgradeFindings reports API servers that still emulate the previous minor version during an upgrade.
func (v *statusData) addUpgradeFindings(f *findingList) {
	for _, s := range (upgrade.State{Cluster: v.cluster, Hosts: v.hosts}).Servers() {
		if s.EffectiveMinor < upgrade.Minor(s.Version) {
			f.warn(s.Host,
				fmt.Sprintf("an upgrade is in progress: API server %s emulates 1.%d", s.Version, s.EffectiveMinor),
				"Run \"kubewright plan\" to see what the upgrade is waiting for and whether it can be rolled back")
		}
	}
}

func addVersionFindings(f *findingList, s Status) {
	if len(s.Versions) < 2 {
		return
	}
	var all []string
	for _, v := range s.Versions {
		all = append(all, v.Version)
	}
	f.warn("", "Kubernetes versions differ: "+strings.Join(all, ", "),
		"Run \"kubewright plan\" to see the remaining changes")
	oldest, newest := "", ""
	for _, c := range s.ControlPlanes {
		if version := c.APIServer.Version; semver.IsValid(version) {
			if oldest == "" || semver.Compare(version, oldest) < 0 {
				oldest = version
			}
			if semver.Compare(version, newest) > 0 {
				newest = version
			}
		}
	}
	const newer = "unsupported version skew: the kubelet is at %s and an API server at %s; a kubelet must not be newer"
	const older = "unsupported version skew: the kubelet is at %s and an API server at %s; a kubelet may be at most " +
		"%d minor versions older"
	for _, n := range s.Nodes {
		switch {
		case oldest == "" || !semver.IsValid(n.Version):
		case semver.Compare(semver.MajorMinor(n.Version), semver.MajorMinor(oldest)) > 0:
			f.fail(n.Name, fmt.Sprintf(newer, n.Version, oldest), applyRepairs)
		case upgrade.Minor(newest)-upgrade.Minor(n.Version) > upgrade.MaxKubeletSkew:
			f.fail(n.Name, fmt.Sprintf(older, n.Version, newest, upgrade.MaxKubeletSkew), applyRepairs)
		}
	}
}

// addCertificateFindings adds one finding per host and kind of certificate, not one per certificate.
func (v *statusData) addCertificateFindings(f *findingList, s Status) {
	for _, h := range v.cluster.Hosts {
		why := v.found[h.Name].Get(credential.CertificatesReport{}.ID(), &[]credential.CertificateFound{})
		if why != "" && v.unreachable(h.Name) == "" {
			f.fail(h.Name, "cannot read the certificates: "+why,
				"Check /etc/kubernetes and /var/lib/kubelet/pki on the host")
		}
		for _, kind := range []struct {
			is     func(CertificateStatus) bool
			remedy string
		}{
			{func(c CertificateStatus) bool { return c.CA },
				"Run \"kubewright certificates rotate --ca NAME\" to replace a CA"},
			{func(c CertificateStatus) bool { return !c.CA && strings.HasPrefix(c.Path, kubeletDir) },
				"Kubelets renew their own certificates. \"journalctl -u kubelet\" on the host shows why this one " +
					"does not, and \"kubectl get csr\" shows whether its request is pending"},
			{func(c CertificateStatus) bool { return c.Path == credential.ExternalEtcdClient },
				"Replace the file in etcd.external.certificate with a new certificate, then apply"},
			{func(c CertificateStatus) bool {
				return !c.CA && !strings.HasPrefix(c.Path, kubeletDir) && c.Path != credential.ExternalEtcdClient
			},
				"Run \"kubewright apply\" to renew them"},
		} {
			var over, soon []string
			for _, c := range s.Certificates {
				switch {
				case c.Host != h.Name || !kind.is(c):
				case c.Problem != "":
					over = append(over, c.Path+": "+c.Problem)
				case c.State == Unhealthy:
					over = append(over, path.Base(c.Path)+" expired on "+c.Until.Format(time.DateOnly))
				case c.Near:
					soon = append(soon, path.Base(c.Path)+" on "+c.Until.Format(time.DateOnly))
				}
			}
			if len(over) > 0 {
				message := "certificates are expired or invalid: " + strings.Join(over, ", ")
				f.failWithKind(plan.KindCertificate, h.Name, message, kind.remedy)
			}
			if len(soon) > 0 {
				f.warn(h.Name, "certificates expire soon: "+strings.Join(soon, ", "), kind.remedy)
			}
		}
	}
}
