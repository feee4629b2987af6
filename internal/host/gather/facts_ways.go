package gather

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// endpointServices returns which services for the API endpoint the host has: a load balancer and a virtual IP.
func (g *gatherer) endpointServices() facts.EndpointServices {
	e := facts.EndpointServices{Balancer: g.exists(facts.UnitDir + "/" + facts.BalancerUnit),
		Address: g.exists(facts.UnitDir + "/" + facts.AddressUnit)}
	if e.Balancer {
		config := g.text(facts.BalancerConfig)
		e.Ports = boundPorts(config)
		e.APIServers = apiServers(config)
	}
	e.Packaged = slices.ContainsFunc([]string{facts.BalancerUnit, facts.AddressUnit}, func(unit string) bool {
		text := g.text(facts.UnitDir + "/" + unit)
		return text != "" && !strings.Contains(text, "\nRootDirectory=")
	})
	return e
}

// apiServers returns the addresses in the backend "apiservers" of an HAProxy configuration.
func apiServers(config string) []string {
	var addresses []string
	backend := ""
	for line := range strings.Lines(config) {
		switch fields := strings.Fields(line); {
		case len(fields) >= 2 && fields[0] == "backend":
			backend = fields[1]
		case len(fields) >= 3 && fields[0] == "server" && backend == "apiservers":
			addresses = append(addresses, fields[2])
		}
	}
	return addresses
}

// boundPorts returns, sorted, the ports on which an HAProxy configuration listens at addresses other than loopback.
func boundPorts(config string) []int {
	var ports []int
	for line := range strings.Lines(config) {
		fields := strings.Fields(line)
		if len(fields) < 2 || fields[0] != "bind" {
			continue
		}
		host, number, err := net.SplitHostPort(fields[1])
		if err != nil {
			continue
		}
		port, err := strconv.Atoi(number)
		address, addressErr := netip.ParseAddr(host) // fails for a wildcard, as in ":6443"
		isLoopback := addressErr == nil && address.IsLoopback()
		if err == nil && !isLoopback {
			ports = append(ports, port)
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}
