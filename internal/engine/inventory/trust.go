package inventory

import (
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// EtcdBelongsToUser reports whether etcd files on a host belong to the user and not to the cluster. A member of an
// external etcd may run on one of the cluster's hosts.
func EtcdBelongsToUser(c *cluster.Cluster, f facts.Host) bool {
	return c.Etcd.External.Wanted() && f.Kubernetes.Manifests[facts.MainEtcd+".yaml"] == ""
}

// CredibleFacts removes untrusted claims from the facts of the hosts, including hosts that are being removed. The
// stored host list (inventory) is accepted only from control-plane and etcd hosts in the cluster file.
func CredibleFacts(c *cluster.Cluster, reported map[string]facts.Host) map[string]facts.Host {
	hosts := make(map[string]facts.Host, len(reported))
	for name, f := range reported {
		f.Inventory = nil
		hosts[name] = f
	}

	for _, h := range c.CoreHosts() {
		if f := reported[h.Name]; f.Inventory != nil {
			f.Inventory = &facts.Inventory{Hosts: slices.DeleteFunc(slices.Clone(f.Inventory.Hosts), malformed),
				Removed: f.Inventory.Removed}
			hosts[h.Name] = f
		}
	}

	trusted := trustedHosts(c, hosts)
	for name, f := range hosts {
		if !trusted[name] {
			f.Kubernetes = f.Kubernetes.Untrusted()
			hosts[name] = f
		}
	}
	return hosts
}

// malformed reports whether an inventory entry cannot have come from a valid cluster file. Its values would otherwise
// reach SSH and the configuration files of other hosts.
func malformed(h facts.InventoryHost) bool {
	notOneWord := func(s string) bool {
		return strings.HasPrefix(s, "-") ||
			strings.ContainsFunc(s, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) })
	}
	notAnAddress := func(s string) bool {
		a, err := netip.ParseAddr(s)
		return err != nil || a.Zone() != ""
	}
	return h.Name == "" || slices.ContainsFunc([]string{h.Name, h.Address, h.User}, notOneWord) ||
		slices.ContainsFunc(h.InternalAddresses, notAnAddress)
}

// trustedHosts returns the names of the hosts that run a control plane or an etcd member according to the cluster file
// or to another trusted host. A host that loses such a role stays trusted until its member has been removed.
func trustedHosts(c *cluster.Cluster, hosts map[string]facts.Host) map[string]bool {
	trusted := map[string]bool{}
	var pending []string
	trust := func(name string) {
		if name != "" && !trusted[name] {
			trusted[name] = true
			pending = append(pending, name)
		}
	}

	for _, h := range slices.Concat(c.CoreHosts(), c.EventsEtcd().Hosts) {
		trust(h.Name)
	}

	nameByAddress := map[string]string{}
	inventory := Merged(hosts)
	for _, name := range slices.Sorted(maps.Keys(inventory)) {
		h := inventory[name]
		if h.Left {
			continue
		}
		if HadCoreRole(h) {
			trust(name)
		}
		for _, a := range h.InternalAddresses {
			nameByAddress[a] = name
		}
	}

	// The members of an external etcd belong to the user, so membership is no reason to trust a host.
	if c.Etcd.External.Wanted() {
		return trusted
	}

	// Also trust the hosts in the etcd member lists. The inventory is not enough: it shows a host's new roles before
	// its etcd member is removed, and does not record which hosts run the etcd for Events.
	for ; len(pending) > 0; pending = pending[1:] {
		names, addresses := etcdMembersKnownTo(hosts[pending[0]].Kubernetes)
		for _, name := range names {
			trust(name)
		}
		for _, a := range addresses {
			trust(nameByAddress[a])
		}
	}
	return trusted
}

// HadCoreRole reports whether an inventory entry is that of a control plane or etcd host.
func HadCoreRole(h facts.InventoryHost) bool {
	return slices.Contains(h.Roles, string(v1alpha1.ControlPlane)) || slices.Contains(h.Roles, string(v1alpha1.Etcd))
}

// etcdMembersKnownTo returns the etcd members that appear in a host's etcd member lists or in its API server's flags.
func etcdMembersKnownTo(k facts.Kubernetes) (names, addresses []string) {
	// A value of --etcd-servers-overrides has the form "/events#URL;URL".
	urls := strings.FieldsFunc(k.Settings[facts.EtcdServers]+","+k.Settings[facts.EtcdOverrides],
		func(r rune) bool { return strings.ContainsRune(",;#", r) })
	for _, m := range slices.Concat(k.Etcd.Members, k.Events.Members) {
		names = append(names, m.Name)
		urls = append(urls, m.PeerURLs...)
	}

	for _, s := range urls {
		if u, err := url.Parse(s); err == nil {
			addresses = append(addresses, u.Hostname())
		}
	}
	return names, addresses
}

// CoreHostHasCA reports whether a control plane or etcd host has the certificate of a CA. A copy that only workers have
// is never installed on other hosts.
func CoreHostHasCA(c *cluster.Cluster, hosts map[string]facts.Host, name string) bool {
	return slices.ContainsFunc(c.CoreHosts(), func(h v1alpha1.Host) bool {
		return hosts[h.Name].Kubernetes.CAs[name].Certificate != ""
	})
}
