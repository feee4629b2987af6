package firewall

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// podPolicy is the name of the firewalld policy for traffic to Pods. firewalld allows at most 17 characters.
const podPolicy = "kubewright-pods"

// stockPolicies is the directory of firewalld's own policies. It exists since version 0.9, which introduced policies.
const stockPolicies = "/usr/lib/firewalld/policies"

// firewalldNoPolicy is the exit code of firewall-cmd(1) for a policy that it has not loaded (INVALID_POLICY).
const firewalldNoPolicy = 140

// FirewalldForwarding returns the resources that make firewalld forward traffic from any source to the given CIDRs: a
// policy file, and its activation. The policy names the CIDRs instead of the zone "trusted", which may also contain
// networks of the user.
func FirewalldForwarding(cidrs []string) []resource.Resource {
	var rules strings.Builder
	for _, c := range cidrs {
		fmt.Fprintf(&rules, "  <rule family=%q><destination address=%q/><accept/></rule>\n", firewalldFamily(c), c)
	}
	file := files.NewFile("/etc/firewalld/policies/"+podPolicy+".xml", `<?xml version="1.0" encoding="utf-8"?>
<policy target="CONTINUE">
  <description>Forwards traffic to Pods. Kubewright overwrites changes to this file.</description>
  <ingress-zone name="ANY"/>
  <egress-zone name="ANY"/>
`+rules.String()+"</policy>\n")
	return []resource.Resource{file, FirewalldPolicy{Destinations: cidrs}}
}

func firewalldFamily(cidr string) string {
	if strings.Contains(cidr, ":") {
		return "ipv6"
	}
	return "ipv4"
}

// FirewalldPolicy activates the policy file of FirewalldForwarding in a running firewalld. A stopped firewalld reads
// the file when it starts.
//
// Only a reload makes firewalld load a new policy. A reload discards runtime rules, and before version 2.0 it flushes
// iptables. Later changes and Undo therefore edit the loaded policy, which stays empty after Undo until the next
// reload.
type FirewalldPolicy struct {
	// Destinations lists the CIDRs to which traffic is forwarded.
	Destinations []string `json:"destinations"`
}

// ID identifies the resource by the name of the policy.
func (FirewalldPolicy) ID() resource.ID {
	return resource.ID{Kind: "firewalld-policy", Name: podPolicy}
}

// The names of the observed values. Both are missing unless a firewalld with support for policies is running.
const (
	policyLoaded = "loaded" // "yes" or "no"
	policyRules  = "rules"  // rich rules, one per line
)

// richRules returns the wanted rules as firewall-cmd prints them.
func (p FirewalldPolicy) richRules() []string {
	var rules []string
	for _, c := range p.Destinations {
		rules = append(rules, fmt.Sprintf("rule family=%q destination address=%q accept", firewalldFamily(c), c))
	}
	return rules
}

// Observe lists the rules of the loaded policy. The state is Absent if firewalld is missing, stopped or too old for
// policies, or has not loaded this policy. Only in the last case is policyLoaded "no", which causes a reload.
func (FirewalldPolicy) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	absent := resource.Observed{State: resource.Absent}
	switch _, err := env.Files.Stat(stockPolicies); {
	case errors.Is(err, fs.ErrNotExist):
		absent.Warning = "firewalld before 0.9 has no policies, so it may reject traffic from hosts to remote Pods"
		absent.Remedy = "Upgrade firewalld, or set hostPreparation.firewall: disable"
		return absent, nil
	case err != nil:
		return resource.Observed{}, err
	}

	out, err := env.Exec.Run(ctx,
		resource.Command{Name: firewallCmd, Args: []string{"--policy=" + podPolicy, "--list-rich-rules"}})
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && out.Code == firewalldStopped:
		return absent, nil
	case err != nil:
		return resource.Observed{}, fmt.Errorf("running %s: %w", firewallCmd, err)
	case out.Code == firewalldNoPolicy:
		absent.Values = map[string]string{policyLoaded: "no"}
		return absent, nil
	case out.Code != 0:
		return resource.Observed{}, fmt.Errorf("querying firewalld for the policy %s: %s", podPolicy, out.Last())
	}
	return resource.Observed{State: resource.Present,
		Values: map[string]string{policyLoaded: "yes", policyRules: strings.TrimSpace(out.Stdout)}}, nil
}

// compare returns the rules that a loaded policy lacks, and the rules that it has in excess.
func (p FirewalldPolicy) compare(o resource.Observed) (missing, extra []string) {
	if o.State != resource.Present {
		return nil, nil
	}

	// Start with all wanted rules, and strike off each one that the policy has.
	missing = p.richRules()
	for line := range strings.Lines(o.Value(policyRules)) {
		rule := strings.TrimSpace(line)
		if i := slices.Index(missing, rule); i >= 0 {
			missing = slices.Delete(missing, i, i+1)
		} else {
			extra = append(extra, rule)
		}
	}
	return missing, extra
}

// Diff returns the reload, or the rules to add and remove.
func (p FirewalldPolicy) Diff(o resource.Observed) []resource.Change {
	if o.Value(policyLoaded) == "no" {
		return []resource.Change{{What: "reload", Disturbs: true,
			Why: "firewalld loads a new policy only on a reload, which discards runtime-only settings other " +
				"than zone rules and, before firewalld 2.0, flushes iptables"}}
	}

	var changes []resource.Change
	missing, extra := p.compare(o)
	for _, rule := range missing {
		changes = append(changes, resource.Change{What: rule, Old: "absent", New: "present"})
	}

	if len(extra) > 0 {
		changes = append(changes, resource.Change{What: "other rules", Old: fmt.Sprint(len(extra)), New: "0"})
	}
	return changes
}

// Apply reloads firewalld if the policy is not loaded, and otherwise corrects the policy's rules.
func (p FirewalldPolicy) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	if o.Value(policyLoaded) == "no" {
		return reloadKeepingRules(ctx, env)
	}
	return p.correctRules(ctx, env, o)
}

// correctRules adds the missing rules to the loaded policy and removes all others, without a reload.
func (p FirewalldPolicy) correctRules(ctx context.Context, env *resource.Env, o resource.Observed) error {
	var edits []string
	missing, extra := p.compare(o)
	for _, rule := range missing {
		edits = append(edits, "--add-rich-rule="+rule)
	}

	for _, rule := range extra {
		edits = append(edits, "--remove-rich-rule="+rule)
	}

	for _, edit := range edits {
		if _, err := env.Output(ctx, firewallCmd, "--policy="+podPolicy, edit); err != nil {
			return err
		}
	}
	return nil
}

// Undo removes all rules from the loaded policy.
func (p FirewalldPolicy) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	o, err := p.Observe(ctx, env)
	if err != nil {
		return err
	}
	return FirewalldPolicy{}.correctRules(ctx, env, o)
}

// Empty calls Undo. It covers a firewalld that was stopped at first, and has loaded the policy since.
func (p FirewalldPolicy) Empty(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	return p.Undo(ctx, env, previous)
}
