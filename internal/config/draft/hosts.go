package draft

import (
	"errors"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/quorum"
)

// hostLayout is the list of hosts in the order of the file: control plane nodes, etcd hosts, then workers. Counts are
// in entries, and an entry may be a range.
type hostLayout struct {
	hosts    []Host
	internal []string // the internal address of each host, or "" if it needs none

	controlPlanes int
	etcdHosts     int
	alsoWorkers   bool   // the control plane nodes also have the worker role
	listedFirst   []Host // the hosts that would be control plane nodes in the user's order

	commonSSH v1alpha1.SSH
}

// newHostLayout orders and names the hosts, and assigns their roles.
func newHostLayout(in Input) (hostLayout, error) {
	if len(in.Hosts) == 0 {
		return hostLayout{}, errors.New("a cluster needs at least one host")
	}

	controlPlanes, alsoWorkers := Split(len(in.Hosts))
	if in.ControlPlanes != 0 {
		controlPlanes = in.ControlPlanes
		alsoWorkers = in.ControlPlanes == len(in.Hosts)
	}
	if controlPlanes < 0 || controlPlanes > len(in.Hosts) {
		return hostLayout{}, tooMany(len(in.Hosts), controlPlanes)
	}

	hosts := orderHosts(in.Hosts)
	assignNames(hosts, controlPlanes)
	return hostLayout{
		hosts:         hosts,
		internal:      internalAddresses(hosts),
		controlPlanes: controlPlanes,
		etcdHosts:     in.EtcdHosts,
		alsoWorkers:   alsoWorkers,
		listedFirst:   in.Hosts[:controlPlanes],
		commonSSH:     commonLogin(in),
	}, nil
}

// roles returns the roles of entry i, separated by commas.
func (l hostLayout) roles(i int) string {
	switch {
	case i < l.controlPlanes && l.alsoWorkers:
		return "control-plane, worker"
	case i < l.controlPlanes:
		return "control-plane"
	case i < l.controlPlanes+l.etcdHosts:
		return "etcd"
	}
	return "worker"
}

// hosts writes the list of hosts, with comments on the failures that the cluster tolerates.
func (b *fileBuilder) hosts(l hostLayout) {
	b.line("hosts:")
	b.controlPlaneComment(l)
	for i := range l.hosts {
		if i == l.controlPlanes {
			b.otherHostsComment(l)
		}
		b.host(l, i)
	}
}

// controlPlaneComment writes the comment above the control plane nodes.
func (b *fileBuilder) controlPlaneComment(l hostLayout) {
	switch n := CountMachines(l.hosts[:l.controlPlanes]); {
	case l.etcdHosts > 0:
		b.line("# With etcd on other hosts, %d control plane nodes tolerate the loss of %d.", n, n-1)
	case n == 1:
		b.line("# One control plane node: while it is down, the cluster cannot be changed.")
		b.line("# Three control plane nodes tolerate the loss of one.")
	case n == 2:
		b.line("# Two control plane nodes are worse than one: losing either breaks etcd quorum.")
	default:
		b.line("# %d control plane nodes tolerate the loss of %d.", n, quorum.Tolerance(n))
	}

	if l.alsoWorkers {
		b.line("# The control plane also runs your workloads, as there are no other hosts.")
	}
}

// otherHostsComment writes the comment above the first host that is not a control plane node.
func (b *fileBuilder) otherHostsComment(l hostLayout) {
	switch {
	case l.etcdHosts > 0:
		n := CountMachines(l.hosts[l.controlPlanes : l.controlPlanes+l.etcdHosts])
		b.line("# %d etcd members tolerate the loss of %d.", n, quorum.Tolerance(n))
	case CountMachines(l.hosts) == len(l.hosts): // no entry is a range
		b.line("# Ranges work too: {name: \"w[4-9]\", address: \"198.51.100.[4-9]\", roles: [worker]}")
	}
}

// host writes entry i, below the remarks about its machine.
func (b *fileBuilder) host(l hostLayout, i int) {
	h := l.hosts[i]
	isControlPlane := i < l.controlPlanes
	moved := !isControlPlane && slices.ContainsFunc(l.listedFirst, func(o Host) bool { return o.Address == h.Address })
	for _, remark := range h.remarks(l.internal[i], isControlPlane, moved) {
		b.line("# %s", remark)
	}

	optional := ""
	if l.internal[i] != "" {
		optional = ", internalAddresses: [" + quoted(l.internal[i]) + "]"
	}
	if ssh := h.ownLogin(l.commonSSH); ssh != (v1alpha1.SSH{}) {
		optional += ", ssh: " + login(ssh)
	}
	b.line("- {name: %s, address: %s%s, roles: [%s]}", quoted(h.Name), quoted(h.Address), optional, l.roles(i))
}
