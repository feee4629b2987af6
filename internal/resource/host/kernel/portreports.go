package kernel

import (
	"context"
	"net/netip"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// ReachReport connects to ports of other machines. Its result is a list of measure.Reached.
type ReachReport struct {
	Targets []measure.Target `json:"targets"`
}

// ID returns the same ID on every host.
func (ReachReport) ID() resource.ID { return resource.ID{Kind: "host-reach", Name: "machine"} }

// Look connects from the host's own network.
func (r ReachReport) Look(ctx context.Context, env *resource.Env) ([]measure.Reached, error) {
	return env.Measure.Reach(ctx, "", r.Targets)
}

// ListenUDPReport starts the test of a UDP port, which stays open until an AwaitUDPReport or the agent's exit.
type ListenUDPReport struct {
	At netip.AddrPort `json:"at"`
}

// ID returns the same ID on every host.
func (ListenUDPReport) ID() resource.ID { return resource.ID{Kind: "udp-listen", Name: "machine"} }

// Look opens the port.
func (r ListenUDPReport) Look(_ context.Context, env *resource.Env) (bool, error) {
	return true, env.Measure.ListenUDP(r.At)
}

// SendUDPReport sends a text to ports that a ListenUDPReport has opened.
type SendUDPReport struct {
	Text string           `json:"text"`
	To   []netip.AddrPort `json:"to"`
}

// ID returns the same ID on every host.
func (SendUDPReport) ID() resource.ID { return resource.ID{Kind: "udp-send", Name: "machine"} }

// Look sends the datagrams, and returns true.
func (r SendUDPReport) Look(_ context.Context, env *resource.Env) (bool, error) {
	env.Measure.SendUDP(r.Text, r.To)
	return true, nil
}

// AwaitUDPReport ends the test of a UDP port. Its result lists the texts that did not arrive.
type AwaitUDPReport struct {
	Texts []string      `json:"texts"`
	Limit time.Duration `json:"limit"`
}

// ID returns the same ID on every host.
func (AwaitUDPReport) ID() resource.ID { return resource.ID{Kind: "udp-await", Name: "machine"} }

// Look waits for the texts, and closes the port.
func (r AwaitUDPReport) Look(_ context.Context, env *resource.Env) ([]string, error) {
	return env.Measure.AwaitUDP(r.Texts, r.Limit)
}
