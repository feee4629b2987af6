// Package podnetwork repairs and removes a node's part of the Pod network: links, routes, rules and address leases. It
// does not install the network plugin.
package podnetwork

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// anyLabels makes CRI.Pods list all sandboxes, whatever their labels.
var anyLabels map[string]string

// Leftovers represents the network state that the kubelet, kube-proxy and network plugins create on a machine and
// leave behind when they stop. It only cleans up; there is nothing to apply. A machine has one such resource.
type Leftovers struct {
	// Links lists network interfaces.
	Links []string `json:"links,omitempty"`
	// Ranges lists the Pod CIDRs whose routes are removed.
	Ranges []string `json:"ranges,omitempty"`
	// Tables lists nftables tables with their family: "ip kube-proxy".
	Tables []string `json:"tables,omitempty"`
	// Chains lists prefixes of iptables chain names: "KUBE-". An entry that ends with a colon is a prefix of rule
	// comments.
	Chains []string `json:"chains,omitempty"`
	// Cleanup is an optional command that removes any other state.
	Cleanup []string `json:"cleanup,omitempty"`
}

// ID returns the same ID on every host.
func (Leftovers) ID() resource.ID { return resource.ID{Kind: "pod-network", Name: "kubelet"} }

// Observe reports which interfaces already exist, and whether the sysctl route_localnet is already on. If they predate
// Kubewright, they belong to other software, and Empty leaves them alone.
func (n Leftovers) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	links, err := env.Kernel.Links()
	if err != nil {
		return resource.Observed{}, fmt.Errorf("listing network interfaces: %w", err)
	}

	o := resource.Observed{State: resource.Absent, Values: map[string]string{}}
	for _, l := range n.Links {
		if slices.Contains(links, l) {
			o.State = resource.Present
			o.Values[l] = "yes"
		}
	}

	if routesLocalnet(env) {
		o.Values[routeLocalnet] = "1"
	}
	return o, nil
}

// routeLocalnet lets other hosts reach this one's loopback addresses. In iptables mode, kube-proxy turns it on, and
// adds a rule to the chain KUBE-FIREWALL that drops such packets.
const routeLocalnet = "net.ipv4.conf.all.route_localnet"

func routesLocalnet(env *resource.Env) bool {
	value, err := env.Kernel.Sysctl(routeLocalnet)
	return err == nil && strings.TrimSpace(value) == "1"
}

// Diff reports no changes.
func (Leftovers) Diff(resource.Observed) []resource.Change { return nil }

// Apply does nothing.
func (Leftovers) Apply(context.Context, *resource.Env, resource.Observed) error { return nil }

// Undo calls Empty.
func (n Leftovers) Undo(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	return n.Empty(ctx, env, previous)
}

// Empty removes the interfaces, routes and rules. If any of the interfaces predates Kubewright, it removes nothing,
// because the rules then belong to other software too.
func (n Leftovers) Empty(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	if previous.State == resource.Present {
		return nil
	}

	// Undo kube-proxy's route_localnet before its firewall rule is removed, so that services on loopback are never
	// exposed. A setting that predates Kubewright stays.
	if slices.Contains(n.Chains, "KUBE-") && previous.Values[routeLocalnet] == "" && routesLocalnet(env) {
		if err := env.Kernel.SetSysctl(routeLocalnet, "0"); err != nil {
			return fmt.Errorf("turning %s off: %w", routeLocalnet, err)
		}
	}
	if len(n.Cleanup) > 0 {
		// A failure is only reported, because the command also fails when there is nothing to clean up.
		if _, err := env.Output(ctx, n.Cleanup[0], n.Cleanup[1:]...); err != nil {
			env.ReportProgress(err.Error())
		}
	}

	for _, l := range n.Links {
		if err := env.Kernel.RemoveLink(l); err != nil {
			return fmt.Errorf("removing network interface %s: %w", l, err)
		}
	}

	for _, r := range n.Ranges {
		to, err := netip.ParsePrefix(r)
		if err != nil {
			return err
		}
		if err := env.Kernel.RemoveRoutes(to); err != nil {
			return fmt.Errorf("removing routes to %s: %w", to, err)
		}
	}

	if err := n.removeChains(ctx, env); err != nil {
		return err
	}
	return n.removeTables(ctx, env)
}

// iptablesPrograms lists every iptables variant that may be installed. The nft and legacy backends cannot see each
// other's rules, and a name without a suffix uses one of the two.
var iptablesPrograms = []string{"iptables-nft", "iptables-legacy", "iptables", "ip6tables-nft", "ip6tables-legacy",
	"ip6tables"}

