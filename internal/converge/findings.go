package converge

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
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/component/mounts"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/systemd"
	"github.com/kubewright/kubewright/internal/staticpod"
)

// findings are errors, then warnings, each with its remedy, and what causes others before them. It is pure.
func (v *seen) findings(s Status) []plan.Finding {
	f := &found{list: []plan.Finding{}}
	v.unreached(f)
	f.problems(mounts.Findings(v.cluster, v.hosts))
	if !v.there() {
		v.unmade(f)
		return f.sorted()
	}
	if interrupted := interruptedRestore(v.cluster, v.hosts); len(interrupted) > 0 {
		f.problems(interrupted) // what else is wrong comes of it
		return f.sorted()
	}
	if v.known() {
		_, problems := identify(v.cluster, v.hosts, "")
		f.problems(problems)
		f.problems(etcd.ExternalGuard(v.cluster, v.hosts))
		for _, e := range v.cluster.EtcdClusters() {
			f.problems(etcd.Guard(v.cluster, e, v.hosts))
		}
	}
	f.problems(controlplane.GuardEncryption(v.cluster, v.hosts))
	if s.Etcd.External {
		v.ofExternalEtcd(f, s.Etcd)
	} else {
		v.ofEtcd(f, s.Etcd)
	}
	if s.EtcdEvents != nil {
		v.ofEvents(f, *s.EtcdEvents)
	}
	v.ofAPI(f, s)
	v.ofStaleData(f)
	v.ofManifests(f)
	v.ofProbes(f)
	s = v.ofPrerequisites(f, s)
	v.ofNodes(f, s)
	v.ofEndpoint(f, s)
	v.ofCluster(f, s)
	v.ofPodNetwork(f, s.PodNetwork)
	f.problems(unenforced(v.cluster.Network, v.tried.targets))
	v.ofBackups(f, s.Backups)
	v.ofUpgrade(f)
	v.ofKeys(f)
	ofVersions(f, s)
	v.ofCertificates(f, s)
	return f.sorted()
}

// found collects findings.
type found struct{ list []plan.Finding }

func (f *found) fail(host, message, remedy string) { f.failOf("", host, message, remedy) }

// failOf is fail of a kind that causes are found by.
func (f *found) failOf(kind plan.Kind, host, message, remedy string) {
	one := plan.Finding{Severity: plan.SeverityError, Kind: kind, Host: host, Message: message, Remedy: remedy}
	f.list = append(f.list, one)
}

func (f *found) warn(host, message, remedy string) {
	f.list = append(f.list, plan.Finding{Severity: plan.SeverityWarning, Host: host, Message: message, Remedy: remedy})
}

// problems takes those of a plan that somebody has to do something about.
func (f *found) problems(list []plan.Finding) {
	for _, p := range list {
		if p = p.Judged(); p.Severity != "" {
			f.list = append(f.list, p)
		}
	}
}

// of are those of a severity.
func (f *found) of(s plan.Severity) []plan.Finding {
	return slices.DeleteFunc(slices.Clone(f.list), func(f plan.Finding) bool { return f.Severity != s })
}

func (f *found) sorted() []plan.Finding {
	return append(f.of(plan.SeverityError), f.of(plan.SeverityWarning)...)
}

// applyRepairs is the remedy of what differs from the cluster file.
const applyRepairs = "\"kubewright apply\" repairs what differs from the cluster file"

// seeLog is where to look when that does not help.
func seeLog(host, program string) string {
	return fmt.Sprintf("%s; \"kubewright logs %s %s\" shows its log", applyRepairs, host, program)
}

// unreached are hosts that do not say how they are.
func (v *seen) unreached(f *found) {
	for _, h := range v.cluster.Hosts {
		if why := v.unreachable(h.Name); why != "" {
			f.fail(h.Name, why, "Check that it runs and can be reached by SSH. What runs on it may still be healthy")
		}
	}
}

// there says whether any reachable host carries a cluster.
func (v *seen) there() bool {
	for _, f := range v.hosts {
		if f.Identity.Cluster != "" || len(f.Kubernetes.Manifests) > 0 {
			return true
		}
	}
	return false
}

// known says whether a reachable host remembers that the cluster was bootstrapped: what is odd about hosts is odd then.
// Before, runs say what blocks them.
func (v *seen) known() bool {
	for _, f := range v.hosts {
		if f.Kubernetes.Formed {
			return true
		}
	}
	return false
}

