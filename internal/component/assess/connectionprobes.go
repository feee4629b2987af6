package assess

import (
	"net/netip"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// datagramTime limits how long a host waits for datagrams that have already been sent.
const datagramTime = 2 * time.Second

// Collect runs reports on hosts, and returns their results by host.
type Collect func(map[string][]resource.Report) map[string]resource.Found

// ProbeConnections tests connections. It returns those with a result from both ends, so a host that goes down meanwhile
// is not mistaken for a firewall.
func ProbeConnections(all []Connection, collect Collect) (results []Connection) {
	if tcp := lists.Filter(all, func(c Connection) bool { return c.Protocol == "tcp" }); len(tcp) > 0 {
		results = probeTCP(tcp, collect)
	}
	if udp := lists.Filter(all, func(c Connection) bool { return c.Protocol == "udp" }); len(udp) > 0 {
		results = append(results, probeUDP(udp, collect)...)
	}
	return results
}

// probeTCP dials each connection from its source host, and returns the connections whose two hosts both reported, with
// Failure set if the dial failed. It needs no listeners, because a refused connection has reached its host.
func probeTCP(connections []Connection, collect Collect) (results []Connection) {
	targets := map[string][]measure.Target{}
	for _, c := range connections {
		targets[c.From] = append(targets[c.From], measure.Target{At: c.At})
		// Query the destination too, even without targets, to learn whether it is up.
		if targets[c.To] == nil {
			targets[c.To] = []measure.Target{}
		}
	}

	reached := query(collect, targets, func(_ string, to []measure.Target) resource.ReportOf[[]measure.Reached] {
		return kernel.ReachReport{Targets: to}
	})
	for _, c := range connections {
		r, probed := lists.Find(reached[c.From], func(r measure.Reached) bool { return r.At == c.At })
		if _, destinationUp := reached[c.To]; destinationUp && probed {
			c.Failure = r.Why
			results = append(results, c)
		}
	}
	return results
}

// probeUDP opens one port on each receiver, sends the senders' names to it, and queries which names are missing. It
// returns the connections whose two hosts both reported, with Failure set if the name did not arrive.
func probeUDP(connections []Connection, collect Collect) (results []Connection) {
	ports := map[string]netip.AddrPort{}
	targets := map[string][]netip.AddrPort{}
	senders := map[string][]string{}
	for _, c := range connections {
		ports[c.To] = c.At
		senders[c.To] = append(senders[c.To], c.From)
		targets[c.From] = append(targets[c.From], c.At)
	}

	// Listen. The result is not needed, because only receivers that report in the last query are evaluated.
	query(collect, ports, func(_ string, at netip.AddrPort) resource.ReportOf[bool] {
		return kernel.ListenUDPReport{At: at}
	})
	sent := query(collect, targets, func(host string, to []netip.AddrPort) resource.ReportOf[bool] {
		return kernel.SendUDPReport{Text: host, To: to}
	})
	missing := query(collect, senders, func(_ string, names []string) resource.ReportOf[[]string] {
		return kernel.AwaitUDPReport{Texts: names, Limit: datagramTime}
	})
	for _, c := range connections {
		if names, listened := missing[c.To]; listened && sent[c.From] {
			if slices.Contains(names, c.From) {
				c.Failure = "no packet arrived"
			}
			results = append(results, c)
		}
	}
	return results
}

// query runs one report on each host that has an input, and returns the results of those that succeeded.
func query[Result, Input any](collect Collect, inputs map[string]Input,
	report func(host string, in Input) resource.ReportOf[Result]) map[string]Result {
	reports := map[string][]resource.Report{}
	results := map[string]Result{}
	for host, in := range inputs {
		reports[host] = []resource.Report{report(host, in)}
	}
	for host, hostResults := range collect(reports) {
		var result Result
		if failure := hostResults.Get(report(host, inputs[host]), &result); failure == "" {
			results[host] = result
		}
	}
	return results
}
