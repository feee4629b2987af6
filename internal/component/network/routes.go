package network

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// Route is a route to the Pods of a node.
type Route struct {
	Node string `json:"node"`
	// To is a Pod CIDR of the node.
	To netip.Prefix `json:"to"`
	// Via is the node's address in the same IP family.
	Via netip.Addr `json:"via"`
}

// Routes returns the routes to the nodes' Pod CIDRs, sorted by destination. missing holds an explanation for each route
// that cannot be determined.
func Routes(nodes []kubenode.NodeFound) (routes []Route, missing []string) {
	for _, node := range nodes {
		if len(node.PodRanges) == 0 {
			missing = append(missing, node.Name+" has no Pod CIDR yet")
		}

		for _, text := range node.PodRanges {
			to, err := netip.ParsePrefix(text)
			if err != nil {
				missing = append(missing, fmt.Sprintf("%s has the invalid Pod CIDR %q", node.Name, text))
				continue
			}
			via := cluster.AddressInFamily(node.Addresses, to.Addr())
			if !via.IsValid() {
				missing = append(missing, fmt.Sprintf("%s has no address in the IP family of its Pod CIDR %s",
					node.Name, to))
				continue
			}
			routes = append(routes, Route{Node: node.Name, To: to, Via: via})
		}
	}

	slices.SortFunc(routes, func(a, b Route) int {
		return cmp.Or(a.To.Addr().Compare(b.To.Addr()), a.To.Bits()-b.To.Bits())
	})
	return routes, missing
}

// RouteFormats returns the functions that print routes, by format name.
func RouteFormats() map[string]func(io.Writer, []Route) error {
	return map[string]func(io.Writer, []Route) error{"text": asTable, "ip": asCommands, "frr": asFRR, "bird": asBIRD,
		"json": asJSON}
}

func asTable(out io.Writer, routes []Route) error {
	t := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, "PODS\tVIA\tNODE")
	for _, r := range routes {
		fmt.Fprintf(t, "%s\t%s\t%s\n", r.To, r.Via, r.Node)
	}
	return t.Flush()
}

// asCommands prints idempotent ip-route(8) commands for a Linux router.
func asCommands(out io.Writer, routes []Route) error {
	return lines(out, routes, func(r Route) string {
		return fmt.Sprintf("ip %sroute replace %s via %s", ifIPv6(r, "-6 "), r.To, r.Via)
	})
}

// asFRR prints FRR static routes (https://docs.frrouting.org/en/latest/static.html). Cisco IOS does not accept the IPv4
// ones, because it requires netmasks.
func asFRR(out io.Writer, routes []Route) error {
	return lines(out, routes, func(r Route) string {
		ip := "ip"
		if r.To.Addr().Is6() {
			ip = "ipv6"
		}
		return fmt.Sprintf("%s route %s %s", ip, r.To, r.Via)
	})
}

// asBIRD prints one static protocol per IP family, for BIRD 2 and newer.
func asBIRD(out io.Writer, routes []Route) error {
	var b strings.Builder
	for _, family := range []string{"ipv4", "ipv6"} {
		familyRoutes := slices.DeleteFunc(slices.Clone(routes),
			func(r Route) bool { return r.To.Addr().Is4() != (family == "ipv4") })
		if len(familyRoutes) == 0 {
			continue
		}
		fmt.Fprintf(&b, "protocol static kubernetes_pods_%s {\n    %s;\n", family, family)
		for _, r := range familyRoutes {
			fmt.Fprintf(&b, "    route %s via %s; # %s\n", r.To, r.Via, r.Node)
		}
		b.WriteString("}\n")
	}
	_, err := io.WriteString(out, b.String())
	return err
}

func asJSON(out io.Writer, routes []Route) error {
	e := json.NewEncoder(out)
	e.SetIndent("", "  ")
	return e.Encode(append([]Route{}, routes...)) // print [] instead of null
}

func lines(out io.Writer, routes []Route, line func(Route) string) error {
	for _, r := range routes {
		if _, err := fmt.Fprintln(out, line(r)); err != nil {
			return err
		}
	}
	return nil
}

// ifIPv6 returns text for an IPv6 route, and "" otherwise.
func ifIPv6(r Route, text string) string {
	if r.To.Addr().Is6() {
		return text
	}
	return ""
}
