package doctor

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/container/docker"
	"github.com/kubewright/kubewright/internal/resource/kernel"
)

// diagnosis determines the likely causes of failures from the cluster status and the preflight measurements. It has no
// side effects.
func (v *surveyResult) diagnosis(s status.Status) Diagnosis {
	d := Diagnosis{
		Cluster: s.Cluster, Time: s.Time, Healthy: s.Healthy, Causes: []Cause{}, Unexplained: []plan.Finding{},
		Status: s, Checks: v.checks(), Drift: v.drift(), Plan: v.plan, Unknown: []Check{},
		Kernel: map[string][]kernel.Complaint{},
	}
	for _, h := range v.cluster.Hosts {
		var complaints []kernel.Complaint
		why := v.found[h.Name].Get(kernelLog.ID(), &complaints)
		if _, answered := v.hosts[h.Name]; why != "" && answered {
			c := notChecked(why)
			c[0].Name, c[0].Host = "kernel log", h.Name
			d.Unknown = append(d.Unknown, c...)
		}
		if len(complaints) > 0 {
			d.Kernel[h.Name] = complaints
		}
	}
	symptoms := map[string]*regexp.Regexp{}
	for _, r := range rules() {
		symptoms[r.name] = r.symptoms
		c := Cause{Name: r.name, Title: r.title, Remedy: r.remedy}
		for _, f := range r.evidence(&d) {
			c.Evidence = append(c.Evidence, Evidence{f.Host, f.Message})
			if f.Host != "" && !slices.Contains(c.Hosts, f.Host) {
				c.Hosts = append(c.Hosts, f.Host)
			}
		}
		if len(c.Evidence) > 0 {
			d.Causes = append(d.Causes, c)
		}
	}
	for _, c := range d.Checks.Checks {
		if c.Outcome == NotChecked || c.Name == checkPlan && c.Outcome == Fail {
			d.Unknown = append(d.Unknown, c)
		}
	}
	v.explain(&d, symptoms)
	return d
}

// kernelLog is the request for recent errors in a host's kernel log.
var kernelLog = kernel.LogReport{Hours: kernelHours}

// A rule detects one known cause of cluster failures.
type rule struct {
	// name is the rule's stable identifier in JSON output. title, if set, is shown to users instead, because it is the
	// term they would search for.
	name, title, remedy string
	// symptoms matches error text from other programs that this cause produces and few others do. It may be nil.
	symptoms *regexp.Regexp
	evidence func(*Diagnosis) []plan.Finding
}