func (v *seen) unmade(f *found) {
	if len(v.missing) > 0 || len(v.hosts) == 0 {
		f.fail("", "no reachable host carries a cluster; whether unreachable ones do is unknown",
			"Bring the unreachable hosts back, and run it again")
		return
	}
	f.fail("", "there is no cluster on these hosts yet", "\"kubewright apply\" creates it")
}

// noQuorum is what it means for the API that its etcd has none.
const noQuorum = ". Without a quorum the API server rejects writes, and may not respond"

// quota is what databases of etcd must not reach.
const quota = "the quota, at which etcd rejects writes"

func (v *seen) ofEtcd(f *found, e EtcdStatus) {
	switch e.Quorum {
	case Unhealthy:
		f.fail("", "etcd: "+e.Text()+noQuorum,
			"Bring the unhealthy members back: their hosts first, then what is reported for each of them here. "+
				"Do not delete their data: it is the only copy. If most members are lost for good: "+
				"\"kubewright etcd recover --from HOST\"")
	case Unknown:
		remedy := "Bring the unreachable hosts back"
		if slices.ContainsFunc(e.Members, func(m MemberStatus) bool { return m.State == Unhealthy && m.ID != "" }) {
			remedy += ". If they are lost for good, and no API server responds: \"kubewright etcd recover --from HOST\""
		}
		f.fail("", "etcd: "+e.Text(), remedy)
	}
	main := v.cluster.MainEtcd()
	commands := " " + freeSpace(main, e) // once: they are for all members
	for _, m := range e.Members {
		switch {
		case v.unreachable(m.Host) != "": // that was said
		case m.State == Unknown:
			f.fail(m.Host, "the state of its etcd member is unknown: "+m.Why, applyRepairs)
		case m.State == Unhealthy && m.ID != "" && e.Quorum == Unhealthy: // it waits for others
		case m.State == Unhealthy:
			f.fail(m.Host, "its etcd member is unhealthy: "+m.Why, seeLog(m.Host, main.Name))
		case m.Quota > 0 && m.Size > m.Quota/10*8:
			f.warn(m.Host, fmt.Sprintf("its etcd database has reached %d%% of %s", m.Size*100/m.Quota, quota),
				"See what fills it (events, CRDs, Secrets of Helm); etcd.quota in the cluster file sets it."+commands)
			commands = ""
		}
	}
	for _, a := range e.Alarms {
		message, kind := "etcd has raised the alarm "+a, plan.Kind("")
		if a == "NOSPACE" {
			message, kind = "etcd is full and rejects writes (alarm NOSPACE)", plan.KindFull
		}
		f.failOf(kind, "", message, alarmRemedy(main, e))
	}
}

// alarmRemedy is what to do about the alarms of an etcd cluster of Kubewright's.
func alarmRemedy(of cluster.EtcdCluster, e EtcdStatus) string {
	if slices.Contains(e.Alarms, "CORRUPT") {
		return etcd.CorruptRemedy
	}
	return "\"kubewright apply\" compacts and defragments it, and disarms the alarm; raise etcd.quota first if live " +
		"data fill it. Or do it by hand. " + freeSpace(of, e)
}

// freeSpace says how to free what old revisions take, by a healthy member if there is one.
func freeSpace(of cluster.EtcdCluster, e EtcdStatus) string {
	on := of.Hosts[0]
	for _, m := range e.Members {
		h := slices.IndexFunc(of.Hosts, func(h v1alpha1.Host) bool { return h.Name == m.Host })
		if h >= 0 && m.State == Healthy {
			on = of.Hosts[h]
			break
		}
	}
	return "To compact and defragment it, as root on " + on.Name + ":\n" + etcd.FreeSpace(of, on)
}

// ofExternalEtcd is about an external etcd, which Kubewright repairs nothing of.
func (v *seen) ofExternalEtcd(f *found, e EtcdStatus) {
	commands := etcd.ExternalRemedy(v.cluster.Etcd.External, e.Alarms)
	nearlyFull := "See what fills it. " + commands // once: they are for all members
	if len(e.Alarms) > 0 {
		nearlyFull = "See what fills it"
	}
	switch e.Quorum {
	case Unhealthy:
		f.fail("", "etcd: "+e.Text()+noQuorum, "Repair it where it runs, or the path of control planes to it; "+
			"etcd.external in the cluster file says where it is")
	case Unknown:
		f.fail("", "etcd: "+e.Text(), "Bring the unreachable control planes back")
	}
	for _, m := range e.Members {
		unhealthy := fmt.Sprintf("external etcd is unhealthy at %s, %s", m.Host, m.Why)
		switch {
		case m.State == Unhealthy && e.Quorum == Healthy:
			f.fail("", unhealthy,
				"Repair it where it runs, or the path to it; API servers use the other endpoints meanwhile")
		case m.State == Unhealthy:
			f.fail("", unhealthy, "See its log where it runs")
		case m.Quota > 0 && m.Size > m.Quota/10*8:
			f.warn("",
				fmt.Sprintf("the database of external etcd at %s has reached %d%% of %s",
					m.Host, m.Size*100/m.Quota, quota),
				nearlyFull)
			nearlyFull = "See what fills it"
		}
	}
	for _, a := range e.Alarms {
		f.fail("", "external etcd has raised the alarm "+a, commands)
	}
}

