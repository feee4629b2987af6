package machines

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// allPeers, as one side of a simulated network partition, stands for all other machines and the container host.
const allPeers = "*"

// pair returns two machine names in sorted order, the form in which a network partition between them is stored.
func pair(a, b string) [2]string {
	if b < a {
		a, b = b, a
	}
	return [2]string{a, b}
}

// cutFrom returns the peers that a machine cannot reach.
func cutFrom(cuts [][2]string, name string) []string {
	var from []string
	for _, c := range cuts {
		switch name {
		case c[0]:
			from = append(from, c[1])
		case c[1]:
			from = append(from, c[0])
		}
	}
	return from
}

// trafficRules returns the nftables ruleset that implements network partitions on the machines' bridge. Each cut names
// two machines, or allPeers and a machine, that must not reach each other. ports maps machine names to bridge ports.
func trafficRules(cuts [][2]string, ports map[string]string) string {
	var forward, input, output strings.Builder
	drop := func(chain *strings.Builder, match string) { fmt.Fprintf(chain, "\t\t%s drop\n", match) }
	for _, cut := range cuts {
		portA := ports[cut[0]]
		portB := ports[cut[1]]
		switch {
		case portB == "" || (portA == "" && cut[0] != allPeers):
			continue // the machine no longer exists
		case cut[0] == allPeers: // pairs are sorted, so allPeers always comes first
			drop(&forward, fmt.Sprintf("iifname %q", portB))
			drop(&forward, fmt.Sprintf("oifname %q", portB))
			drop(&input, fmt.Sprintf("iifname %q", portB))
			drop(&output, fmt.Sprintf("oifname %q", portB))
		default:
			drop(&forward, fmt.Sprintf("iifname %q oifname %q", portA, portB))
			drop(&forward, fmt.Sprintf("iifname %q oifname %q", portB, portA))
		}
	}

	// Priority filter (-200) runs before br_netfilter, after which hooks of priority 0 are skipped (br_nf_hook_thresh
	// in net/bridge/br_netfilter_hooks.c). Declaring the table before deleting it makes the deletion succeed on the
	// first run too. The whole file is one transaction.
	return fmt.Sprintf(`table bridge cuts
delete table bridge cuts
table bridge cuts {
	chain forward {
		type filter hook forward priority filter;
%s	}
	chain input {
		type filter hook input priority filter;
%s	}
	chain output {
		type filter hook output priority filter;
%s	}
}
`, &forward, &input, &output)
}

// applyTraffic atomically replaces the bridge's nftables rules with the rules for the given network partitions.
func (s *Set) applyTraffic(cuts [][2]string) error {
	all, err := s.machines()
	if err != nil {
		return err
	}
	ports := map[string]string{}
	for _, m := range all {
		ports[m.Name] = m.port()
	}

	err = s.loadRules(trafficRules(cuts, ports))
	if err != nil && len(cuts) == 0 && probeBridgeRules() != nil {
		return nil // a kernel without bridge rules, such as WSL2's, has none to remove
	}
	return err
}

// loadRules loads an nftables ruleset in the set's network namespace.
func (s *Set) loadRules(rules string) error {
	nft := exec.Command("nsenter", "--net="+s.netnsPath(), "nft", "-f", "-")
	nft.Stdin = strings.NewReader(rules)
	var said bytes.Buffer
	nft.Stderr = &said
	if err := nft.Run(); err != nil {
		return fmt.Errorf("loading the nftables rules of the set's bridge: %w: %s", err, strings.TrimSpace(said.String()))
	}
	return nil
}

// reapplyTraffic updates the bridge's nftables rules if the machines' network exists. Otherwise the network partitions
// take effect when the machines next start.
func (s *Set) reapplyTraffic(st state) error {
	if _, err := os.Stat(s.netnsPath()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return s.applyTraffic(st.Cuts)
}

// withoutMachine returns the network partitions that do not involve the named machine.
func withoutMachine(cuts [][2]string, name string) [][2]string {
	return slices.DeleteFunc(slices.Clone(cuts), func(c [2]string) bool { return c[0] == name || c[1] == name })
}