// rules returns all diagnosis rules, root causes first: an earlier cause can lead to later ones.
func rules() []rule {
	re := regexp.MustCompile
	return []rule{
		{
			name: "hosts do not answer", title: "hosts are unreachable", evidence: checkWarnedOrFailed(checkReached),
			remedy: "Check that the hosts are running and that this workstation can reach them over SSH. If two of " +
				"three control planes are down, the API is down too, so bring control planes back first",
		}, {
			name: "a disk is not mounted", evidence: statusErrors(plan.KindMount, nil),
			remedy: "Mount the disk (\"kubewright status\" shows the command), then run \"kubewright apply\". The " +
				"services that use the disk do not start without it",
		}, {
			name: "an etcd member has stale data", symptoms: re(`etcd|apiserver`),
			evidence: statusErrors(plan.KindStaleData, nil),
			remedy: "If the other members form a healthy quorum, \"kubewright apply\" moves the data aside and " +
				"replaces the member; otherwise \"kubewright status\" shows what to do first",
		}, {
			name: "a disk is full, or takes nothing", title: "a disk is full or read-only",
			symptoms: re(`[Nn]o space left on device|DiskPressure|read-only file system`),
			evidence: anyOf(checkWarnedOrFailed(checkRoom), kernelErrors(kernel.DiskErrors),
				statusErrors("", re(`[Nn]o space left on device`))),
			remedy: "Free disk space: delete old logs, unused images (\"crictl rmi --prune\") and leftover files. " +
				"Everything else then recovers automatically",
		}, {
			name: "the database of etcd is full", title: "the etcd database is full",
			symptoms: re(`NOSPACE|database space exceeded`),
			evidence: statusErrors(plan.KindFull, re(`database space exceeded`)),
			remedy: "Run \"kubewright apply\" to compact and defragment the database and disarm the alarm. For an " +
				"external etcd, \"kubewright status\" shows the commands",
		}, {
			name: "the kernel ran out of memory, or stalls", title: "out of memory (OOM), or kernel stalls",
			symptoms: re(`MemoryPressure|OOMKilled|exited with code 137`),
			evidence: anyOf(kernelErrors(kernel.OutOfMemory), kernelErrors(kernel.Stalls)),
			remedy: "Find out what uses the memory (\"kubectl top\", \"systemd-cgtop\"), then set limits for Pods " +
				"or give the host more memory. A virtual machine also stalls when its CPUs are overcommitted " +
				"(steal time)",
		}, {
			name: "clocks are off", title: "clock skew", symptoms: re(`not yet valid|clock`),
			evidence: onHosts(skewedClocks()), // ignore the workstation's clock
			remedy: "Set the clocks and keep them synchronized with chrony (timeSync in the cluster file). With " +
				"clock skew, certificates are \"not yet valid\" and leases expire early",
		}, {
			name: "somebody else has a host's address", title: "duplicate IP address", symptoms: re(`connection reset`),
			evidence: checkWarnedOrFailed(checkAddress),
			remedy: "Find the other machine and change the address of one of the two. Until then, packets go to " +
				"either machine unpredictably",
		}, {
			name: "long packets get lost between hosts", title: "MTU mismatch between hosts",
			symptoms: re(`TLS handshake timeout|deadline exceeded`), evidence: checkFailed(checkPath),
			remedy: "Correct the MTU of the interfaces, switches or tunnels between the hosts, or set a smaller " +
				"MTU for hosts and Pods (network.mtu). Small packets arrive while large ones are dropped, which " +
				"looks like random timeouts",
		}, {
			name: "the kernel has no room for more connections", title: "the conntrack or neighbour table is full",
			evidence: anyOf(kernelErrors(kernel.TooManyFlows), kernelErrors(kernel.NeighboursFull)),
			remedy: "Increase the table size (net.netfilter.nf_conntrack_max or net.ipv4.neigh.default.gc_thresh3 " +
				"in hostPreparation.sysctls), and find out what opens so many connections",
		}, {
			name: "a static Pod has a second manifest", evidence: statusErrors(plan.KindManifest, nil),
			remedy: "Run \"kubewright apply\" to move the duplicate aside. Keep backups of manifests outside the " +
				"directory: the kubelet reads every file in it as a Pod manifest, regardless of its extension",
		}, {
			name: "the disk of etcd is slow", title: "the etcd disk is slow",
			symptoms: re(`took too long|leader changed|no leader`),
			evidence: checkWarnedOrFailed(checkDisk),
			remedy: "Give etcd a dedicated SSD, and check what else writes to this disk. A slow disk makes etcd " +
				"lose its leader, and the API hangs for seconds",
		}, {
			name: "certificates ran out", title: "certificates are expired or invalid",
			symptoms: re(`x509|certificate`),
			evidence: statusErrors(plan.KindCertificate, re(`certificate (has expired|is expired)`)),
			remedy: "Run \"kubewright apply\" to renew the certificates that Kubewright issued. Kubelets renew " +
				"their own; if one does not, \"journalctl -u kubelet\" shows why",
		}, {
			name: "swap is back", title: "swap is on", symptoms: re(`swap`),
			evidence: drifted(func(k plan.Kind) bool { return k == plan.KindSwap }),
			remedy: "Run \"kubewright apply\" to turn swap off permanently, and find out what turned it on. The " +
				"kubelet does not start while swap is on",
		}, {
			name: "ports are taken", title: "ports are in use", symptoms: re(`address already in use|cannot bind`),
			evidence: anyOf(checkWarnedOrFailed(checkPorts), statusErrors("", re(`address already in use`))),
			remedy:   "Stop the processes that use the ports, or move them to other ports",
		}, {
			name: "the kernel lacks something", title: "the kernel lacks a module or a feature",
			symptoms: re(`operation not supported|unknown filesystem`), evidence: cannotApply(plan.KindKernel),
			remedy: "Use a kernel that has the missing module or feature. If the host is a container, load the " +
				"module on the machine that runs it",
		}, {
			name: "images are missing", symptoms: re(container.MaybeNoImage),
			evidence: anyOf(drifted(func(k plan.Kind) bool { return k == plan.KindNoImage }), statusErrors("", re(
				`ErrImagePull|ImagePullBackOff|ErrImageNeverPull|InvalidImageName|image .* not found|failed to pull`))),
			remedy: "Check the image name and that the registry is reachable (\"crictl pull\" on the host). " +
				"\"kubewright apply\" restores the images of the cluster's own components",
		}, {
			name: "no name server answers", title: "no DNS server responds",
			symptoms: re(`no such host|server misbehaving|lookup .* timeout`), evidence: deadNameServers(),
			remedy: "Repair the DNS server, or list working ones in /etc/resolv.conf on the hosts. Until then, " +
				"external names do not resolve and each lookup takes seconds",
		}, {
			name: "there is no route between the Pods of some nodes", title: "no route between the Pods of some nodes",
			evidence: statusErrors(plan.KindPodRoute, nil),
			remedy: "Make sure that the network plugin, or the routers between the hosts, have a route to the Pod " +
				"CIDR of each node",
		}, {
			name: "a firewall keeps Pods from other nodes", title: "a firewall blocks Pod traffic between nodes",
			evidence: statusErrors(plan.KindPodFirewall, nil),
			remedy: "Allow traffic from Pods on the hosts (\"nft list ruleset\") and in the network between them. " +
				"Start with a node that many others cannot reach",
		}, {
			name: "Services do not work on some nodes", evidence: statusErrors(plan.KindServices, nil),
			remedy: "Check that kube-proxy is running on those nodes, and read its log (\"kubewright logs HOST " +
				"kube-proxy\"). Pods can reach each other but cannot reach any Service",
		}, {
			name: "the cluster's DNS does not answer Pods", title: "the cluster DNS does not respond to Pods",
			evidence: statusErrors(plan.KindClusterDNS, nil),
			remedy: "Check that CoreDNS is running, and read its log (\"kubectl -n kube-system logs -l " +
				"k8s-app=kube-dns\"). Pods can reach the rest of the network",
		}, {
			name: "something was changed by hand, or is not as it was", title: "configuration drift",
			evidence: drifted(func(k plan.Kind) bool {
				return k != plan.KindSwap && k != plan.KindNoImage && k != plan.KindManifest
			}),
			remedy: "Run \"kubewright plan\" to see all differences, and \"kubewright apply\" to correct them",
		},
	}
}

