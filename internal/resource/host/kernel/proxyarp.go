package kernel

import (
	"context"
	"errors"
	"io/fs"

	"github.com/kubewright/kubewright/internal/resource"
)

// ProxyARP enables proxy ARP without delay on an interface, if the interface exists. The machine then answers ARP
// requests for addresses that it routes elsewhere. The setting lasts as long as the interface does.
type ProxyARP struct {
	Link string `json:"link"`
}

// ID identifies the resource by the interface's name.
func (p ProxyARP) ID() resource.ID { return resource.ID{Kind: "proxy-arp", Name: p.Link} }

func (p ProxyARP) parameter() string { return "net.ipv4.conf." + p.Link + ".proxy_arp" }

// Observe returns Absent if the interface exists and proxy ARP is off.
func (p ProxyARP) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	value, err := env.Kernel.Sysctl(p.parameter())
	if errors.Is(err, fs.ErrNotExist) || value == "1" {
		return resource.Observed{State: resource.Present}, nil
	}
	return resource.Observed{State: resource.Absent}, err
}

// Diff reports that proxy ARP will be enabled.
func (ProxyARP) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Absent, resource.Change{What: "proxy ARP", Old: "off", New: "on"})
}

// Apply enables proxy ARP.
func (p ProxyARP) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	if err := env.Kernel.SetSysctl("net.ipv4.neigh."+p.Link+".proxy_delay", "0"); err != nil {
		return err
	}
	return env.Kernel.SetSysctl(p.parameter(), "1")
}
