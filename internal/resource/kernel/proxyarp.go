package kernel

import (
	"context"
	"errors"
	"io/fs"

	"github.com/kubewright/kubewright/internal/resource"
)

// ProxyARP is that a machine answers at once on an interface for addresses that it has routes to elsewhere, if it has
// that interface. It lasts as long as the interface does.
type ProxyARP struct {
	Link string `json:"link"`
}

// ID is the interface.
func (p ProxyARP) ID() resource.ID { return resource.ID{Kind: "proxy-arp", Name: p.Link} }

func (p ProxyARP) parameter() string { return "net.ipv4.conf." + p.Link + ".proxy_arp" }

// Observe finds it absent on an interface that is there without it.
func (p ProxyARP) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	value, err := env.Kernel.Sysctl(p.parameter())
	if errors.Is(err, fs.ErrNotExist) || value == "1" {
		return resource.Observed{State: resource.Present}, nil
	}
	return resource.Observed{State: resource.Absent}, err
}

// Diff says so.
func (ProxyARP) Diff(o resource.Observed) []resource.Change {
	if o.State != resource.Absent {
		return nil
	}
	return []resource.Change{{What: "proxy ARP", Old: "off", New: "on"}}
}

// Apply turns it on.
func (p ProxyARP) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	if err := env.Kernel.SetSysctl("net.ipv4.neigh."+p.Link+".proxy_delay", "0"); err != nil {
		return err
	}
	return env.Kernel.SetSysctl(p.parameter(), "1")
}
