package v1alpha1

import (
	"cmp"
	"net/netip"
	"slices"
)

// defaultOpenFiles is the kernel's own limit (sysctl_nr_open in fs/file.c).
const defaultOpenFiles = 1_048_576

// setDefaults fills in unset fields. Each default is documented on its field. SSH settings that ~/.ssh/config can
// supply are left unset.
func (c *Cluster) setDefaults() {
	for i := range c.Hosts {
		h := &c.Hosts[i]
		h.SSH.Port = cmp.Or(h.SSH.Port, c.SSH.Port)
		h.SSH.User = cmp.Or(h.SSH.User, c.SSH.User)
		h.SSH.Key = cmp.Or(h.SSH.Key, c.SSH.Key)
		h.SSH.Bastion = cmp.Or(h.SSH.Bastion, c.SSH.Bastion)
		if _, err := netip.ParseAddr(h.Address); err == nil && len(h.InternalAddresses) == 0 {
			h.InternalAddresses = []string{h.Address}
		}
	}

	c.HostPreparation.setDefaults()
	if t := &c.TimeSync; t.Mode == "" {
		t.Mode = "leave"
		if len(t.Servers)+len(t.ServerHosts) > 0 {
			t.Mode = "chrony"
		}
	}

	c.TimeSync.ServerHosts = expandAll(c.TimeSync.ServerHosts)
	c.Etcd.Events.Hosts = expandAll(c.Etcd.Events.Hosts)
	c.Runtime.setDefaults()
	c.setKubernetesDefaults()
	c.setAddonDefaults()
	c.setApplicationDefaults()
	setFileDefaults(c.Files)
	c.setPoolDefaults()
}

// setDefaults fills in the unset fields of a hostPreparation section, of the cluster or of a pool.
func (p *HostPreparation) setDefaults() {
	if p.Hostname == nil {
		p.Hostname = new(true)
	}
	if p.ShareBundle == nil {
		p.ShareBundle = new(true)
	}
	if p.Swap == nil {
		p.Swap = new(false)
	}

	p.Firewall = cmp.Or(p.Firewall, Open)
	p.OpenFiles = cmp.Or(p.OpenFiles, defaultOpenFiles)
	p.JournalSize = cmp.Or(p.JournalSize, "1G")
}

func (r *Runtime) setDefaults() {
	r.Name = cmp.Or(r.Name, Containerd)
	r.Root = cmp.Or(r.Root, defaultRoot(r.Name))
	r.MaxConcurrentDownloads = cmp.Or(r.MaxConcurrentDownloads, 3)
}

func setFileDefaults(files []File) {
	for i, f := range files {
		files[i].Owner = cmp.Or(f.Owner, "root:root") // the default mode depends on the content
	}
}

// expandAll expands the ranges in a list of names. It ignores errors, which validation has already reported.
func expandAll(names []string) []string {
	var all []string
	for _, name := range names {
		list, _ := expand(name)
		all = append(all, list...)
	}
	return all
}

