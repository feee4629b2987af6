package systemd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// UnitActive asks whether a unit of systemd runs.
type UnitActive struct {
	Name string `json:"name"` // in full: "containerd.service"
}

// ID names the unit.
func (p UnitActive) ID() resource.ID { return resource.ID{Kind: "unit-active", Name: p.Name} }

// Check looks at its state. What is unhealthy is that, how often it ended, and what it said. One that systemd restarted
// is healthy when it has run for longer than the pause before the next time.
func (p UnitActive) Check(ctx context.Context, env *resource.Env) (string, error) {
	u, err := env.Systemd.Unit(ctx, p.Name)
	switch {
	case err != nil:
		return "", fmt.Errorf("asking systemd for %s: %w", p.Name, err)
	case u.Load == "not-found":
		return "", fmt.Errorf("systemd knows no unit %s", p.Name)
	}
	active := u.Active == "active" || u.Active == "reloading" || u.Active == "refreshing"
	// A clock that was set back says nothing.
	if age := env.Kernel.Now().Sub(u.Since); active && (age < 0 || age > CrashPause) {
		return "", nil
	}
	var s resource.ServiceState
	if strings.HasSuffix(p.Name, ".service") {
		s, _ = env.Systemd.Service(ctx, p.Name) // without it, the state has to do
	}
	why := p.Name + " is " + u.Active
	switch {
	case active && s.Restarts == 0:
		return "", nil
	case active:
		why = fmt.Sprintf("%s ended, for the %d. time, and was restarted just now", p.Name, s.Restarts)
	case s.Code != 0:
		why += fmt.Sprintf(", and ended with code %d, for the %d. time", s.Code, s.Restarts+1)
	}
	if said := Said(ctx, env.Systemd, p.Name); len(said) > 0 {
		why += ": " + strings.Join(said, " | ")
	}
	return why, nil
}

// Said are the lines at the end of a unit's log that say why it ended. One that cannot be read has none.
func Said(ctx context.Context, s interface {
	Log(ctx context.Context, name string, lines int) ([]string, error)
}, name string) []string {
	lines, err := s.Log(ctx, name, resource.LastLines)
	if err != nil {
		return nil
	}
	return resource.Telling(lines)
}

// CrashPause is after how long kubelets restart a container that crashed for the first time, and systemd the kubelet
// (RestartSec). What was restarted and has not run longer than that may only happen to run: it is not healthy yet.
const CrashPause = 10 * time.Second
