package kernel

import (
	"context"
	"fmt"
	"strconv"

	"github.com/kubewright/kubewright/internal/resource"
)

// LinkMTU sets the MTU of an interface, if the interface exists. The setting lasts as long as the interface does.
type LinkMTU struct {
	Link string `json:"link"`
	MTU  int    `json:"mtu"`
}

// ID identifies the resource by the interface's name.
func (l LinkMTU) ID() resource.ID { return resource.ID{Kind: "interface", Name: l.Link} }

// Observe records the "mtu". A missing interface is Absent.
func (l LinkMTU) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	mtu, err := env.Kernel.LinkMTU(l.Link)
	if err != nil || mtu == 0 {
		return resource.Observed{State: resource.Absent}, err
	}
	return resource.Observed{State: resource.Present, Values: map[string]string{"mtu": strconv.Itoa(mtu)}}, nil
}

// Diff reports a different MTU.
func (l LinkMTU) Diff(o resource.Observed) []resource.Change {
	change := resource.Change{What: "MTU", Old: o.Value("mtu"), New: strconv.Itoa(l.MTU)}
	return resource.ChangeIf(o.State == resource.Present && change.Old != change.New, change)
}

// Apply sets the MTU. The interface keeps its addresses and routes.
func (l LinkMTU) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	if err := env.Kernel.SetLinkMTU(l.Link, l.MTU); err != nil {
		return fmt.Errorf("setting the MTU of %s to %d: %w; check network.mtu", l.Link, l.MTU, err)
	}
	return nil
}
