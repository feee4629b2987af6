package gather

import (
	"cmp"
	"errors"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/probe/bgpsession"
)

// nodeRange matches a node's Pod CIDR in flannel's subnet file and in the routed plugin's configuration.
var nodeRange = regexp.MustCompile(`(?:_SUBNET=|"subnet":\s*")([0-9a-f.:]+/\d+)`)

// ownFlannelMark distinguishes Kubewright's CNI configuration from flannel's own, which has the same name. It also
// matches after an installer has sorted the keys, and has changed the layout.
var ownFlannelMark = regexp.MustCompile(`"forceAddress":\s*true,\s*("hairpinMode":\s*true,\s*)?"ipMasq":\s*false`)

// podNetwork returns the state of a node's Pod network. Every plan needs it, so it starts no program, and queries
// neither the runtime nor the API.
func (g *gatherer) podNetwork(k facts.Kubernetes, links []netlink.Link, routes []netlink.Route) facts.PodNetwork {
	network := facts.PodNetwork{Parts: append(ruleParts(), calicoRoutes(k.Calico, routes)...)}
	g.podSettings(&network, k, links)
	network.PublicPeers = g.exists(facts.VXLANPeersDir)
	if ownFlannelMark.MatchString(g.readConfigs(facts.CNIDir + "/10-flannel.conflist")) {
		network.Parts = append(network.Parts, facts.OwnFlannel)
	}

	if slices.ContainsFunc(routes, isGuard) {
		network.Parts = append(network.Parts, facts.WireGuardGuard)
	}
	network.WireGuardPorts = g.wireGuardPorts(links)

	network.CalicoMTU, _ = strconv.Atoi(strings.TrimSpace(g.readConfigs("/var/lib/calico/mtu"))) // 0 without Calico

	// Read the node's Pod CIDRs from the configuration of the routed plugin or of flannel.
	configuration := cmp.Or(g.readConfigs(facts.CNIDir+"/"+facts.RoutedConflist),
		g.readConfigs(facts.FlannelSubnetFile))
	for _, match := range nodeRange.FindAllStringSubmatch(configuration, 2) { // one for each IP family
		if r, err := netip.ParsePrefix(match[1]); err == nil {
			network.Ranges = append(network.Ranges, r.Masked())
		}
	}

	mtus := map[int]int{}
	for _, l := range links {
		mtus[l.Attrs().Index] = l.Attrs().MTU
	}

	for _, l := range links {
		switch name := l.Attrs().Name; name {
		case facts.VXLANLink, facts.VXLANLinkV6:
			if v, ok := l.(*netlink.Vxlan); ok {
				network.Tunnels = append(network.Tunnels,
					facts.Tunnel{Name: name, Port: v.Port, MTU: v.MTU, ParentMTU: mtus[v.VtepDevIndex]})
				peers, _ := g.env.Kernel.TunnelPeers(name) // the filter's probe reports errors
				network.PublicPeers = network.PublicPeers || slices.ContainsFunc(peers, facts.IsPublic)
			}
		case "kube-ipvs0":
			network.Parts = append(network.Parts, facts.ProxyIPVS)
		case "cni0": // a secondary network may use this name too, so require a route to the node's Pod CIDR
			if slices.ContainsFunc(routes, func(r netlink.Route) bool {
				return r.LinkIndex == l.Attrs().Index && slices.Contains(network.Ranges, prefixOf(r.Dst))
			}) {
				network.Parts = append(network.Parts, facts.PodBridge)
			}
		}
	}

	// The kubelet's directories of Pods and containers show whether kube-proxy and MetalLB have Pods here.
	dir := path.Join(cmp.Or(k.KubeletRoot, "/var/lib/kubelet"), "pods")
	pods, _ := g.env.Files.List(dir) // missing until the kubelet has started
	hasContainer := func(name string) bool {
		return slices.ContainsFunc(pods,
			func(uid string) bool { return g.exists(path.Join(dir, uid, "containers", name)) })
	}
	if hasContainer("kube-proxy") {
		network.Parts = append(network.Parts, facts.ProxyPod)
	}
	if hasContainer("speaker") { // listing the sockets is slow on a busy node
		network.BGPRouters, _ = bgpsession.Accepted(g.env) // a session that is unknown does not count
	}
	return network
}

