package doctor

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource/firewall"
	"github.com/kubewright/kubewright/internal/resource/kernel"
)

// A rule detects one known cause of cluster failures.
type rule struct {
	// name is the rule's stable identifier in JSON output. title, if set, is shown to users instead, because it is the
	// term they would search for.
	name, title string
	evidence    selector
	// explains is nil if nothing that doctor observes can tie the cause to a symptom.
	explains link
	// remedy is empty if the evidence has its own.
	remedy string
}

// rules returns all diagnosis rules, root causes first. A finding belongs to the first rule that accounts for it.
func (v *surveyResult) rules(w witnesses, s status.Status) []rule {
	return slices.Concat(v.hostRules(), v.controlPlaneRules(w), nodeStateRules(), apiRules(), nodeRules(s),
		networkRules(w, s), []rule{{
			name: "something was changed by hand, or is not as it was", title: "configuration drift",
			evidence: drifted(func(d Drift) bool {
				return !slices.Contains([]plan.Kind{plan.KindSwap, plan.KindNoImage, plan.KindManifest}, d.Kind) &&
					!dropsForwarded(d) && !bypassesServices(d)
			}),
			explains: changedInput,
			remedy:   "Run \"kubewright plan\" to see all differences, and \"kubewright apply\" to correct them",
		}})
}

// Patterns for the findings of status.
const (
	noQuorum = `^etcd: \d+ of \d+ members`
	// nodeSilent matches a node whose kubelet does not report to the API.
	nodeSilent = `^the node is unhealthy: .*(stopped posting node status|has not registered)`
	// runtimeDown matches the failures of a container runtime, and of what needs it.
	runtimeDown = `^(containerd|crio|docker|cri-docker|kubelet)\.service |runtime\.v1\.RuntimeService|` +
		`container runtime (is down|did not respond)|^(containerd|cri-o|docker) did not respond|` +
		`(containerd|crio|cri-dockerd)\.sock|^(DaemonSet|Deployment) |` + nodeSilent
)

// isEtcdHost reports whether the evidence is about a host with a member of the main etcd cluster.
func (v *surveyResult) isEtcdHost() link {
	members := v.cluster.MainEtcd()
	return func(e, _ plan.Finding) bool { return members.HasHost(e.Host) }
}

func dropsForwarded(d Drift) bool {
	return strings.HasPrefix(d.Resource, firewall.Forwarding{}.ID().Kind+" ")
}

func bypassesServices(d Drift) bool {
	return strings.HasPrefix(d.Resource, "sysctl net.bridge.bridge-nf-call-ip")
}