// ofEvents is about the etcd for events, without which the API goes on.
func (v *seen) ofEvents(f *found, e EtcdStatus) {
	of := v.cluster.EventsEtcd()
	switch e.Quorum {
	case Unhealthy:
		f.fail("", "etcd for events: "+e.Text()+". Without a quorum no events are stored. All else goes on, "+
			"but API servers that are restarted come up only when a member of it answers",
			"Bring the unhealthy members back: their hosts first, then what is reported for each of them here. "+
				"If most members are lost for good: \"kubewright etcd recover --events --from HOST\", "+
				"or remove etcd.events from the cluster file and apply; only events are lost")
	case Unknown:
		f.fail("", "etcd for events: "+e.Text(), "Bring the unreachable hosts back")
	}
	for _, m := range e.Members {
		if v.unreachable(m.Host) == "" && m.State == Unhealthy && (m.ID == "" || e.Quorum != Unhealthy) {
			f.fail(m.Host, "its member of etcd for events is unhealthy: "+m.Why, seeLog(m.Host, of.Name))
		}
	}
	for _, a := range e.Alarms {
		f.fail("", "etcd for events has raised the alarm "+a, alarmRemedy(of, e))
	}
}

// quorumFirst is the remedy of an API that is down because of its etcd.
const quorumFirst = "Restore the quorum of etcd first: no API server is ready without it"

func (v *seen) ofAPI(f *found, s Status) {
	if v.asked == "" {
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
			f.fail("", "an API server answers "+through+", but no control plane is reachable to list nodes",
				"Bring the unreachable control planes back")
		case unreachable == len(planes):
			f.fail("", "whether an API server is ready is unknown: no control plane is reachable",
				"Bring the control planes back")
		case s.Etcd.Quorum == Unhealthy:
			f.fail("", v.noAPI, quorumFirst)
		default:
			f.fail("", v.noAPI, "Fix what is reported for control planes here")
		}
	}
	for _, c := range s.ControlPlanes {
		if v.unreachable(c.Host) != "" {
			continue // that was said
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
					"\"journalctl -u "+unit+"\" on the host shows the log of its container runtime")
			}
		}
	}
}

// ofManifests are files among the manifests of static Pods that do not belong there.
func (v *seen) ofManifests(f *found) {
	for _, h := range v.cluster.CoreHosts() {
		var pods []container.StaticPodFound
		_ = v.found[h.Name].Get(container.StaticPodsReport{}.ID(), &pods) // why it is unknown, others say
		for _, p := range pods {
			file := path.Join(staticpod.Dir, p.File)
			switch {
			case p.Copy:
				message := fmt.Sprintf("%s is a second manifest of %s beside %s/%s.yaml: "+
					"the kubelet reads every file there, whatever its ending, and runs now the one, now the other",
					file, p.Name, staticpod.Dir, p.Name)
				if p.Ours {
					f.failOf(plan.KindManifest, h.Name, message,
						"\"kubewright apply\" sets it aside outside that directory")
				} else {
					f.warn(h.Name, message, "Move it out of that directory")
				}
			case p.None:
				f.warn(h.Name, file+" holds no Pod: the kubelet reads every file there, and cannot read this one",
					"Move it out of that directory if nobody needs it there")
			}
		}
	}
}

// ofProbes is the first probe that fails of each component on each host: the later ones follow from it.
func (v *seen) ofProbes(f *found) {
	for _, h := range v.cluster.Hosts {
		failed := maps.Clone(v.unhealthy[h.Name])
		if len(failed) == 0 {
			continue
		}
		_, elsewhere := component.List{loadbalancer.Component(), network.Component(),
			controlplane.Component()}.Health(v.cluster, h)
		for _, p := range elsewhere { // the findings of the endpoint, of nodes and of control planes say more
			delete(failed, p.ID().String())
		}
		for _, one := range v.all {
			if one.Probes == nil {
				continue
			}
			remedy := applyRepairs
			for _, p := range one.Probes(v.cluster, h) {
				if unit, ok := p.(systemd.UnitActive); ok {
					remedy = applyRepairs + "; \"journalctl -u " + unit.Name + "\" on the host shows its log"
				}
				why := failed[p.ID().String()]
				if _, later := p.(systemd.Activates); later && why != "" {
					f.warn(h.Name, why, "\"kubewright apply\" turns it on and does what is due; a failed run is retried")
				} else if why != "" {
					f.fail(h.Name, why, remedy)
					break
				}
			}
		}
	}
}

