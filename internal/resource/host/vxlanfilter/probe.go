package vxlanfilter

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// maxNamedPeers limits the addresses in a message.
const maxNamedPeers = 5

// Works checks that the filter is loaded and allows all nodes. It passes on a host without the filter's unit, which
// either cannot load the tables or has not been applied since Kubewright was updated.
type Works struct {
	Families []Family `json:"families"`
}

// ID is the same on every host.
func (Works) ID() resource.ID { return resource.ID{Kind: "vxlan-filter", Name: "machine"} }

// Escalation refers to the resources that install the filter.
func (Works) Escalation(c condition.Condition) resource.Escalation {
	switch c.Reason {
	case condition.NodesFiltered:
		return resource.Escalation{Action: "start " + PeersUnit,
			Advice: `If the unit is running, see "journalctl -u ` + PeersUnit + `" on the host`}
	case condition.RulesFlushed:
		return firewall.NftablesTables{}.Escalation(c)
	}
	return systemd.UnitActive{Name: Unit}.Escalation(c)
}

// Check reports a stopped unit, a missing table, or nodes whose packets are dropped.
func (w Works) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	unit, err := env.Systemd.Unit(ctx, Unit)
	if err != nil {
		return condition.Condition{}, fmt.Errorf("querying systemd for %s: %w", Unit, err)
	}
	if unit.Load == "not-found" {
		return condition.Condition{}, nil
	}

	tables := firewall.NftablesTables{Unit: Unit, Tables: lists.Map(w.Families, Family.Table)}
	for _, p := range []resource.Probe{systemd.UnitActive{Name: Unit}, tables} {
		if why, err := p.Check(ctx, env); err != nil || why.Failed() {
			return why, err
		}
	}

	var dropped []netip.Addr
	for _, f := range w.Families {
		peers, err := f.droppedPeers(ctx, env)
		if err != nil {
			return condition.Condition{}, err
		}
		dropped = append(dropped, peers...)
	}
	if len(dropped) == 0 {
		return condition.Condition{}, nil
	}
	return condition.Newf(condition.NodesFiltered, PeersUnit,
		"Pod traffic from the nodes at %s is dropped: the VXLAN filter does not allow these public addresses yet",
		words.Join(words.Strings(dropped), maxNamedPeers)), nil
}

// droppedPeers returns flannel's public peers that are missing from the loaded set.
func (f Family) droppedPeers(ctx context.Context, env *resource.Env) ([]netip.Addr, error) {
	peers, err := f.PublicPeers(env)
	if err != nil || len(peers) == 0 {
		return nil, err
	}
	set, err := env.Output(ctx, "nft", "list", "set", string(f), Table, Set)
	if err != nil {
		return nil, err
	}

	allowed := map[netip.Addr]bool{}
	for word := range strings.FieldsSeq(set) {
		if a, err := netip.ParseAddr(strings.TrimSuffix(word, ",")); err == nil {
			allowed[a] = true
		}
	}
	return lists.Filter(peers, func(a netip.Addr) bool { return !allowed[a] }), nil
}
