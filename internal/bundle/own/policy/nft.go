package policy

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"sigs.k8s.io/knftables"
)

// tableName is the name of the enforcer's table in each IP family.
const tableName = "kubewright_policy"

// nftTime limits one run of nft.
const nftTime = time.Minute

// nft changes and reads the enforcer's tables.
type nft struct{ path string }

// replace swaps the tables for new ones in one transaction, so that no packet meets incomplete rules. rules holds the
// commands that fill them, and stamp identifies these rules for isIntact. With no rules, it deletes the tables.
func (n nft) replace(ctx context.Context, families []knftables.Family, rules, stamp string) error {
	_, err := n.run(ctx, replacement(families, rules, stamp), "-f", "-")
	return err
}

// accepts reports whether replace would succeed. It changes nothing.
func (n nft) accepts(ctx context.Context, families []knftables.Family, rules string) bool {
	_, err := n.run(ctx, replacement(families, rules, "check"), "--check", "-f", "-")
	return err == nil
}

// replacement returns the script for replace.
func replacement(families []knftables.Family, rules, stamp string) string {
	var script strings.Builder
	for _, f := range families {
		table := string(f) + " " + tableName
		// Add the table first, so that deleting it succeeds even if it does not exist.
		fmt.Fprintf(&script, "add table %s\ndelete table %[1]s\n", table)
		if rules != "" {
			fmt.Fprintf(&script, "add table %s\nadd chain %[1]s stamp\n", table)
			fmt.Fprintf(&script, "add rule %s stamp return comment %q\n", table, stamp)
		}
	}
	return script.String() + rules
}

// isIntact reports whether the tables still have the rules with this stamp. "nft flush ruleset", which is the first
// command in /etc/nftables.conf, deletes them.
func (n nft) isIntact(ctx context.Context, families []knftables.Family, stamp string) bool {
	for _, f := range families {
		const noInput = ""
		chain, err := n.run(ctx, noInput, "list", "chain", string(f), tableName, "stamp")
		if err != nil || !strings.Contains(chain, stamp) {
			return false
		}
	}
	return true
}

func (n nft) run(ctx context.Context, input string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, nftTime)
	defer cancel()

	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, n.path, args...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	if err != nil {
		const maxQuote = 500 // nft repeats an error for each line
		return "", fmt.Errorf("nft failed (%w): %.*s", err, maxQuote, strings.TrimSpace(stderr.String()))
	}
	return string(output), nil
}
