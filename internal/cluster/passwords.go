package cluster

import (
	"maps"
	"slices"
)

// Passwords returns the passwords and secret keys that Load has read, so that they can be removed from output.
func (c *Cluster) Passwords() []string {
	all := []string{c.StatisticsPassword, c.ProxyPassword, c.MonitoringPassword}
	all = slices.AppendSeq(all, maps.Values(c.RegistryPasswords))
	for _, r := range c.Registries {
		all = append(all, r.Password)
	}
	for _, s := range c.Stores {
		all = append(all, s.SecretKey, s.Token, s.ProxyPassword)
	}
	return slices.DeleteFunc(all, func(password string) bool { return password == "" })
}