func (v *seen) ofNodes(f *found, s Status) {
	called := map[string]string{} // what the cluster file calls machines that it had under other names
	for name, was := range renamed(v.cluster, v.hosts, nil) {
		called[was.Name] = name
	}
	for _, n := range s.Nodes {
		_, kubelet := v.unhealthy[n.Name][systemd.UnitActive{Name: kubeletUnit}.ID().String()]
		switch {
		case n.State == Unhealthy && n.Why == uninitialized:
			f.fail(n.Name, "its node takes no Pods: "+n.Why,
				"The log of your cloud controller manager shows why; most find a machine by the name of its node")
		case v.asked != "" && n.State == Unhealthy && !kubelet:
			f.fail(n.Name, "its node is unhealthy: "+n.Why,
				"\"journalctl -u kubelet\" on the host shows more; "+applyRepairs)
		case n.Cordoned:
			f.warn(n.Name, "its node is cordoned: no Pods are scheduled on it",
				"If its maintenance is over: \"kubewright node uncordon "+n.Name+"\"")
		}
		if to := called[n.Name]; to != "" {
			f.warn(n.Name, "the cluster file calls it "+to,
				"\"kubewright apply\" removes it from the cluster under this name, and joins it again as "+to)
		} else if n.Address == "" {
			f.warn(n.Name, "the cluster has this node, and the cluster file has no host of that name",
				"If it is gone for good: \"kubectl delete node "+n.Name+"\"")
		}
	}
	if v.asked != "" {
		if why := v.api.Get(kubeapi.NodesReport{}.ID(), &[]kubeapi.NodeFound{}); why != "" {
			f.fail("", "nodes cannot be listed: "+why,
				"Run it again; if that does not help, \"kubectl get nodes\" on a control plane shows more")
		}
	}
}

func (v *seen) ofEndpoint(f *found, s Status) {
	noQuorum := v.asked == "" && s.Etcd.Quorum == Unhealthy
	for _, b := range s.Endpoint.Balancers {
		if b.State != Unhealthy {
			continue
		}
		message := "the API endpoint " + s.Endpoint.Address + " is unreachable through its load balancer: "
		if v.cluster.HoldsVIP(*v.cluster.Host(b.Host)) {
			message = "it cannot hold the virtual IP (VIP) of the API, " + s.Endpoint.Public + ": "
		}
		remedy := applyRepairs + "; \"journalctl -u kubewright-endpoint\" on the host shows which API servers it finds"
		if noQuorum {
			remedy = quorumFirst
		}
		f.fail(b.Host, message+b.Why, remedy)
	}
	if s.Endpoint.Kind == v1alpha1.KeepalivedEndpoint {
		v.ofVIP(f, s.Endpoint)
	}
	for _, p := range s.Endpoint.Paths {
		if p.State != Unhealthy {
			continue
		}
		remedy := "Fix what is reported for the VRRP hosts here; \"journalctl -u " + loadbalancer.AddressUnit +
			"\" on them shows which one holds the VIP"
		if s.Endpoint.Kind == v1alpha1.ExternalEndpoint {
			remedy = "Check that your external load balancer runs and has the control planes as backends; " +
				"\"kubewright endpoint config\" prints a configuration for it"
		}
		if noQuorum {
			remedy = quorumFirst
		}
		f.fail(p.Host, "the API endpoint "+s.Endpoint.Public+" is unreachable from here: "+
			strings.TrimPrefix(p.Why, s.Endpoint.Public+": "), remedy)
	}
}

// ofVIP is about the holder of the virtual IP. Hosts are asked one after the other, so it may have moved meanwhile.
func (v *seen) ofVIP(f *found, e EndpointStatus) {
	unreachable := func(h v1alpha1.Host) bool { return v.unreachable(h.Name) != "" }
	switch {
	case len(e.Holders) > 1:
		f.fail("", strings.Join(e.Holders, ", ")+" hold the virtual IP (VIP) of the API, "+
			e.Public+", at the same time",
			"If it stays so, they do not receive each other's VRRP advertisements: allow IP protocol 112 between them")
	case len(e.Holders) == 0 && !slices.ContainsFunc(v.cluster.VRRPHosts(), unreachable):
		f.fail("", "no host holds the virtual IP (VIP) of the API, "+e.Public,
			"A host takes it when an API server answers through its load balancer; \"journalctl -u "+
				loadbalancer.AddressUnit+"\" on the VRRP hosts shows what they wait for")
	}
}

