package kernel

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/resource"
)

// NetworkManagerReloaded makes a running NetworkManager read its configuration after a file changes or is removed.
// systemd.Unit does not fit: it would restart NetworkManager on a reset, and its reload also rewrites /etc/resolv.conf.
type NetworkManagerReloaded struct {
	// After lists the configuration files, which must be resources of the same step.
	After []resource.ID `json:"after"`
}

// ID returns the same ID on every host.
func (NetworkManagerReloaded) ID() resource.ID {
	return resource.ID{Kind: "network-manager", Name: "configuration"}
}

// Observe reports no state: the host remembers which files changed since the last reload.
func (NetworkManagerReloaded) Observe(context.Context, *resource.Env) (resource.Observed, error) {
	return resource.Observed{State: resource.Present}, nil
}

// Diff returns no changes: the resource is only triggered.
func (NetworkManagerReloaded) Diff(resource.Observed) []resource.Change { return nil }

// Apply does nothing.
func (NetworkManagerReloaded) Apply(context.Context, *resource.Env, resource.Observed) error {
	return nil
}

// TriggeredBy returns the configuration files.
func (n NetworkManagerReloaded) TriggeredBy() []resource.ID { return n.After }

// Trigger returns the reload.
func (NetworkManagerReloaded) Trigger(resource.Observed, []resource.ID) resource.Change {
	return resource.Change{What: "reload", Why: "connections stay up"}
}

// Fire reloads the configuration.
func (n NetworkManagerReloaded) Fire(ctx context.Context, env *resource.Env, _ []resource.ID) error {
	return n.Refire(ctx, env)
}

// Ran reports true, so that NetworkManager is reloaded after the files are removed.
func (NetworkManagerReloaded) Ran(resource.Observed) bool { return true }

// Refire reloads the configuration if NetworkManager is running.
func (NetworkManagerReloaded) Refire(ctx context.Context, env *resource.Env) error {
	const (
		unit      = "NetworkManager.service"
		busName   = "org.freedesktop.NetworkManager"
		filesOnly = "1" // NM_MANAGER_RELOAD_FLAG_CONF
	)
	s, err := env.Systemd.Unit(ctx, unit)
	if err != nil {
		return fmt.Errorf("querying systemd for %s: %w", unit, err)
	}
	if !s.Runs() {
		return nil
	}

	// "nmcli general reload conf" makes the same call, but needs version 1.22.
	_, err = env.Output(ctx, "busctl", "call", busName, "/org/freedesktop/NetworkManager", busName, "Reload", "u",
		filesOnly)
	return err
}