// hostRules returns the rules about machines and their disks.
func (v *surveyResult) hostRules() []rule {
	// The kernel returns the same error when the inotify watches are used up.
	outOfSpace := unexplained(func(f plan.Finding) bool {
		return f.Severity == plan.SeverityError && !strings.Contains(f.Message, "inotify") &&
			strings.Contains(strings.ToLower(f.Message), "no space left on device")
	})
	return []rule{
		{
			name: "hosts do not answer", title: "hosts are unreachable",
			evidence: checkWarnedOrFailed(checkReached),
			explains: either(hostSays(nodeSilent+`|^no API server is available`),
				both(v.isEtcdHost(), symptomSays(noQuorum)),
				symptomSays(`no control plane is reachable|the state of the unreachable hosts is unknown`)),
			remedy: "Check that the hosts are running and that this workstation can reach them over SSH. If two of " +
				"three control planes are down, the API is down too, so bring control planes back first",
		}, {
			name:     "there is no cluster",
			evidence: quoting(`^there is no cluster on these hosts yet`),
		}, {
			name:     "a disk is not mounted",
			evidence: ofKind(plan.KindMount),
			explains: both(evidenceSays(`etcd|kubelet|runtime`), hostSays(runtimeDown+`|^the etcd member`)),
			remedy: "Mount the disk (\"kubewright status\" shows the command), then run \"kubewright apply\". The " +
				"services that use the disk do not start without it",
		}, {
			name:     "an etcd member has stale data",
			evidence: ofKind(plan.KindStaleData),
			explains: hostSays(`^the etcd member|^the state of the etcd member|^kube-apiserver: `),
			remedy: "If the other members form a healthy quorum, \"kubewright apply\" moves the data aside and " +
				"replaces the member; otherwise \"kubewright status\" shows what to do first",
		}, {
			name: "a disk is full, or takes nothing", title: "a disk is full or read-only",
			evidence: anyOf(checkWarnedOrFailed(checkRoom), kernelErrors(kernel.DiskErrors), outOfSpace),
			explains: hostSays(`(?i)no space left on device|DiskPressure|read-only file system|input/output error`),
			remedy: "Free disk space: delete old logs, unused images (\"crictl rmi --prune\") and leftover files. " +
				"Everything else then recovers automatically",
		}, {
			name: "the kernel ran out of memory, or stalls", title: "out of memory (OOM), or kernel stalls",
			evidence: anyOf(kernelErrors(kernel.OutOfMemory), kernelErrors(kernel.Stalls)),
			explains: both(evidenceSays(`(?i)out of memory`),
				either(hostSays(`MemoryPressure`), both(namesProgram, symptomSays(`OOMKilled|code (137|9)\b`)))),
			remedy: "Find out what uses the memory (\"kubectl top\", \"systemd-cgtop\"), then set limits for Pods " +
				"or give the host more memory. A virtual machine also stalls when its CPUs are overcommitted " +
				"(steal time)",
		}, {
			name: "clocks are off", title: "clock skew",
			evidence: onHosts(skewedClocks()), // ignore the workstation's clock
			explains: hostSays(`current time \S+ is before|is not valid (yet|before)|clock (skew|drift)`),
			remedy: "Set the clocks and keep them synchronized with chrony (timeSync in the cluster file). With " +
				"clock skew, certificates are \"not yet valid\" and leases expire early",
		}, {
			name: "somebody else has a host's address", title: "duplicate IP address",
			evidence: checkWarnedOrFailed(checkAddress),
			remedy: "Find the other machine and change the address of one of the two. Until then, packets go to " +
				"either machine unpredictably",
		}, {
			name: "long packets get lost between hosts", title: "MTU mismatch between hosts",
			evidence: checkFailed(checkPath),
			explains: hostSays(`TLS handshake timeout`),
			remedy: "Correct the MTU of the interfaces, switches or tunnels between the hosts, or set a smaller " +
				"MTU for hosts and Pods (network.mtu). Small packets arrive while large ones are dropped, which " +
				"looks like random timeouts",
		}, {
			name: "the kernel has no room for more connections", title: "the conntrack or neighbour table is full",
			evidence: anyOf(kernelErrors(kernel.TooManyFlows), kernelErrors(kernel.NeighboursFull)),
			explains: hostSays(`no buffer space available`),
			remedy: "Increase the table size (net.netfilter.nf_conntrack_max or net.ipv4.neigh.default.gc_thresh3 " +
				"in hostPreparation.sysctls), and find out what opens so many connections",
		},
	}
}

// controlPlaneRules returns the rules about etcd and the control plane.
func (v *surveyResult) controlPlaneRules(w witnesses) []rule {
	const expired = `current time \S+ is after|certificate is expired`
	etcdConfirms := func(e, _ plan.Finding) bool { return len(w.slowSyncs[e.Host]) > 0 }
	return []rule{
		{
			name: "the database of etcd is full", title: "the etcd database is full",
			evidence: anyOf(ofKind(plan.KindFull), quoting(`database space exceeded`)),
			explains: symptomSays(`NOSPACE|database space exceeded`),
			remedy: "Run \"kubewright apply\" to compact and defragment the database and disarm the alarm. For an " +
				"external etcd, \"kubewright status\" shows the commands",
		}, {
			name:     "a static Pod has a second manifest",
			evidence: ofKind(plan.KindManifest),
			explains: namesProgram,
			remedy: "Run \"kubewright apply\" to move the duplicate aside. Keep backups of manifests outside the " +
				"directory: the kubelet reads every file in it as a Pod manifest, regardless of its extension",
		}, {
			name: "the disk of etcd is slow", title: "the etcd disk is slow",
			evidence: anyOf(byHost(w.slowSyncs), checkWarnedOrFailed(checkDisk)),
			explains: both(etcdConfirms, either(hostSays(`^the etcd member .*(deadline exceeded|timed out|no leader)`),
				symptomSays(noQuorum+`|etcdserver: (request timed out|leader changed|no leader)`))),
			remedy: "Give etcd a dedicated SSD, and check what else writes to this disk. A slow disk makes etcd " +
				"lose its leader, and the API hangs for seconds",
		}, {
			name: "certificates ran out", title: "certificates are expired or invalid",
			evidence: anyOf(ofKind(plan.KindCertificate), onHosts(quoting(expired))),
			explains: hostSays(expired + `|tls: expired certificate`),
			remedy: "Run \"kubewright apply\" to renew the certificates that Kubewright issued. Kubelets renew " +
				"their own; if one does not, \"journalctl -u kubelet\" shows why",
		},
	}
}

