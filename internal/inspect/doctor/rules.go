package doctor

import (
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

type reasons = []condition.Reason

// A rule detects one known cause of cluster failures.
type rule struct {
	// name is the rule's stable identifier in JSON output. title, if set, is shown to users instead, because it is the
	// term they would search for.
	name, title string
	// These lists select the evidence, by reason or cause: among doctor's own measurements, among the errors of status,
	// and among its errors and warnings.
	measured, errors, findings reasons
	// only, if set, narrows the evidence.
	only func(plan.Finding) bool
	// chained also accepts evidence that an earlier rule explains.
	chained bool
	// explains is nil if nothing that doctor observes can tie the cause to a symptom.
	explains link
	// remedy is empty if the evidence has its own.
	remedy string
	// specific lists the reasons of the evidence whose own remedy replaces that of the rule.
	specific reasons
	// note, if set, follows the remedies that the cause takes from its evidence.
	note string
	// isOutcome marks a rule that names what fails, but not why. The failing components' last errors are then quoted.
	isOutcome bool
}

// rules returns all diagnosis rules, root causes first. A finding belongs to the first rule that accounts for it.
func (v *surveyResult) rules(measured, findings []plan.Finding) []rule {
	onPath := onPodPath(findings)
	return slices.Concat(v.hostRules(), v.controlPlaneRules(measured), nodeStateRules(), apiRules(), nodeRules(onPath),
		networkRules(onPath), []rule{{
			name: "something was changed by hand, or is not as it was", title: "configuration drift",
			measured: reasons{condition.Drifted, condition.KernelDrifted, condition.NotFound},
			errors:   reasons{condition.InstallationDamaged, condition.AddonMisplaced, condition.ScaledToZero},
			specific: reasons{condition.InstallationDamaged, condition.AddonMisplaced},
			explains: changedInput,
			remedy:   "Run \"kubewright plan\" to see all differences, and \"kubewright apply\" to correct them",
		}, {
			// This is an outcome, so it comes after every rule that may know the reason.
			name:      "a node cannot start Pods",
			errors:    reasons{condition.PodStartFailed},
			only:      hasHost,
			isOutcome: true,
		}, {
			name:   "backups are failing",
			errors: reasons{condition.BackupFailed, condition.BackupOverdue, condition.BackupCopyFailed},
		}})
}

func hasHost(f plan.Finding) bool { return f.Host != "" }

// hostRules returns the rules about machines and their disks.
func (v *surveyResult) hostRules() []rule {
	return []rule{
		{
			name:     "SSH fails on a running host",
			measured: reasons{condition.OnlySSHFails},
			explains: symptomIs(condition.StateUnknown),
		}, {
			name: "hosts do not answer", title: "hosts are unreachable",
			measured: reasons{condition.HostUnreachable},
			only:     func(f plan.Finding) bool { return !f.Is(condition.OnlySSHFails) },
			explains: either(onHost(condition.NodeSilent, condition.NodeUnregistered, condition.APIUnavailable),
				v.costsQuorum(), symptomIs(condition.StateUnknown)),
			note: "Bring control planes back first: if two of three are down, the API is down too",
		}, {
			name:   "there is no cluster",
			errors: reasons{condition.NoCluster},
		}, {
			name:   "the control plane is lost",
			errors: reasons{condition.ControlPlaneLost},
		}, {
			name:   "a rollout has stopped",
			errors: reasons{condition.Regression},
		}, {
			name:   "a service inherits a proxy from systemd",
			errors: reasons{condition.ProxyUndecided},
		}, {
			name:     "a disk is not mounted",
			findings: reasons{condition.DiskNotMounted, condition.StoreNotMounted},
			explains: both(evidenceIs(condition.DiskNotMounted), either(needsRuntime, program(facts.MainEtcd))),
			remedy: "Mount the disk (\"kubewright status\" shows the command), then run \"kubewright apply\". The " +
				"services that use the disk do not start without it",
		}, {
			name:     "an etcd member has stale data",
			findings: reasons{condition.StaleEtcdData},
			explains: program(facts.MainEtcd, "kube-apiserver"),
			remedy: "If the other members form a healthy quorum, \"kubewright apply\" moves the data aside and " +
				"replaces the member; otherwise \"kubewright status\" shows what to do first",
		}, {
			name: "a disk is full, or takes nothing", title: "a disk is full or read-only",
			measured: reasons{condition.DiskFull, condition.DiskError},
			errors:   reasons{condition.DiskFull, condition.DiskError},
			// A program that quotes such an error may have written to a read-only volume.
			only:     func(f plan.Finding) bool { return f.Cause != condition.DiskError },
			explains: onHost(condition.DiskFull, condition.DiskError, condition.DiskPressure),
			specific: reasons{condition.DiskFull, condition.DiskError},
			remedy:   `Look for a full file system with "df -h" and "df -i", and for disk errors with "dmesg"`,
		}, {
			name:     "a path that Pods need is missing",
			errors:   reasons{condition.PathMissing},
			explains: changedInput,
		}, {
			name: "the kernel ran out of memory, or stalls", title: "out of memory (OOM), or kernel stalls",
			measured: reasons{condition.OutOfMemory, condition.KernelStalled},
			explains: both(evidenceIs(condition.OutOfMemory),
				either(onHost(condition.MemoryPressure), both(namesProgram, symptomIs(condition.Killed)))),
			remedy: "Find out what uses the memory (\"kubectl top\", \"systemd-cgtop\"), then set limits for Pods " +
				"or give the host more memory. A virtual machine also stalls when its CPUs are overcommitted " +
				"(steal time)",
		}, {
			name: "clocks are off", title: "clock skew",
			measured: reasons{condition.ClockSkew},
			only:     hasHost, // ignore the workstation's clock
			explains: onHost(condition.ClockSkew),
			remedy: "Set the clocks and keep them synchronized with chrony (timeSync in the cluster file). With " +
				"clock skew, certificates are \"not yet valid\" and leases expire early",
		}, {
			name: "somebody else has a host's address", title: "duplicate IP address",
			measured: reasons{condition.DuplicateAddress},
			remedy: "Find the other machine and change the address of one of the two. Until then, packets go to " +
				"either machine unpredictably",
		}, {
			name: "long packets get lost between hosts", title: "MTU mismatch between hosts",
			measured: reasons{condition.MTUMismatch, condition.NoHostRoute},
			explains: onHost(condition.HandshakeTimeout),
			remedy: "Correct the MTU of the interfaces, switches or tunnels between the hosts, or set a smaller " +
				"MTU for hosts and Pods (network.mtu). Small packets arrive while large ones are dropped, which " +
				"looks like random timeouts",
		}, {
			name: "the kernel has no room for more connections", title: "the conntrack or neighbour table is full",
			measured: reasons{condition.NoBufferSpace},
			explains: onHost(condition.NoBufferSpace),
			remedy: "Increase the table size (net.netfilter.nf_conntrack_max or net.ipv4.neigh.default.gc_thresh3 " +
				"in hostPreparation.sysctls), and find out what opens so many connections",
		},
	}
}

// controlPlaneRules returns the rules about etcd and the control plane. measured holds doctor's own evidence.
func (v *surveyResult) controlPlaneRules(measured []plan.Finding) []rule {
	// A slow disk explains a symptom only if etcd itself logged slow syncs on that host.
	etcdConfirms := func(e, _ plan.Finding) bool {
		return slices.ContainsFunc(measured,
			func(m plan.Finding) bool { return m.Host == e.Host && m.Is(condition.SlowSyncs) })
	}

	return []rule{
		{
			name: "the database of etcd is full", title: "the etcd database is full",
			errors:   reasons{condition.DatabaseFull},
			explains: symptomIs(condition.DatabaseFull),
			remedy: "Run \"kubewright apply\" to compact and defragment the database and disarm the alarm. For an " +
				"external etcd, \"kubewright status\" shows the commands",
		}, {
			name:     "a static Pod has a second manifest",
			findings: reasons{condition.DuplicateManifest},
			explains: both(sameHost, sameSubject),
			remedy: "Run \"kubewright apply\" to move the duplicate aside. Keep backups of manifests outside the " +
				"directory: the kubelet reads every file in it as a Pod manifest, regardless of its extension",
		}, {
			name: "the disk of etcd is slow", title: "the etcd disk is slow",
			measured: reasons{condition.SlowSyncs, condition.SlowDisk},
			explains: both(etcdConfirms, either(v.costsQuorum(), symptomIs(condition.EtcdTimeout),
				both(program(facts.MainEtcd), symptomIs(condition.NotReady, condition.DeadlineExceeded)))),
			remedy: "Give etcd a dedicated SSD, and check what else writes to this disk. A slow disk makes etcd " +
				"lose its leader, and the API hangs for seconds",
		}, {
			name: "certificates ran out", title: "certificates are expired or invalid",
			errors:   reasons{condition.CertificateExpired},
			only:     hasHost,
			explains: onHost(condition.CertificateExpired, condition.CertificateRejected),
			remedy: "Run \"kubewright apply\" to renew the certificates that Kubewright issued. Kubelets renew " +
				"their own; if one does not, \"journalctl -u kubelet\" shows why",
		},
	}
}

// nodeStateRules returns the rules about what keeps a node's runtime or kubelet from working.
func nodeStateRules() []rule {
	return []rule{
		{
			name:     "the store of the container runtime is corrupt",
			findings: reasons{condition.CorruptStore},
			only:     func(f plan.Finding) bool { return f.Reason != condition.RuntimeDown }, // that is its symptom
			explains: either(needsRuntime, onHost(condition.PodStartFailed)),
		}, {
			name:     "images are corrupt",
			findings: reasons{condition.CorruptImage},
			explains: onHost(condition.ExecFailed),
		}, {
			name:     "the kubelet's state files are damaged",
			findings: reasons{condition.CorruptKubeletState},
			explains: needsKubelet,
		}, {
			name:     "a file on the host gives a service a wrong flag",
			errors:   reasons{condition.WrongFlag},
			only:     func(f plan.Finding) bool { return f.Cause == "" }, // other errors mention flags too
			explains: needsService,
		}, {
			name:     "a process is suspended",
			errors:   reasons{condition.Suspended},
			explains: needsService,
		}, {
			name:     "leases of Pod addresses are leaked or lost",
			findings: reasons{condition.LeasesLeaked, condition.LeasesLost},
			explains: either(both(evidenceIs(condition.LeasesLeaked), onHost(condition.NoPodAddress)),
				both(evidenceIs(condition.LeasesLost), onHost(condition.DuplicatePodAddress))),
		},
	}
}

// apiRules returns the rules about objects that keep Kubernetes from admitting, scheduling or deleting others.
func apiRules() []rule {
	return []rule{
		{
			name:     "a webhook blocks requests",
			errors:   reasons{condition.BlockedByWebhook},
			findings: reasons{condition.WebhookUnavailable},
			explains: quotesWebhook,
		}, {
			name:   "a leader Lease cannot be acquired",
			errors: reasons{condition.ElectionBlocked},
		}, {
			name:     "the API rejects new Pods",
			errors:   reasons{condition.WebhookFailed, condition.PolicyBroken, condition.DependencyMissing},
			explains: both(inNamespace, symptomIs(condition.PodsRejected, condition.PodCreationFailed)),
		}, {
			name:     "no node accepts new Pods",
			errors:   reasons{condition.NoSchedulableNode},
			explains: symptomIs(condition.NodeCordoned, condition.NodesExcluded),
		}, {
			name:     "an aggregated API is not available",
			findings: reasons{condition.APIServiceDown},
			explains: quotesAPI,
		}, {
			name:     "a namespace is stuck in Terminating",
			findings: reasons{condition.NamespaceStuck},
			chained:  true,
			explains: inNamespace,
		},
	}
}

// nodeRules returns the rules about the services and Pods of a node. onPath links a failed probe from a Pod to evidence
// on the nodes at its ends.
func nodeRules(onPath link) []rule {
	return []rule{
		{
			name: "swap is back", title: "swap is on",
			measured: reasons{condition.SwapOn},
			explains: onHost(condition.SwapOn),
			remedy:   "Run \"kubewright apply\" to turn swap off permanently, and find out what turned it on",
		}, {
			name: "ports are taken", title: "ports are in use",
			measured: reasons{condition.PortInUse},
			errors:   reasons{condition.PortInUse},
			explains: onHost(condition.PortInUse, condition.BindFailed),
			remedy:   "Stop the processes that use the ports, or move them to other ports",
		}, {
			name: "the kernel lacks something", title: "the kernel lacks a module or a feature",
			measured: reasons{condition.NotSupported},
			explains: onHost(condition.NotSupported),
			remedy: "Use a kernel that has the missing module or feature. If the host is a container, load the " +
				"module on the machine that runs it",
		}, {
			name:     "IP forwarding is off",
			findings: reasons{condition.ForwardingOff},
			explains: onPath,
		}, {
			name: "kernel settings are overridden", title: "the host's configuration overrides kernel settings",
			measured: reasons{condition.KernelOverridden},
			remedy: "Remove these lines, and run \"kubewright apply\". To keep a value, set it in " +
				"hostPreparation.sysctls",
		}, {
			name: "no name server answers", title: "no DNS server responds",
			measured: reasons{condition.LookupFailed},
			explains: onHost(condition.LookupFailed),
			remedy: "Repair the DNS server, or list working ones in /etc/resolv.conf on the hosts. Until then, " +
				"external names do not resolve and each lookup takes seconds",
		}, {
			name:     "images are missing",
			measured: reasons{condition.ImageMissing},
			errors:   reasons{condition.ImagePullFailed, condition.ImageNotPullable},
			findings: reasons{condition.NodeLacksImage},
			explains: both(onHost(condition.NoContainers), either(namesProgram, lacksAllImages)),
			remedy: "Check the image name and that the registry is reachable (\"crictl pull\" on the host). " +
				"\"kubewright apply\" restores the images of the cluster's own components",
		},
	}
}

// networkRules returns the rules about the traffic of Pods. onPath links a failed probe from a Pod to evidence on the
// nodes at its ends.
func networkRules(onPath link) []rule {
	return []rule{
		{
			name: "a host's network overlaps the cluster's", title: "a host's network overlaps the Pod or Service CIDR",
			measured: reasons{condition.NetworkOverlap},
			explains: capturesTarget,
		}, {
			name:     "flannel's direct routes are missing",
			errors:   reasons{condition.FlannelRoutesMissing},
			explains: onPath,
		}, {
			name:     "the API rejects the token of an add-on",
			errors:   reasons{condition.TokenRejected},
			explains: onHost(condition.ServicesUnreachable),
		}, {
			name:     "a routing rule diverts Pod traffic",
			errors:   reasons{condition.RouteDiverted},
			explains: onPath,
		}, {
			name:   "a host has no route to Services",
			errors: reasons{condition.NoServiceRoute},
		}, {
			name: "there is no route between the Pods of some nodes", title: "no route between the Pods of some nodes",
			findings: reasons{condition.NoPodRoute},
			explains: onHost(condition.ClusterIPUnreachable),
			remedy: "Make sure that the network plugin, or the routers between the hosts, have a route to the Pod " +
				"CIDR of each node",
		}, {
			name: "a firewall keeps Pods from other nodes", title: "a firewall blocks Pod traffic between nodes",
			measured: reasons{condition.FirewallRule},
			errors:   reasons{condition.PacketsRejected},
			explains: either(onHost(condition.ClusterIPUnreachable), both(evidenceIs(condition.FirewallRule), onPath)),
			remedy: "Remove the rule, or allow traffic from Pods before it (\"nft list ruleset\" on the host). If " +
				"Docker set the FORWARD policy, \"kubewright apply\" allows that traffic",
		}, {
			name:   "the cluster's nftables rules were flushed",
			errors: reasons{condition.RulesFlushed},
			remedy: "Run \"kubewright apply\" to load the rules again",
		}, {
			name:     "nft crashes in kube-proxy and flannel",
			measured: reasons{condition.NftCrashes},
			explains: onHost(condition.ServicesUnreachable, condition.ClusterIPUnreachable, condition.ClusterDNSDown),
		}, {
			name:     "bridged traffic bypasses the rules of Services",
			measured: reasons{condition.BridgeBypassed},
			explains: onHost(condition.ServicesUnreachable, condition.ClusterDNSDown),
			remedy:   "Run \"kubewright apply\" to set the kernel parameter again",
		}, {
			name:      "Services do not work on some nodes",
			findings:  reasons{condition.ServicesUnreachable},
			isOutcome: true,
			remedy: "Check that kube-proxy is running on those nodes, and read its log (\"kubewright logs HOST " +
				"kube-proxy\"). Pods can reach each other but cannot reach any Service",
		}, {
			name: "the cluster's DNS does not answer Pods", title: "the cluster DNS does not respond to Pods",
			findings:  reasons{condition.ClusterDNSDown},
			isOutcome: true,
			remedy: "Check that CoreDNS is running, and read its log (\"kubectl -n kube-system logs -l " +
				"k8s-app=kube-dns\"). Pods can reach the rest of the network",
		}, {
			name:   "the upstream name servers do not respond",
			errors: reasons{condition.UpstreamDNSDown},
		}, {
			name:      "API servers cannot reach a kubelet",
			errors:    reasons{condition.KubeletUnreachable},
			isOutcome: true,
		},
	}
}
