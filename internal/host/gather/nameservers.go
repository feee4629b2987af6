package gather

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

const (
	resolvConf = "/etc/resolv.conf"
	// wildcardTime is the timeout for the wildcard check. A dead name server adds this delay to each inspection of a
	// host that has search domains.
	wildcardTime = 500 * time.Millisecond
)

// nameServers returns the name servers in /etc/resolv.conf.
func (g *gatherer) nameServers() []string { return parseResolvConf(g.text(resolvConf)).Servers }

// dns returns the DNS configuration that Pods would inherit from the host. usesResolved is true if the host runs
// systemd-resolved.
func (g *gatherer) dns(usesResolved bool) facts.DNS {
	file := resolvConf
	if usesResolved {
		file = facts.ResolvedConf
	}
	d := parseResolvConf(g.text(file))
	if d.Loops() {
		d.Forwarders = facts.DNS{Servers: g.forwarders()}.Reachable()
	}
	d.Wildcards = g.wildcards(d.Search)
	d.LeavesOut = len(parseResolvConf(g.text(facts.PodsResolvConf)).Wildcards) > 0
	return d
}

// wildcards returns the domains that have a wildcard record, that is, that resolve a made-up name. If a query fails,
// the domain keeps its previous status, because a lost packet must not restart the kubelet.
func (g *gatherer) wildcards(domains []string) []string {
	ctx, cancel := context.WithTimeout(g.ctx, wildcardTime)
	defer cancel()
	var list []string
	for _, domain := range domains {
		found, err := g.env.Measure.Resolves(ctx, "kubewright.invalid."+strings.TrimSuffix(domain, ".")+".")
		if found || (err != nil && slices.Contains(parseResolvConf(g.text(facts.PodsResolvConf)).Wildcards, domain)) {
			list = append(list, domain)
		}
	}
	return list
}

// parseResolvConf parses resolv.conf(5).
func parseResolvConf(text string) facts.DNS {
	var d facts.DNS
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) < 2 {
			continue
		}

		switch words[0] {
		case "nameserver":
			d.Servers = append(d.Servers, words[1])
		case "search":
			d.Search = words[1:]
		case "options":
			d.Options = append(d.Options, words[1:]...)
		case facts.WildcardMark: // Kubewright's own comment, which lists the wildcard domains
			d.Wildcards = words[1:]
		}
	}
	return d
}

// forwarders returns the upstream servers of NetworkManager, dnsmasq and unbound. Entries for a single domain or a
// nonstandard port are returned as written, and do not parse as plain addresses.
func (g *gatherer) forwarders() []string {
	resolvConfs := g.readConfigs("/run/NetworkManager/no-stub-resolv.conf", "/run/dnsmasq/resolv.conf")
	list := parseResolvConf(resolvConfs).Servers
	for line := range strings.Lines(g.readConfigs("/etc/dnsmasq.conf", "/etc/dnsmasq.d")) {
		switch key, value := setting(line, "="); key {
		case "server":
			list = append(list, value)
		case "resolv-file":
			list = append(list, parseResolvConf(g.readConfigs(value)).Servers...)
		}
	}

	zone := ""
	unbound := g.readConfigs("/etc/unbound/unbound.conf", "/etc/unbound/unbound.conf.d", "/etc/unbound/conf.d")
	for line := range strings.Lines(unbound) {
		switch key, value := setting(line, ":"); {
		case key == "name":
			zone = value
		case key == "forward-addr" && zone == ".": // only the root zone forwards all queries
			list = append(list, value)
		}
	}
	return list
}
