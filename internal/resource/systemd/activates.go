package systemd

import (
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// Activates asks whether a timer or a socket is on, and whether the last run of its service went well. Nothing is down
// yet if not, so it is a warning.
type Activates struct {
	Name string `json:"name"` // in full: "kubewright-renewal.timer"
}

// ID names the unit.
func (p Activates) ID() resource.ID { return resource.ID{Kind: "unit-activates", Name: p.Name} }

// service is the unit that it starts.
func (p Activates) service() string { return strings.TrimSuffix(p.Name, path.Ext(p.Name)) + ".service" }

// Check asks systemd.
func (p Activates) Check(ctx context.Context, env *resource.Env) (string, error) {
	u, err := env.Systemd.Unit(ctx, p.Name)
	switch {
	case err != nil:
		return "", fmt.Errorf("asking systemd for %s: %w", p.Name, err)
	case !u.Runs():
		return p.Name + " is off", nil
	case !u.MayStart():
		return p.Name + " will be off after a reboot", nil
	}
	if u, err = env.Systemd.Unit(ctx, p.service()); err != nil {
		return "", fmt.Errorf("asking systemd for %s: %w", p.service(), err)
	}
	if u.Active != "failed" {
		return "", nil
	}
	why := "the last run of " + p.service() + " failed"
	if said := Said(ctx, env.Systemd, p.service()); len(said) > 0 {
		why += ": " + said[len(said)-1]
	}
	return why, nil
}
