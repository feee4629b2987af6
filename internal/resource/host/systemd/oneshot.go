package systemd

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/resource"
)

// failedAtBoot reports whether a unit that runs only once at boot has failed, given its active state.
func (u Unit) failedAtBoot(active string) bool { return u.Enabled && !u.Active && active == "failed" }

// retryFailed runs a unit again that has failed at boot. If it fails again, retryFailed warns and clears the failed
// state. An error would block the later steps on the host, which may repair the cause.
func (u Unit) retryFailed(ctx context.Context, env *resource.Env) error {
	if u.Active || !u.Enabled {
		return nil
	}
	state, err := u.query(ctx, env)
	if err != nil || !u.failedAtBoot(state.Active) {
		return err
	}

	if err := env.Systemd.Start(ctx, u.Name); err != nil {
		env.ReportWarning(fmt.Sprintf("%s has failed again, and may also fail at the next boot: %v", u.Name, err))
	}
	return env.Systemd.Stop(ctx, u.Name)
}