// checksMatching returns an evidence function that selects the findings of the checks for which match returns true.
func checksMatching(match func(Check) bool) func(*Diagnosis) []plan.Finding {
	return func(d *Diagnosis) []plan.Finding {
		var list []plan.Finding
		for _, c := range d.Checks.Checks {
			if match(c) {
				list = append(list, c.Finding)
			}
		}
		return list
	}
}

// checkWarnedOrFailed selects the warnings and failures of the named check.
func checkWarnedOrFailed(name string) func(*Diagnosis) []plan.Finding {
	return checksMatching(func(c Check) bool { return c.Name == name && (c.Outcome == Fail || c.Outcome == Warn) })
}

// checkFailed selects the failures of the named check.
func checkFailed(name string) func(*Diagnosis) []plan.Finding {
	return checksMatching(func(c Check) bool { return c.Name == name && c.Outcome == Fail })
}

// skewedClocks selects clocks that are actually wrong, but not those that merely lack time synchronization.
func skewedClocks() func(*Diagnosis) []plan.Finding {
	return checksMatching(func(c Check) bool { return c.Name == checkClock && c.Kind == plan.KindClock })
}

// deadNameServers selects DNS servers that do not respond. It ignores hosts without any DNS server, which may be
// intentional.
func deadNameServers() func(*Diagnosis) []plan.Finding {
	return checksMatching(func(c Check) bool {
		return c.Name == checkNames && c.Outcome == Warn && c.Kind != plan.KindNoNameServers
	})
}

// cannotApply selects the changes of the given kind that cannot be applied.
func cannotApply(kind plan.Kind) func(*Diagnosis) []plan.Finding {
	return checksMatching(func(c Check) bool { return c.Name == checkPossible && c.Outcome == Fail && c.Kind == kind })
}

// onHosts wraps an evidence function so that it returns only findings about a specific host.
func onHosts(of func(*Diagnosis) []plan.Finding) func(*Diagnosis) []plan.Finding {
	return func(d *Diagnosis) []plan.Finding {
		return slices.DeleteFunc(of(d), func(f plan.Finding) bool { return f.Host == "" })
	}
}

// statusErrors selects the errors in the cluster status that have the given kind, or whose message matches the pattern
// "words" (error text of other programs). If the pattern is nil, only the kind counts.
func statusErrors(kind plan.Kind, words *regexp.Regexp) func(*Diagnosis) []plan.Finding {
	return func(d *Diagnosis) []plan.Finding {
		var list []plan.Finding
		for _, f := range d.Status.Findings {
			is := kind != "" && f.Kind == kind || words != nil && words.MatchString(f.Message)
			if f.Severity == plan.SeverityError && is {
				list = append(list, f)
			}
		}
		return list
	}
}

// kernelErrors selects kernel log entries of the given kind.
func kernelErrors(of kernel.Trouble) func(*Diagnosis) []plan.Finding {
	return func(d *Diagnosis) []plan.Finding {
		var list []plan.Finding
		for _, h := range slices.Sorted(maps.Keys(d.Kernel)) {
			for _, c := range d.Kernel[h] {
				if c.Kind == of {
					said := fmt.Sprintf("the kernel logged this %d times in the last %d hours, most recently: %s",
						c.Times, kernelHours, c.Last)
					list = append(list, plan.Finding{Host: h, Message: said})
				}
			}
		}
		return list
	}
}