func (v *seen) ofCluster(f *found, s Status) {
	for _, a := range s.Addons {
		if a.State == Unhealthy {
			f.fail("", fmt.Sprintf("%s %s/%s: %s", a.Kind, a.Namespace, a.Name, a.Why),
				fmt.Sprintf("\"kubectl -n %s describe %s %s\" shows more; %s",
					a.Namespace, strings.ToLower(a.Kind), a.Name, applyRepairs))
		}
	}
	v.ofRequests(f, s.Requests)
}

// ofUpgrade says that an upgrade to another minor version has not passed its first stage on all control planes.
func (v *seen) ofUpgrade(f *found) {
	for _, s := range (Input{Cluster: v.cluster, Hosts: v.hosts}).servers() {
		if s.behaves < minor(s.version) {
			f.warn(s.host,
				fmt.Sprintf("an upgrade is in progress: its API server %s emulates 1.%d", s.version, s.behaves),
				"\"kubewright plan\" shows what it waits for, and whether it can go back")
		}
	}
}

// maxOlder is how many minors a kubelet may be older than an API server
// (https://kubernetes.io/releases/version-skew-policy/).
const maxOlder = 3

func ofVersions(f *found, s Status) {
	if len(s.Versions) < 2 {
		return
	}
	var all []string
	for _, v := range s.Versions {
		all = append(all, v.Version)
	}
	f.warn("", "versions of Kubernetes differ: "+strings.Join(all, ", "),
		"\"kubewright plan\" shows what is left to do")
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
	const newer = "unsupported version skew: its kubelet has %s, an API server %s; kubelets must not be newer"
	const older = "unsupported version skew: its kubelet has %s, an API server %s; kubelets may be %d minors older"
	for _, n := range s.Nodes {
		switch {
		case oldest == "" || !semver.IsValid(n.Version):
		case semver.Compare(semver.MajorMinor(n.Version), semver.MajorMinor(oldest)) > 0:
			f.fail(n.Name, fmt.Sprintf(newer, n.Version, oldest), applyRepairs)
		case minor(newest)-minor(n.Version) > maxOlder:
			f.fail(n.Name, fmt.Sprintf(older, n.Version, newest, maxOlder), applyRepairs)
		}
	}
}

func minor(version string) int {
	n := 0
	_, _ = fmt.Sscanf(semver.MajorMinor(version), "v1.%d", &n)
	return n
}

// ofCertificates are a finding for each host and kind of certificate, not one for each of them.
func (v *seen) ofCertificates(f *found, s Status) {
	for _, h := range v.cluster.Hosts {
		why := v.found[h.Name].Get(credential.CertificatesReport{}.ID(), &[]credential.CertificateFound{})
		if why != "" && v.unreachable(h.Name) == "" {
			f.fail(h.Name, "its certificates cannot be read: "+why,
				"Check /etc/kubernetes and /var/lib/kubelet/pki on the host")
		}
		for _, kind := range []struct {
			is     func(CertificateStatus) bool
			remedy string
		}{
			{func(c CertificateStatus) bool { return c.CA },
				"\"kubewright certificates rotate --ca NAME\" replaces a CA"},
			{func(c CertificateStatus) bool { return !c.CA && strings.HasPrefix(c.Path, ofKubelet) },
				"Kubelets renew theirs by themselves: \"journalctl -u kubelet\" on the host shows why this one " +
					"does not, \"kubectl get csr\" whether its request is pending"},
			{func(c CertificateStatus) bool { return c.Path == credential.ExternalEtcdClient },
				"Put a new one in place of etcd.external.certificate, and apply"},
			{func(c CertificateStatus) bool {
				return !c.CA && !strings.HasPrefix(c.Path, ofKubelet) && c.Path != credential.ExternalEtcdClient
			},
				"\"kubewright apply\" renews them"},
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
				f.failOf(plan.KindCertificate, h.Name, message, kind.remedy)
			}
			if len(soon) > 0 {
				f.warn(h.Name, "certificates expire soon: "+strings.Join(soon, ", "), kind.remedy)
			}
		}
	}
}
