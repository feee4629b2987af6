package firewall

import (
	"context"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/resource"
)

// reloadWarning names the rules in firewalld's zones that a reload would discard, if there are any. It ignores errors,
// because the plan warns about every reload in general terms.
func reloadWarning(ctx context.Context, env *resource.Env) (warning, remedy string) {
	runtimeZones, err := env.Output(ctx, firewallCmd, "--list-all-zones")
	if err != nil {
		return "", ""
	}
	permanentZones, err := env.Output(ctx, firewallCmd, "--permanent", "--list-all-zones")
	if err != nil {
		return "", ""
	}

	permanent := zoneRules(permanentZones)
	isPermanent := func(rule string) bool { return slices.Contains(permanent, rule) }
	lost := slices.DeleteFunc(zoneRules(runtimeZones), isPermanent)
	if len(lost) == 0 {
		return "", ""
	}
	return "reloading firewalld discards these runtime-only rules: " + words.Join(lost, 10),
		`To keep them, first run "firewall-cmd --runtime-to-permanent" on the host`
}

// zoneRules returns the rules in the output of --list-all-zones that can admit a connection: "ssh in zone public".
func zoneRules(listing string) (rules []string) {
	inZone := ""
	for line := range strings.Lines(listing) {
		switch fields := strings.Fields(line); {
		case len(fields) == 0: // a blank line
		case strings.HasPrefix(line, fields[0]): // a line that is not indented starts a zone
			inZone = " in zone " + fields[0]
		case fields[0] == "rule":
			rules = append(rules, strings.Join(fields, " ")+inZone)
		case slices.Contains([]string{"sources:", "services:", "ports:", "protocols:", "source-ports:"}, fields[0]):
			for _, value := range fields[1:] {
				rules = append(rules, value+inZone)
			}
		}
	}
	return rules
}