func isGuard(r netlink.Route) bool {
	return r.Type == unix.RTN_BLACKHOLE && r.Priority == facts.GuardMetric
}

// wireGuardPorts returns the ports of the WireGuard interfaces among links, by name.
func (g *gatherer) wireGuardPorts(links []netlink.Link) map[string]int {
	ports := map[string]int{}
	for _, l := range links {
		if l.Type() != "wireguard" {
			continue
		}
		if device, err := g.env.Kernel.WireGuard(l.Attrs().Name); err == nil { // it may have been deleted since
			ports[l.Attrs().Name] = device.Port
		}
	}
	return ports
}

// calicoRoutes returns the kinds of routes that lead into Calico's IP pools.
func calicoRoutes(record *facts.Calico, routes []netlink.Route) (parts []facts.NetworkPart) {
	if record == nil {
		return nil
	}

	kinds := map[netlink.RouteProtocol]facts.NetworkPart{
		unix.RTPROT_BIRD: facts.CalicoBGPRoutes, felixProtocol: facts.CalicoVXLANRoutes}
	for cidr := range record.BlockSizes {
		pool, _ := netip.ParsePrefix(cidr) // an invalid prefix contains nothing
		for _, r := range routes {
			if part, known := kinds[r.Protocol]; known && pool.Contains(prefixOf(r.Dst).Addr()) {
				parts = append(parts, part)
			}
		}
	}
	slices.Sort(parts)
	return slices.Compact(parts)
}

// ruleParts returns the sets of packet rules that are loaded. It looks up one typical chain of each set, because a
// list of all chains grows with the number of Services.
func ruleParts() (parts []facts.NetworkPart) {
	for _, c := range []struct {
		part                  facts.NetworkPart
		table4, table6, chain string
	}{
		{facts.FlannelNFTables, "flannel-ipv4", "flannel-ipv6", "forward"},
		{facts.FlannelIPTables, "filter", "filter", "FLANNEL-FWD"},
		{facts.FlannelMasquerades, "flannel-ipv4", "flannel-ipv6", "postrtg"},
		{facts.FlannelMasquerades, "nat", "nat", "FLANNEL-POSTRTG"},
		{facts.ProxyNFTables, "kube-proxy", "kube-proxy", "services"},
		{facts.ProxyIPTables, "filter", "filter", "KUBE-EXTERNAL-SERVICES"},
	} {
		if hasChain(unix.NFPROTO_IPV4, c.table4, c.chain) || hasChain(unix.NFPROTO_IPV6, c.table6, c.chain) {
			parts = append(parts, c.part)
		}
	}
	return parts
}

// hasChain reports whether an nftables chain is known to exist.
func hasChain(family uint8, table, chain string) bool { return queryChain(family, table, chain) == nil }

// lacksNftables reports whether the kernel rejects nftables requests as unknown. Unlike a search for the module, this
// also works in a container.
func lacksNftables() bool {
	err := queryChain(unix.NFPROTO_IPV4, "filter", "FORWARD")
	return errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EPROTONOSUPPORT)
}

// queryChain returns the kernel's error for a request for an nftables chain.
func queryChain(family uint8, table, chain string) error {
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_GETCHAIN, 0)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: family})
	request.AddData(nl.NewRtAttr(unix.NFTA_CHAIN_TABLE, nl.ZeroTerminated(table)))
	request.AddData(nl.NewRtAttr(unix.NFTA_CHAIN_NAME, nl.ZeroTerminated(chain)))
	_, err := request.Execute(unix.NETLINK_NETFILTER, 0)
	return err
}