// setKubernetesDefaults fills in the defaults for the Kubernetes components and add-ons.
func (c *Cluster) setKubernetesDefaults() {
	c.Endpoint.Kind = cmp.Or(c.Endpoint.Kind, LocalEndpoint)
	c.Endpoint.Name = cmp.Or(c.Endpoint.Name, c.Endpoint.loadBalancerName(), "api."+c.Name+".internal")
	n := &c.Network
	if len(n.PodRanges) == 0 {
		n.PodRanges = []string{"10.244.0.0/16"}
	}
	if len(n.ServiceRanges) == 0 {
		n.ServiceRanges = []string{"10.96.0.0/16"}
	}

	n.NodeMask = cmp.Or(n.NodeMask, 24)
	n.NodeMaskIPv6 = cmp.Or(n.NodeMaskIPv6, 64)
	n.DNSDomain = cmp.Or(n.DNSDomain, "cluster.local")
	n.Plugin = cmp.Or(n.Plugin, Flannel)
	n.Flannel.Backend = cmp.Or(n.Flannel.Backend, VXLAN)
	if n.Flannel.Backend == WireGuard {
		n.Flannel.Port = cmp.Or(n.Flannel.Port, 51820)
	}
	n.Flannel.Port = cmp.Or(n.Flannel.Port, 8472)
	n.Calico.setDefaults(c)
	if n.Masquerade == nil {
		n.Masquerade = new(n.Plugin != Routed) // with routed, routers have routes to Pods
	}

	e := &c.Etcd
	e.Quota = cmp.Or(e.Quota, "8Gi")
	e.CompactionMode = cmp.Or(e.CompactionMode, "periodic")
	retentionByMode := map[string]string{"periodic": "8h", "revision": "10000"}
	e.CompactionRetention = cmp.Or(e.CompactionRetention, retentionByMode[e.CompactionMode])
	e.DataDir = cmp.Or(e.DataDir, "/var/lib/etcd")
	e.ClientPort = cmp.Or(e.ClientPort, 2379)
	e.PeerPort = cmp.Or(e.PeerPort, 2380)

	if e.Events.Wanted() {
		e.Events.ClientPort = cmp.Or(e.Events.ClientPort, 2382)
		e.Events.PeerPort = cmp.Or(e.Events.PeerPort, 2383)
		e.Events.DataDir = cmp.Or(e.Events.DataDir, "/var/lib/etcd-events")
	}
	if e.External.Wanted() {
		e.External.Prefix = cmp.Or(e.External.Prefix, "/registry")
	}

	c.APIServer.Port = cmp.Or(c.APIServer.Port, 6443)
	c.APIServer.setAdmissionDefaults()
	if c.Endpoint.Kind == ExternalEndpoint {
		c.Endpoint.Port = cmp.Or(c.Endpoint.Port, c.APIServer.Port)
	}
	if c.Endpoint.Kind == KeepalivedEndpoint {
		c.Endpoint.Keepalived.setDefaults(c)
	}

	c.Kubelet.MaxPods = cmp.Or(c.Kubelet.MaxPods, 110)
	c.Certificates.Algorithm = cmp.Or(c.Certificates.Algorithm, ECDSAP256)
	c.Upgrade.Soak = cmp.Or(c.Upgrade.Soak, "0s")
	c.Certificates.Validity = cmp.Or(c.Certificates.Validity, "8760h")
	c.Certificates.AuthorityValidity = cmp.Or(c.Certificates.AuthorityValidity, "87600h")
	c.Encryption.Provider = cmp.Or(c.Encryption.Provider, Secretbox)
	if len(c.Encryption.Resources) == 0 {
		c.Encryption.Resources = []string{"secrets"}
	}

	c.Audit.MaxAge = cmp.Or(c.Audit.MaxAge, 30)
	c.Audit.MaxBackup = cmp.Or(c.Audit.MaxBackup, 10)
	c.Audit.MaxSize = cmp.Or(c.Audit.MaxSize, 100)
	c.Registry.setDefaults(c)
	c.Backup.setDefaults(c.Name)
	c.Addons.CoreDNS.Replicas = cmp.Or(c.Addons.CoreDNS.Replicas, min(2, c.nodes()))
	c.Addons.MetricsServer.Replicas = cmp.Or(c.Addons.MetricsServer.Replicas, 1)
}

// setDefaults fills in the defaults for a keepalived endpoint. It is not called for other endpoint kinds.
func (k *Keepalived) setDefaults(c *Cluster) {
	if k.Role == "" {
		k.Role = ControlPlane
		if slices.ContainsFunc(c.Hosts, func(h Host) bool { return slices.Contains(h.Roles, LoadBalancer) }) {
			k.Role = LoadBalancer
		}
	}
	if a, err := netip.ParseAddr(c.Endpoint.Address); err == nil {
		bytes := a.AsSlice()
		// The default is the last byte of the virtual IP, or 1 if that is 0, which is not a valid router ID.
		k.RouterID = cmp.Or(k.RouterID, int(bytes[len(bytes)-1]), 1)
	}

	k.Interval = cmp.Or(k.Interval, "300ms")
	k.BalancerPort = cmp.Or(k.BalancerPort, 16443)
	if k.Statistics.Wanted() {
		k.Statistics.Port = cmp.Or(k.Statistics.Port, 9000)
	}
}

// loadBalancerName returns the DNS name of the external load balancer. It returns "" if the address is an IP address or
// if nodes do not use an external load balancer.
func (e Endpoint) loadBalancerName() string {
	if _, err := netip.ParseAddr(e.Address); err == nil || e.Kind != ExternalEndpoint || e.Local {
		return ""
	}
	return e.Address
}

// nodes returns the number of hosts that become Kubernetes nodes.
func (c *Cluster) nodes() int {
	n := 0
	for _, h := range c.Hosts {
		if c.isNode(h) {
			n++
		}
	}
	return n
}

// isNode reports whether a host becomes a Kubernetes node. Workers always do, and control plane hosts do unless they
// are standalone.
func (c *Cluster) isNode(h Host) bool {
	return slices.Contains(h.Roles, Worker) || (slices.Contains(h.Roles, ControlPlane) && !c.ControlPlane.Standalone)
}