// removeChains removes the iptables chains, their rules, and the rules in other chains that jump to them.
func (n Leftovers) removeChains(ctx context.Context, env *resource.Env) error {
	for _, program := range iptablesPrograms {
		saved, err := env.Output(ctx, program+"-save")
		if errors.Is(err, fs.ErrNotExist) {
			continue // this variant is not installed
		}
		if err != nil {
			return err
		}

		removal := chainsRemoval(saved, n.Chains)
		if removal == "" {
			continue
		}
		o, err := env.Exec.Run(ctx, resource.Command{Name: program + "-restore",
			Args: []string{"--noflush", "--wait=5"}, Stdin: strings.NewReader(removal)})
		if err != nil {
			return fmt.Errorf("running %s-restore: %w", program, err)
		}
		if o.Code != 0 {
			return fmt.Errorf("%s-restore could not remove rules: %s", program, o.Last())
		}
	}
	return nil
}

// chainsRemoval turns iptables-save(8) output into iptables-restore(8) input that removes the matching chains. It
// returns "" if no chain matches. The input first flushes the chains, then deletes the jumps to them, and then deletes
// the chains. A prefix that ends with a colon also selects the rules whose comment starts with it.
func chainsRemoval(saved string, prefixes []string) string {
	matches := func(chain string) bool {
		return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(chain, p) })
	}
	var input, flushChains, deleteRules, deleteChains strings.Builder
	for line := range strings.Lines(saved) {
		line = strings.TrimSpace(line)
		fields := strings.Fields(line)
		_, comment, _ := strings.Cut(line, `--comment "`)
		tag, _, tagged := strings.Cut(comment, ":")
		tagged = tagged && slices.Contains(prefixes, tag+":")
		switch {
		case strings.HasPrefix(line, "*"): // a table starts
			input.WriteString(line + "\n")
		case strings.HasPrefix(line, ":") && matches(fields[0][1:]): // a chain is declared
			flushChains.WriteString(fields[0] + " - [0:0]\n")
			deleteChains.WriteString("-X " + fields[0][1:] + "\n")
		// A rule in a chain that stays is deleted if it jumps to a matching chain or has a matching comment.
		case strings.HasPrefix(line, "-A ") && !matches(fields[1]) && (matches(target(fields)) || tagged):
			deleteRules.WriteString("-D " + strings.TrimPrefix(line, "-A ") + "\n")
		case line == "COMMIT": // the table ends
			input.WriteString(flushChains.String() + deleteRules.String() + deleteChains.String() + "COMMIT\n")
			flushChains.Reset()
			deleteRules.Reset()
			deleteChains.Reset()
		}
	}

	if !strings.Contains(input.String(), "\n-X ") {
		return ""
	}
	return input.String()
}

// target returns the chain that a rule jumps to.
func target(rule []string) string {
	for i, f := range slices.Backward(rule) {
		if (f == "-j" || f == "-g") && i+1 < len(rule) {
			return rule[i+1]
		}
	}
	return ""
}

// removeTables removes the listed nftables tables. It also removes empty iptables tables, which were created implicitly
// with their first rule.
func (n Leftovers) removeTables(ctx context.Context, env *resource.Env) error {
	listed, err := env.Output(ctx, "nft", "list", "tables")
	if errors.Is(err, fs.ErrNotExist) {
		return nil // nft is not installed
	}
	if err != nil {
		return err
	}

	for line := range strings.Lines(listed) {
		table, ok := strings.CutPrefix(strings.TrimSpace(line), "table ")
		if !ok {
			continue
		}
		family, name, _ := strings.Cut(table, " ")
		remove := slices.Contains(n.Tables, table)
		isIPTablesTable := (family == "ip" || family == "ip6") &&
			slices.Contains([]string{"filter", "nat", "mangle", "raw", "security"}, name)
		if isIPTablesTable {
			content, err := env.Output(ctx, "nft", "list", "table", family, name)
			if err != nil {
				return err
			}
			remove = remove || doesNothing(content)
		}

		if remove {
			if _, err := env.Output(ctx, "nft", "delete", "table", family, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// doesNothing reports whether a table, as listed by nft(8), contains only empty chains that accept all packets.
func doesNothing(table string) bool {
	for line := range strings.Lines(table) {
		line = strings.TrimSpace(line)
		switch {
		case line == "" || line == "}" || strings.HasPrefix(line, "#"):
		case strings.HasPrefix(line, "table ") || strings.HasPrefix(line, "chain "):
		case strings.HasPrefix(line, "type ") && strings.HasSuffix(line, "policy accept;"):
		default:
			return false
		}
	}
	return true
}