// drifted selects the differences from the cluster file whose kind satisfies the given predicate.
func drifted(is func(plan.Kind) bool) func(*Diagnosis) []plan.Finding {
	return func(d *Diagnosis) []plan.Finding {
		var list []plan.Finding
		for _, c := range d.Drift {
			if is(c.Kind) {
				lines := append([]string{c.Resource + ": " + c.Change}, c.Lines...)
				list = append(list, plan.Finding{Kind: c.Kind, Host: c.Host, Message: strings.Join(lines, "\n")})
			}
		}
		return list
	}
}

func anyOf(all ...func(*Diagnosis) []plan.Finding) func(*Diagnosis) []plan.Finding {
	return func(d *Diagnosis) []plan.Finding {
		var list []plan.Finding
		for _, f := range all {
			list = append(list, f(d)...)
		}
		return list
	}
}

// maxDriftLines limits the changed lines that are shown for each file.
const maxDriftLines = 6

// drift returns the configuration drift on hosts that already belong to the cluster. It skips other hosts, on which
// everything differs.
func (v *surveyResult) drift() []Drift {
	list := []Drift{}
	if v.plan == nil {
		return list
	}
	for i := range v.plan.Steps {
		s := &v.plan.Steps[i]
		if v.hosts[s.Host].Identity.Cluster == "" {
			continue
		}
		for _, r := range s.Changes {
			for _, c := range r.Changes {
				d := Drift{Kind: kindOf(r.Resource), Host: s.Host, Step: s.Name, Resource: r.Resource.String(),
					Change: c.String(), Lines: c.Lines[:min(len(c.Lines), maxDriftLines)]}
				if r.Action == plan.Create {
					d.Change, d.Lines = "missing", nil
				}
				images := []resource.ID{containerd.Images{}.ID(), crio.Images{}.ID(), docker.Images{}.ID()}
				if slices.Contains(images, r.Resource) && containerd.LacksImage(c) {
					d.Kind = plan.KindNoImage
				}
				list = append(list, d)
				if r.Action == plan.Create {
					break
				}
			}
		}
	}
	return list
}

// explain assigns each finding to its most likely cause. It prefers a cause with evidence about the same program on the
// same host, and otherwise takes the first cause on that host. A finding about the whole cluster can be caused by any
// control-plane or etcd host.
func (v *surveyResult) explain(d *Diagnosis, symptoms map[string]*regexp.Regexp) {
	coreHosts := map[string]bool{}
	for _, h := range slices.Concat(v.cluster.CoreHosts(), v.cluster.With(v1alpha1.ControlPlane)) {
		coreHosts[h.Name] = true
	}
	for _, f := range d.Status.Findings {
		best, likely := -1, unrelated
		for i, c := range d.Causes {
			for _, e := range c.Evidence {
				l := e.explains(f, coreHosts)
				if words := symptoms[c.Name]; l != unrelated && l < sameProgram && words != nil &&
					words.MatchString(f.Message) {
					l = symptomMatches
				}
				if l > likely {
					best, likely = i, l
				}
			}
		}
		switch likely {
		case unrelated:
			d.Unexplained = append(d.Unexplained, f)
		case isEvidence:
		default:
			d.Causes[best].Explains = append(d.Causes[best].Explains, f)
		}
	}
}

// likelihood ranks how likely it is that a cause explains a finding.
type likelihood int

const (
	unrelated      likelihood = iota
	onCoreHost                // the finding is about the cluster, and the cause is on a control-plane or etcd host
	sameHost                  // the finding and the cause are on the same host
	symptomMatches            // the finding matches the symptoms of the cause
	sameProgram               // the finding and the cause are about the same program on the same host
	isEvidence                // the finding is the evidence for the cause
)

// driftedProgram extracts the program name from a drift entry such as "file
// /etc/kubernetes/manifests/kube-scheduler.yaml" or "unit kubelet.service".
var driftedProgram = regexp.MustCompile(`manifests/([a-z-]+)\.yaml|unit ([a-z-]+)\.service`)

func (e Evidence) explains(f plan.Finding, coreHosts map[string]bool) likelihood {
	switch {
	case e.Host == f.Host && strings.Contains(f.Message, e.Text):
		return isEvidence
	case f.Host == "" && coreHosts[e.Host]:
		return onCoreHost
	case e.Host == "" || e.Host != f.Host:
		return unrelated
	}
	for _, m := range driftedProgram.FindAllStringSubmatch(e.Text, -1) {
		if strings.HasPrefix(f.Message, m[1]+m[2]) {
			return sameProgram
		}
	}
	return sameHost
}
