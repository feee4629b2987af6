package network

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/host/vxlanfilter"
)

// The steps and files of the VXLAN filter.
const (
	vxlanFilterStep   = "VXLAN filter"
	vxlanPeersStep    = "VXLAN peers"
	vxlanRulesPath    = "/etc/kubewright/vxlan.nft"
	vxlanPeersProgram = "/usr/local/bin/kubewright-vxlan"
)

// VXLANFilter returns the component that drops packets to flannel's VXLAN port from Pods, and from public addresses
// that are not nodes. Calico's Felix has such rules for its own port.
func VXLANFilter() component.Component {
	return component.Component{Name: vxlanFilterStep, Steps: vxlanFilterSteps, Probes: vxlanFilterProbes}
}

// FiltersVXLAN reports whether the cluster's nodes get the VXLAN filter, provided that they can load it.
func FiltersVXLAN(c *cluster.Cluster) bool { return usesVXLAN(c) }

func podFamilies(c *cluster.Cluster) []vxlanfilter.Family {
	return lists.Map(cluster.Prefixes(c.Network.PodRanges),
		func(p netip.Prefix) vxlanfilter.Family { return vxlanfilter.FamilyOf(p.Addr()) })
}

func vxlanFilterProbes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	if !FiltersVXLAN(c) || !c.IsNode(h) {
		return nil
	}
	return []resource.Probe{vxlanfilter.Works{Families: podFamilies(c)}}
}

// vxlanFilterSteps returns the steps that load the filter on each reachable node. No other step waits for them.
func vxlanFilterSteps(in component.Context) (steps []plan.Step, findings []plan.Finding) {
	c := in.Cluster
	if !FiltersVXLAN(c) {
		return nil, nil
	}
	rules := files.NewFile(vxlanRulesPath, vxlanRules(c))
	tables := lists.Map(podFamilies(c), vxlanfilter.Family.Table)
	public := publicNodeAddresses(c)
	addresses := files.NewFile(vxlanfilter.AddressesFile,
		files.Header+": it follows the hosts of the cluster file.\n"+strings.Join(words.Strings(public), "\n")+"\n")
	// The executor's peers stand in for those of a node that has yet to join.
	hasPublicNodes := len(public) > 0 || in.Hosts[in.Executor].PodNetwork.PublicPeers

	for _, h := range in.Reachable(c.Nodes()) {
		if finding, unsupported := cannotFilter(in, h); unsupported {
			findings = append(findings, finding)
			continue
		}

		nft := hostimage.Nft(in, h)
		filter := plan.Step{StepID: plan.StepID{Host: h.Name, Name: vxlanFilterStep},
			Resources: firewall.NftablesRules(nft, vxlanfilter.Unit, "Rules for who may send to the VXLAN port", rules,
				tables...),
			Disruption: plan.Disruption{Rollout: in.Rollout(h)},
			Order:      plan.Order{Needs: []plan.Goal{component.Prepared(h.Name)}}}
		if hasPublicNodes || in.Hosts[h.Name].PodNetwork.PublicPeers {
			peers := vxlanPeers(h, nft, addresses)
			filter.Requires = []plan.Prerequisite{plan.After(peers.StepID)}
			steps = append(steps, peers)
		}
		steps = append(steps, filter)
	}
	return steps, findings
}

// cannotFilter returns a finding if a node cannot load the filter. The node then works without it.
func cannotFilter(in component.Context, h v1alpha1.Host) (finding plan.Finding, found bool) {
	f := in.Hosts[h.Name]
	finding = plan.Finding{Host: h.Name, Reason: condition.NotSupported,
		Message: "the VXLAN port is open to Pods and to all addresses, because "}
	switch {
	case f.NoNftables:
		finding.Message += "the kernel lacks nf_tables"
		finding.Remedy = "Install the modules for the running kernel"
	case slices.Contains(f.Lacks, facts.Nft) && !hostimage.Available(in.BundleOf(h)):
		finding.Message += "neither the host nor the bundle has nft"
		finding.Remedy = "Install the package nftables"
	default:
		return plan.Finding{}, false
	}
	return finding, true
}

// publicNodeAddresses returns the sorted public addresses from which the cluster file's nodes send VXLAN packets. They
// differ from flannel's peers if a Node announces another address, such as a floating IP.
func publicNodeAddresses(c *cluster.Cluster) (list []netip.Addr) {
	for _, h := range c.Nodes() {
		list = append(list, lists.Filter(c.PodFamilyAddresses(h), facts.IsPublic)...)
	}
	slices.SortFunc(list, netip.Addr.Compare)
	return list
}

// vxlanPeers returns the step that runs the service which allows the public addresses of nodes. The service follows
// flannel, so a node that joins, moves or leaves needs no apply on the other nodes. It also rereads the file of
// addresses, so a change there restarts nothing and takes no turn in a rollout.
func vxlanPeers(h v1alpha1.Host, nft string, addresses files.File) plan.Step {
	program := files.OwnProgram{Path: vxlanPeersProgram}
	unitFile := files.NewFile(facts.UnitDir+"/"+vxlanfilter.PeersUnit,
		files.Header+`: put more beside it with "systemctl edit".
[Unit]
Description=Public addresses of the nodes that may send to the VXLAN port
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStart=`+vxlanPeersProgram+` host-vxlan follow `+nft+`
Restart=always
RestartSec=2

CapabilityBoundingSet=CAP_NET_ADMIN
NoNewPrivileges=yes
ProtectHome=yes
ProtectSystem=strict
ReadWritePaths=`+vxlanfilter.PeersDir+`
RestrictAddressFamilies=AF_NETLINK AF_UNIX

[Install]
WantedBy=multi-user.target
`)
	return plan.Step{StepID: plan.StepID{Host: h.Name, Name: vxlanPeersStep},
		Resources: []resource.Resource{files.Directory{Path: vxlanfilter.PeersDir, Purge: true}, addresses, program,
			unitFile, systemd.Unit{Name: vxlanfilter.PeersUnit, Active: true, Enabled: true,
				RestartOn: []resource.ID{program.ID(), unitFile.ID()}}},
		Health: plan.Health{Ensures: []resource.Probe{systemd.UnitActive{Name: vxlanfilter.PeersUnit}}},
		Order:  plan.Order{Needs: []plan.Goal{component.Prepared(h.Name)}}}
}