// nodeRules returns the rules about the services and Pods of a node.
func nodeRules(s status.Status) []rule {
	return []rule{
		{
			name: "swap is back", title: "swap is on",
			evidence: drifted(func(d Drift) bool { return d.Kind == plan.KindSwap }),
			explains: hostSays(`running with swap on`),
			remedy:   "Run \"kubewright apply\" to turn swap off permanently, and find out what turned it on",
		}, {
			name: "ports are taken", title: "ports are in use",
			evidence: anyOf(checkWarnedOrFailed(checkPorts), quoting(`address already in use`)),
			explains: hostSays(`[Aa]ddress already in use|cannot bind`),
			remedy:   "Stop the processes that use the ports, or move them to other ports",
		}, {
			name: "the kernel lacks something", title: "the kernel lacks a module or a feature",
			evidence: cannotApply(plan.KindKernel),
			explains: hostSays(`operation not supported|unknown filesystem`),
			remedy: "Use a kernel that has the missing module or feature. If the host is a container, load the " +
				"module on the machine that runs it",
		}, {
			// This precedes the next rule, which would account for its finding but not for the lost traffic.
			name:     "IP forwarding is off",
			evidence: ofKind(plan.KindForwarding),
			explains: onPodPath(s.Findings),
		}, {
			name: "kernel settings are overridden", title: "the host's configuration overrides kernel settings",
			evidence: checkWarnedOrFailed(checkOverride),
			remedy: "Remove these lines, and run \"kubewright apply\". To keep a value, set it in " +
				"hostPreparation.sysctls",
		}, {
			name: "no name server answers", title: "no DNS server responds",
			evidence: deadNameServers(),
			explains: hostSays(`lookup \S+.*(server misbehaving|i/o timeout|connection refused)`),
			remedy: "Repair the DNS server, or list working ones in /etc/resolv.conf on the hosts. Until then, " +
				"external names do not resolve and each lookup takes seconds",
		}, {
			name: "images are missing",
			evidence: anyOf(drifted(func(d Drift) bool { return d.Kind == plan.KindNoImage }),
				ofKind(plan.KindPodImage),
				quoting(`ErrImagePull|ImagePullBackOff|ErrImageNeverPull|InvalidImageName|failed to pull`)),
			explains: both(hostSays(`its image may be missing`),
				either(namesProgram, evidenceSays(`: missing$`))),
			remedy: "Check the image name and that the registry is reachable (\"crictl pull\" on the host). " +
				"\"kubewright apply\" restores the images of the cluster's own components",
		},
	}
}

// networkRules returns the rules about the traffic of Pods.
func networkRules(w witnesses, s status.Status) []rule {
	onPath := onPodPath(s.Findings)
	throughService := func(_, f plan.Finding) bool { return isPodTraffic(f) && peerOf(f) == "" }
	return []rule{
		{
			name: "a host's network overlaps the cluster's", title: "a host's network overlaps the Pod or Service CIDR",
			evidence: checkWarnedOrFailed(checkOverlap),
			explains: capturesTarget,
		}, {
			// This precedes the next rule, which would account for its finding but not for the lost traffic.
			name:     "flannel's direct routes are missing",
			evidence: quoting(`^flannel's direct routes `),
			explains: onPath,
		}, {
			name: "there is no route between the Pods of some nodes", title: "no route between the Pods of some nodes",
			evidence: ofKind(plan.KindPodRoute),
			explains: both(sameHost, throughService),
			remedy: "Make sure that the network plugin, or the routers between the hosts, have a route to the Pod " +
				"CIDR of each node",
		}, {
			name: "a firewall keeps Pods from other nodes", title: "a firewall blocks Pod traffic between nodes",
			evidence: anyOf(byHost(w.dropRules), drifted(dropsForwarded),
				quoting(`cannot reach Pods on .*: rejected by `)),
			explains: either(both(sameHost, throughService),
				both(onPath, func(e, _ plan.Finding) bool { return !isPodTraffic(e) })),
			remedy: "Remove the rule, or allow traffic from Pods before it (\"nft list ruleset\" on the host). If " +
				"Docker set the FORWARD policy, \"kubewright apply\" allows that traffic",
		}, {
			name:     "the cluster's nftables rules were flushed",
			evidence: quoting(`nftables rules were flushed`),
			remedy:   "Run \"kubewright apply\" to load the rules again",
		}, {
			name:     "bridged traffic bypasses the rules of Services",
			evidence: drifted(bypassesServices),
			explains: both(sameHost, symptomIs(plan.KindServices, plan.KindClusterDNS)),
			remedy:   "Run \"kubewright apply\" to set the kernel parameter again",
		}, {
			name:     "Services do not work on some nodes",
			evidence: ofKind(plan.KindServices),
			remedy: "Check that kube-proxy is running on those nodes, and read its log (\"kubewright logs HOST " +
				"kube-proxy\"). Pods can reach each other but cannot reach any Service",
		}, {
			name: "the cluster's DNS does not answer Pods", title: "the cluster DNS does not respond to Pods",
			evidence: ofKind(plan.KindClusterDNS),
			remedy: "Check that CoreDNS is running, and read its log (\"kubectl -n kube-system logs -l " +
				"k8s-app=kube-dns\"). Pods can reach the rest of the network",
		},
	}
}
