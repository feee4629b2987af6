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

// parseFapolicyd parses fapolicyd.conf(5) and fapolicyd.rules(5). If there are no rules, they may not be compiled yet,
// so fapolicyd counts as enforcing. Each list has at most maxSettings entries.
func parseFapolicyd(conf, rules string) facts.Fapolicyd {
	for line := range strings.Lines(conf) {
		if key, value := setting(line, "="); key == "permissive" && value == "1" {
			return facts.Fapolicyd{}
		}
	}

	f := facts.Fapolicyd{Enforcing: true}
	allows := false
	for line := range strings.Lines(rules) {
		words := strings.Fields(line)
		if len(words) > 0 && strings.HasPrefix(words[0], "deny") {
			return f
		}
		if len(words) == 0 || !strings.HasPrefix(words[0], "allow") {
			continue
		}

		allows = true
		if len(words) != 5 || words[1] != "perm=any" || words[3] != ":" {
			continue
		}

		subject := words[2]
		object := words[4]
		if subject == "all" {
			f.Objects = appendPrefixes(f.Objects, object)
		}
		if object == "all" {
			f.Subjects = appendPrefixes(f.Subjects, subject)
		}
	}

	if allows {
		return facts.Fapolicyd{}
	}
	return f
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
	for _, name := range []string{facts.NftCompat, facts.IPSet} {
		if state, err := g.env.Kernel.Module(name); err == nil && state == resource.ModuleMissing {
			missing = append(missing, name)
		}
	}
	return missing
}
