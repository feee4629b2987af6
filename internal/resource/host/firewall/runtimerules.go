package firewall

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// reloadTime limits a reload of firewalld, together with the restoration of its runtime-only rules.
const reloadTime = 5 * time.Minute

// zoneRule is a rule of a firewalld zone that can admit a connection.
type zoneRule struct {
	zone string
	// option is the argument of firewall-cmd that adds the rule, such as "--add-service=ssh".
	option string
}

// reloadKeepingRules reloads firewalld, and restores the zone rules that were not permanent. One of them may admit SSH.
func reloadKeepingRules(ctx context.Context, env *resource.Env) error {
	rules, err := runtimeOnlyRules(ctx, env)
	if err != nil {
		return err
	}

	// Only this process remembers the rules, so an interrupted run must still restore them.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reloadTime)
	defer cancel()
	_, err = env.Output(ctx, firewallCmd, "--reload")
	failures := []error{err} // a failed reload may have discarded the rules too
	for _, rule := range rules {
		if _, err := env.Output(ctx, firewallCmd, "--zone="+rule.zone, rule.option); err != nil {
			failures = append(failures, fmt.Errorf("restoring the runtime-only rule %s of zone %s after a reload of "+
				"firewalld: %w", rule.option, rule.zone, err))
		}
	}
	return errors.Join(failures...)
}

// runtimeOnlyRules returns the zone rules that a reload discards.
func runtimeOnlyRules(ctx context.Context, env *resource.Env) ([]zoneRule, error) {
	runtimeZones, err := env.Output(ctx, firewallCmd, "--list-all-zones")
	if err != nil {
		return nil, err
	}
	permanentZones, err := env.Output(ctx, firewallCmd, "--permanent", "--list-all-zones")
	if err != nil {
		return nil, err
	}

	permanent := zoneRules(permanentZones)
	isPermanent := func(rule zoneRule) bool { return slices.Contains(permanent, rule) }
	return slices.DeleteFunc(zoneRules(runtimeZones), isPermanent), nil
}

// zoneRules returns the rules in the output of --list-all-zones.
func zoneRules(listing string) (rules []zoneRule) {
	zone := ""
	for line := range strings.Lines(listing) {
		switch fields := strings.Fields(line); {
		case len(fields) == 0: // a blank line
		case strings.HasPrefix(line, fields[0]): // a line that is not indented starts a zone
			zone = fields[0]
		case fields[0] == "rule":
			rules = append(rules, zoneRule{zone, "--add-rich-rule=" + strings.TrimSpace(line)})
		case slices.Contains([]string{"sources:", "services:", "ports:", "protocols:", "source-ports:"}, fields[0]):
			kind := strings.TrimSuffix(fields[0], "s:")
			for _, value := range fields[1:] {
				rules = append(rules, zoneRule{zone, "--add-" + kind + "=" + value})
			}
		}
	}
	return rules
}
