package firewall

import (
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// DropRulesReport lists the firewall rules that block traffic between Pods. It reads nftables, which includes the rules
// of iptables-nft, and skips every rule with a condition that it does not understand. Its result is a list of strings.
type DropRulesReport struct {
	// Ranges holds the addresses between which Pod traffic flows: the Pod CIDRs and the nodes.
	Ranges []netip.Prefix `json:"ranges"`
	// Ports holds the UDP ports of the network plugin's tunnels.
	Ports []int `json:"ports,omitempty"`
}

// ID returns the same ID on every host.
func (r DropRulesReport) ID() resource.ID { return resource.ID{Kind: "drop-rules", Name: "machine"} }

// Limits of the result.
const (
	maxDropRules      = 10
	maxDropRuleLength = 300
)

var (
	// clusterRules matches the tables and chains of kube-proxy, the network plugins and Kubewright.
	clusterRules = regexp.MustCompile(`(?i)^(kube|cali|flannel|cilium)`)
	podLinks     = regexp.MustCompile(`^"?(cni0|flannel|cali|tunl0|vxlan)`)
	// dropRule captures the conditions of a rule that drops or rejects packets.
	dropRule = regexp.MustCompile(`^((?:[^"]|"[^"]*")*?)\b(?:drop|reject|xt target "?REJECT)\b`)
	// neutralWords matches the parts of a rule that do not select packets, or that a UDP port implies.
	neutralWords = regexp.MustCompile(`\b(counter|log( prefix "[^"]*")?|(meta l4proto|ip protocol) udp)( |$)`)
	ruleMatch    = regexp.MustCompile(`^(ip6? [sd]addr|[io]if(?:name)?|udp dport) (\S+) *`)
	passesOn     = regexp.MustCompile(`\b(accept|jump|goto|vmap|return)\b`)
)

// Look returns up to maxDropRules rules that block Pod traffic, each with its table and chain. It skips the nat tables
// and the cluster's own. It lists the tables one by one, because kube-proxy's table can be very large.
func (r DropRulesReport) Look(ctx context.Context, env *resource.Env) ([]string, error) {
	tables, err := env.Output(ctx, "nft", "list", "tables")
	if err != nil {
		return nil, err
	}

	list := []string{}
	for line := range strings.Lines(tables) {
		words := strings.Fields(line)
		if len(words) != 3 || words[0] != "table" {
			continue
		}
		family := words[1]
		name := words[2]
		if clusterRules.MatchString(name) || name == "nat" {
			continue
		}

		text, err := env.Output(ctx, "nft", "--stateless", "list", "table", family, name)
		if err != nil {
			return nil, err
		}
		for _, rule := range r.blockingRules(text) {
			list = append(list, fmt.Sprintf("table %s %s, %.*s", family, name, maxDropRuleLength, rule))
		}
	}
	return list[:min(len(list), maxDropRules)], nil
}

// blockingRules parses the output of "nft list table", and returns the rules that block Pod traffic, each with its
// chain. A drop rule with conditions counts if they select Pod traffic. A drop policy, or a drop rule without
// conditions, counts only in a forward chain, and only if no earlier rule may let new connections pass.
func (r DropRulesReport) blockingRules(table string) []string {
	var blocking []string
	var chain string
	// reachedByAll is true in a forward chain until a rule may let new connections pass. Up to that rule, all
	// forwarded connections reach the current line.
	var reachedByAll bool
	var dropPolicy bool
	for line := range strings.Lines(table) {
		line, _, _ = strings.Cut(strings.TrimSpace(line), ` comment "`)
		name, startsChain := strings.CutPrefix(line, "chain ")
		switch drop := dropRule.FindStringSubmatch(line); {
		case startsChain:
			chain = strings.TrimSuffix(name, " {")
			reachedByAll = false
			dropPolicy = false
		case chain == "" || clusterRules.MatchString(chain): // outside a chain, or in one of the cluster's own
		case strings.HasPrefix(line, "type "): // the header of a base chain
			reachedByAll = strings.Contains(line, " hook forward ")
			dropPolicy = strings.Contains(line, "policy drop")
		case line == "}": // the end of the chain, where its policy applies
			if reachedByAll && dropPolicy {
				blocking = append(blocking, "chain "+chain+": policy drop")
			}
			chain = ""
		case drop != nil:
			conditions := strings.TrimSpace(neutralWords.ReplaceAllString(drop[1], ""))
			dropsAll := conditions == "" && reachedByAll
			dropsPodTraffic := conditions != "" && r.selectsPods(conditions)
			if dropsAll || dropsPodTraffic {
				blocking = append(blocking, "chain "+chain+": "+line)
			}
		// A "ct state" rule usually accepts only established connections.
		case passesOn.MatchString(line) && !strings.HasPrefix(line, "ct state"):
			reachedByAll = false
		}
	}
	return blocking
}

// selectsPods reports whether traffic between Pods can meet all the conditions of a rule.
func (r DropRulesReport) selectsPods(conditions string) bool {
	for conditions != "" {
		m := ruleMatch.FindStringSubmatch(conditions)
		if m == nil || !r.matches(m[1], m[2]) {
			return false
		}
		conditions = conditions[len(m[0]):]
	}
	return true
}

// matches reports whether Pod traffic can meet one condition of a rule: a UDP port, an interface name, or an address or
// CIDR.
func (r DropRulesReport) matches(field, value string) bool {
	switch {
	case field == "udp dport":
		port, err := strconv.Atoi(value)
		return err == nil && slices.Contains(r.Ports, port)
	case !strings.HasSuffix(field, "addr"): // an interface
		return podLinks.MatchString(value)
	}
	if a, err := netip.ParseAddr(value); err == nil {
		value = netip.PrefixFrom(a, a.BitLen()).String()
	}
	p, err := netip.ParsePrefix(value)
	return err == nil && slices.ContainsFunc(r.Ranges, p.Overlaps)
}
