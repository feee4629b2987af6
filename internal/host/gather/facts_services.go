package gather

import (
	"cmp"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	networkManager    = "NetworkManager.service"
	cloudSetupService = "nm-cloud-setup.service"
	cloudSetupTimer   = "nm-cloud-setup.timer"
	fapolicyd         = "fapolicyd.service"
)

// serviceUnits lists the units whose states gatherer.services needs.
var serviceUnits = []string{networkManager, cloudSetupService, cloudSetupTimer, fapolicyd}

// services returns the state of the host's services that can interfere with Kubernetes: NetworkManager, nm-cloud-setup
// and fapolicyd. units must hold the states of serviceUnits.
func (g *gatherer) services(units map[string]resource.UnitState) facts.Services {
	s := facts.Services{NetworkManager: g.used(networkManager, units)}
	for _, unit := range []string{cloudSetupService, cloudSetupTimer} {
		if g.used(unit, units) {
			s.CloudSetup = append(s.CloudSetup, unit)
		}
	}
	if g.used(fapolicyd, units) {
		// fapolicyd prefers fapolicyd.rules, the only file of older versions, to the rules compiled from rules.d.
		rules := cmp.Or(g.configText("/etc/fapolicyd/fapolicyd.rules"), g.configText("/etc/fapolicyd/compiled.rules"))
		s.Fapolicyd = parseFapolicyd(g.configText("/etc/fapolicyd/fapolicyd.conf"), rules)
	}
	return s
}

// parseFapolicyd parses fapolicyd.conf(5) and fapolicyd.rules(5). It returns the path prefixes that are allowed before
// the first deny rule, at most maxSettings in each list, or the zero value if fapolicyd denies nothing. If there are no
// rules, they may not be compiled yet, so fapolicyd counts as enforcing.
func parseFapolicyd(conf, rules string) facts.Fapolicyd {
	for line := range strings.Lines(conf) {
		if key, value := setting(line, "="); key == "permissive" && value == "1" {
			return facts.Fapolicyd{}
		}
	}

	policy := facts.Fapolicyd{Enforcing: true}
	hasAllowRule := false
	for line := range strings.Lines(rules) {
		words := strings.Fields(line)
		if len(words) > 0 && strings.HasPrefix(words[0], "deny") {
			return policy // the first matching rule decides, so later rules may never apply
		}
		if len(words) == 0 || !strings.HasPrefix(words[0], "allow") {
			continue
		}

		hasAllowRule = true
		// Only the form "allow perm=any SUBJECT : OBJECT" is understood.
		if len(words) != 5 || words[1] != "perm=any" || words[3] != ":" {
			continue
		}

		subject := words[2]
		object := words[4]
		if subject == "all" {
			policy.Objects = appendPrefixes(policy.Objects, object)
		}
		if object == "all" {
			policy.Subjects = appendPrefixes(policy.Subjects, subject)
		}
	}

	if hasAllowRule { // there are rules, but none denies
		return facts.Fapolicyd{}
	}
	return policy
}

// appendPrefixes appends the path prefixes that a rule's subject or object matches: "all" or "dir=/a/,/b/".
func appendPrefixes(list []string, field string) []string {
	if field == "all" {
		field = "dir=/"
	}
	dirs, isDir := strings.CutPrefix(field, "dir=")
	for dir := range strings.SplitSeq(dirs, ",") {
		if isDir && strings.HasPrefix(dir, "/") && len(dir) <= maxSettingLength && len(list) < maxSettings {
			list = append(list, dir)
		}
	}
	return list
}

// missingModules returns the netfilter modules that the kernel neither contains nor can load.
func (g *gatherer) missingModules() []string {
	var missing []string
	for _, name := range append([]string{facts.NftCompat, facts.IPSet}, facts.PolicyModules()...) {
		if name == facts.NftFibIPv6 && !g.exists("/proc/sys/net/ipv6") {
			continue // a kernel without IPv6 gets no rules for it
		}
		if state, err := g.env.Kernel.Module(name); err == nil && state == resource.ModuleMissing {
			missing = append(missing, name)
		}
	}
	return missing
}
