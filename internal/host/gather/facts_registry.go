package gather

import (
	"encoding/json"
	"regexp"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/host/registry"
)

// nodePassword matches an intact facts.RegistryPasswordFile: a result of rand.Text, and a line break.
var nodePassword = regexp.MustCompile(`^([A-Z2-7]{26,128})\n$`)

// registry returns the host's part in the cluster's own registry. A damaged file counts as missing, so that it is
// replaced and grants no access.
func (g *gatherer) registry() (r facts.Registry) {
	if match := nodePassword.FindSubmatch(g.content(facts.RegistryPasswordFile)); match != nil {
		r.NodePassword = string(match[1])
	}

	var settings registry.Settings
	if json.Unmarshal(g.content(registry.SettingsPath), &settings) != nil || settings.Host == "" {
		return r
	}
	r.Installed = true
	r.Public = !settings.Private && !settings.DeclaredPublic
	r.Mirrored = settings.Mirrored

	var users registry.Users
	if json.Unmarshal(g.content(registry.UsersPath), &users) != nil {
		return r
	}
	for name, user := range users {
		if user.Undecided {
			r.UndecidedUsers = append(r.UndecidedUsers, name)
		}
	}
	slices.Sort(r.UndecidedUsers)
	return r
}
