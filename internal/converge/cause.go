package converge

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/container/docker"
	"github.com/kubewright/kubewright/internal/resource/kernel"
)

// diagnosis is made of a status and of what was found out besides. It is pure.
func (v *surveyed) diagnosis(s Status) Diagnosis {
	d := Diagnosis{
		Cluster: s.Cluster, Time: s.Time, Healthy: s.Healthy, Causes: []Cause{}, Unexplained: []plan.Finding{},
		Status: s, Checks: v.checks(), Drift: v.drift(), Plan: v.plan, Unknown: []Check{},
		Kernel: map[string][]kernel.Complaint{},
	}
	for _, h := range v.cluster.Hosts {
		var complaints []kernel.Complaint
		why := v.found[h.Name].Get(kernelLog.ID(), &complaints)
		if _, answered := v.hosts[h.Name]; why != "" && answered {
			c := unfound(why)
			c[0].Name, c[0].Host = "kernel log", h.Name
			d.Unknown = append(d.Unknown, c...)
		}
		if len(complaints) > 0 {
			d.Kernel[h.Name] = complaints
		}
	}
	tells := map[string]*regexp.Regexp{}
	for _, r := range rules() {
		tells[r.name] = r.tells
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
	v.explain(&d, tells)
	return d
}

// kernelLog is what kernels are asked.
var kernelLog = kernel.LogReport{Hours: kernelHours}

// rule finds a cause that clusters are known to suffer from.
type rule struct {
	// name is what programs know it by, and stays; title is for humans, where the name is not what they search for.
	name, title, remedy string
	// tells are words of other programs in findings that come from it and from little else; may be nil.
	tells    *regexp.Regexp
	evidence func(*Diagnosis) []plan.Finding
}

// rules are in order: what stands first makes what comes after it.
func rules() []rule {
	re := regexp.MustCompile
	return []rule{
		{
			name: "hosts do not answer", title: "hosts are unreachable", evidence: checked(checkReached),
			remedy: "Check that they run, and that this workstation reaches them by SSH. With two of three " +
				"control planes down, the whole API is: bring those back first",
		}, {
			name: "a disk is not mounted", evidence: finding(plan.KindMount, nil),
			remedy: "Mount it (\"kubewright status\" shows the command), and run \"kubewright apply\": the " +
				"services that use the disk do not start without it",
		}, {
			name: "an etcd member has stale data", tells: re(`etcd|apiserver`),
			evidence: finding(plan.KindStaleData, nil),
			remedy: "If the other members are a healthy quorum, \"kubewright apply\" sets the data aside and " +
				"replaces the member; otherwise \"kubewright status\" shows what to do first",
		}, {
			name: "a disk is full, or takes nothing", title: "a disk is full or read-only",
			tells: re(`[Nn]o space left on device|DiskPressure|read-only file system`),
			evidence: anyOf(checked(checkRoom), complained(kernel.DiskErrors),
				finding("", re(`[Nn]o space left on device`))),
			remedy: "Free disk space: old logs, unused images (\"crictl rmi --prune\"), leftovers; all else " +
				"recovers by itself then",
		}, {
			name: "the database of etcd is full", tells: re(`NOSPACE|database space exceeded`),
			evidence: finding(plan.KindFull, re(`database space exceeded`)),
			remedy: "\"kubewright apply\" compacts and defragments it, and disarms the alarm; for an external " +
				"etcd, \"kubewright status\" shows the commands",
		}, {
			name: "the kernel ran out of memory, or stalls", title: "out of memory (OOM), or the kernel stalls",
			tells:    re(`MemoryPressure|OOMKilled|ended with code 137`),
			evidence: anyOf(complained(kernel.OutOfMemory), complained(kernel.Stalls)),
			remedy: "See what uses the memory (\"kubectl top\", \"systemd-cgtop\"); set limits for Pods, or " +
				"give the host more memory. A virtual machine also stalls when its CPUs are overcommitted (steal " +
				"time)",
		}, {
			name: "clocks are off", title: "clock skew", tells: re(`not yet valid|clock`),
			evidence: onHosts(clocksOff()), // not this workstation's own
			remedy: "Set the clocks, and have chrony keep them (timeSync in the cluster file): with clock " +
				"skew, certificates are \"not yet valid\", and leases expire early",
		}, {
			name: "somebody else has a host's address", title: "duplicate IP address", tells: re(`connection reset`),
			evidence: checked(checkAddress),
			remedy: "Find the other machine, and give one of them another address: packets reach now the one, " +
				"now the other",
		}, {
			name: "long packets get lost between hosts", title: "MTU mismatch between hosts",
			tells: re(`TLS handshake timeout|deadline exceeded`), evidence: failed(checkPath),
			remedy: "Correct the MTU of interfaces, switches or tunnels between them, or set a smaller one for " +
				"hosts and Pods (network.mtu): small packets arrive, and large ones are dropped, which looks " +
				"like random timeouts",
		}, {
			name: "the kernel has no room for more connections", title: "the conntrack or neighbour table is full",
			evidence: anyOf(complained(kernel.TooManyFlows), complained(kernel.NeighboursFull)),
			remedy: "Raise its size (net.netfilter.nf_conntrack_max, net.ipv4.neigh.default.gc_thresh3 in " +
				"hostPreparation.sysctls), and find what opens so many connections",
		}, {
			name: "a static Pod has a second manifest", evidence: finding(plan.KindManifest, nil),
			remedy: "\"kubewright apply\" sets it aside; keep backups of manifests outside the directory: the " +
				"kubelet takes every file in it for a Pod, whatever its ending",
		}, {
			name: "the disk of etcd is slow", tells: re(`took too long|leader changed|no leader`),
			evidence: checked(checkDisk),
			remedy: "Give etcd an SSD of its own, and see what else writes to this disk: members lose their " +
				"leader, and the API hangs for seconds",
		}, {
			name: "certificates ran out", title: "certificates are expired or invalid", tells: re(`x509|certificate`),
			evidence: finding(plan.KindCertificate, re(`certificate (has expired|is expired)`)),
			remedy: "\"kubewright apply\" renews those that it made; kubelets renew their own: \"journalctl -u " +
				"kubelet\" shows why one does not",
		}, {
			name: "swap is back", title: "swap is on", tells: re(`swap`),
			evidence: drifted(func(k plan.Kind) bool { return k == plan.KindSwap }),
			remedy: "\"kubewright apply\" turns it off for good; see what turned it on: a kubelet does not " +
				"start with it",
		}, {
			name: "ports are taken", title: "ports are in use", tells: re(`address already in use|cannot bind`),
			evidence: anyOf(checked(checkPorts), finding("", re(`address already in use`))),
			remedy:   "Stop the processes that use them, or have them use other ports",
		}, {
			name: "the kernel lacks something", title: "the kernel lacks a module or a feature",
			tells: re(`operation not supported|unknown filesystem`), evidence: impossible(plan.KindKernel),
			remedy: "Use a kernel that has it; for a container, load the module on its host",
		}, {
			name: "images are missing", tells: re(container.MaybeNoImage),
			evidence: anyOf(drifted(func(k plan.Kind) bool { return k == plan.KindNoImage }), finding("", re(
				`ErrImagePull|ImagePullBackOff|ErrImageNeverPull|InvalidImageName|image .* not found|failed to pull`))),
			remedy: "Check the image's name, and whether the registry answers (\"crictl pull\" on the host); " +
				"\"kubewright apply\" restores images of the cluster's own components",
		}, {
			name: "no name server answers", title: "no name server (DNS) answers",
			tells: re(`no such host|server misbehaving|lookup .* timeout`), evidence: deadServers(),
			remedy: "Repair it, or put others into /etc/resolv.conf of the hosts: without one no outside name is " +
				"resolved, and each lookup waits for seconds",
		}, {
			name: "there is no route between the Pods of some nodes", evidence: finding(plan.KindPodRoute, nil),
			remedy: "The network plugin, or routers between the hosts, have to know the Pod CIDR of each node",
		}, {
			name: "a firewall keeps Pods from other nodes", evidence: finding(plan.KindPodFirewall, nil),
			remedy: "Let pass what Pods send, on hosts (\"nft list ruleset\") and between them. A node that " +
				"many do not reach is the one to look at first",
		}, {
			name: "Services do not work on some nodes", evidence: finding(plan.KindServices, nil),
			remedy: "See whether kube-proxy runs there, and what it says (\"kubewright logs HOST " +
				"kube-proxy\"): Pods reach each other, and no Service",
		}, {
			name: "the cluster's DNS does not answer Pods", evidence: finding(plan.KindClusterDNS, nil),
			remedy: "See whether CoreDNS runs, and what it says (\"kubectl -n kube-system logs -l " +
				"k8s-app=kube-dns\"): Pods reach the rest of the network",
		}, {
			name: "something was changed by hand, or is not as it was", title: "configuration drift",
			evidence: drifted(func(k plan.Kind) bool {
				return k != plan.KindSwap && k != plan.KindNoImage && k != plan.KindManifest
			}),
			remedy: "\"kubewright plan\" shows all of it, \"kubewright apply\" repairs it",
		},
	}
}

// looked is what checks found of which something is so.
func looked(is func(Check) bool) func(*Diagnosis) []plan.Finding {
	return func(d *Diagnosis) []plan.Finding {
		var list []plan.Finding
		for _, c := range d.Checks.Checks {
			if is(c) {
				list = append(list, c.Finding)
			}
		}
		return list
	}
}

// checked is what a check found, warnings included.
func checked(name string) func(*Diagnosis) []plan.Finding {
	return looked(func(c Check) bool { return c.Name == name && (c.Outcome == Fail || c.Outcome == Warn) })
}

// failed is what a check found that fails.
func failed(name string) func(*Diagnosis) []plan.Finding {
	return looked(func(c Check) bool { return c.Name == name && c.Outcome == Fail })
}

// clocksOff are clocks that are; of others it may be said that nothing keeps them.
func clocksOff() func(*Diagnosis) []plan.Finding {
	return looked(func(c Check) bool { return c.Name == checkClock && c.Kind == plan.KindClock })
}

// deadServers are name servers that do not answer; that there are none may be meant.
func deadServers() func(*Diagnosis) []plan.Finding {
	return looked(func(c Check) bool {
		return c.Name == checkNames && c.Outcome == Warn && c.Kind != plan.KindNoNameServers
	})
}

// impossible is what cannot be applied of a kind.
func impossible(kind plan.Kind) func(*Diagnosis) []plan.Finding {
	return looked(func(c Check) bool { return c.Name == checkPossible && c.Outcome == Fail && c.Kind == kind })
}

// onHosts is evidence from hosts alone.
func onHosts(of func(*Diagnosis) []plan.Finding) func(*Diagnosis) []plan.Finding {
	return func(d *Diagnosis) []plan.Finding {
		return slices.DeleteFunc(of(d), func(f plan.Finding) bool { return f.Host == "" })
	}
}

// finding is what a finding says that is of a kind, or has some words of other programs; without words, only the kind
// counts.
func finding(kind plan.Kind, words *regexp.Regexp) func(*Diagnosis) []plan.Finding {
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

// complained is what kernels said.
func complained(of kernel.Trouble) func(*Diagnosis) []plan.Finding {
	return func(d *Diagnosis) []plan.Finding {
		var list []plan.Finding
		for _, h := range slices.Sorted(maps.Keys(d.Kernel)) {
			for _, c := range d.Kernel[h] {
				if c.Kind == of {
					said := fmt.Sprintf("its kernel said %d times in %d hours, at last: %s",
						c.Times, kernelHours, c.Last)
					list = append(list, plan.Finding{Host: h, Message: said})
				}
			}
		}
		return list
	}
}

// drifted is what differs of some kinds.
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

// maxDriftLines of each file that differs.
const maxDriftLines = 6

// drift is what differs on hosts that belong to the cluster. On others all does.
func (v *surveyed) drift() []Drift {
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
					d.Change, d.Lines = "it is gone", nil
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

// explain gives each finding to the cause that it most likely comes from: one whose evidence is about the same program
// on the same host, or the first on its host; what concerns the whole cluster may come from any host that holds it
// together.
func (v *surveyed) explain(d *Diagnosis, tells map[string]*regexp.Regexp) {
	coreHosts := map[string]bool{}
	for _, h := range slices.Concat(v.cluster.CoreHosts(), v.cluster.With(v1alpha1.ControlPlane)) {
		coreHosts[h.Name] = true
	}
	for _, f := range d.Status.Findings {
		best, likely := -1, none
		for i, c := range d.Causes {
			for _, e := range c.Evidence {
				l := e.explains(f, coreHosts)
				if words := tells[c.Name]; l != none && l < sameProgram && words != nil &&
					words.MatchString(f.Message) {
					l = told
				}
				if l > likely {
					best, likely = i, l
				}
			}
		}
		switch likely {
		case none:
			d.Unexplained = append(d.Unexplained, f)
		case itself:
		default:
			d.Causes[best].Explains = append(d.Causes[best].Explains, f)
		}
	}
}

// likelihood that a finding comes from a cause.
type likelihood int

const (
	none        likelihood = iota
	somewhere              // the cause is on a host that holds the cluster together, which the finding is about
	sameHost               // both are on a host
	told                   // the finding has words of the cause
	sameProgram            // both are about a program on a host
	itself                 // the finding is what the cause was found by
)

// differs names programs in what differs: "file /etc/kubernetes/manifests/kube-scheduler.yaml", "unit kubelet.service".
var differs = regexp.MustCompile(`manifests/([a-z-]+)\.yaml|unit ([a-z-]+)\.service`)

func (e Evidence) explains(f plan.Finding, coreHosts map[string]bool) likelihood {
	switch {
	case e.Host == f.Host && strings.Contains(f.Message, e.Text):
		return itself
	case f.Host == "" && coreHosts[e.Host]:
		return somewhere
	case e.Host == "" || e.Host != f.Host:
		return none
	}
	for _, m := range differs.FindAllStringSubmatch(e.Text, -1) {
		if strings.HasPrefix(f.Message, m[1]+m[2]) {
			return sameProgram
		}
	}
	return sameHost
}
