package systemd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// UnitActive checks that a systemd unit is running.
type UnitActive struct {
	Name string `json:"name"` // full unit name: "containerd.service"
}

// ID identifies the check by the unit's name.
func (p UnitActive) ID() resource.ID { return resource.ID{Kind: "unit-active", Name: p.Name} }

// Escalation restarts a suspended unit. The Unit resource starts a stopped one. systemd already restarts a unit that
// crashes, so that needs the user.
func (p UnitActive) Escalation(why string) resource.Escalation {
	if advice := editAdvice(p.Name, why); advice != "" {
		return resource.Escalation{Advice: advice}
	}
	switch suspended := strings.HasPrefix(why, p.Name+" "+resource.SuspendedReason); {
	case suspended && p.Name == facts.DockerUnit: // a restart of the user's Docker may stop all containers
		return resource.Escalation{Advice: `Resume it with "systemctl kill --signal=CONT ` + p.Name + `" or ` +
			`"systemctl thaw ` + p.Name + `" on the host`}
	case suspended:
		return Restart(p.Name)
	case !strings.HasPrefix(why, p.Name+" is activating") && !strings.HasPrefix(why, p.Name+" is crash-looping"):
		return resource.Escalation{Action: "start " + p.Name, Advice: seeJournal(p.Name)}
	case strings.Contains(why, foreignMark):
		return resource.Escalation{Advice: "Check the settings in those files; " + seeJournal(p.Name) + ", and " +
			resource.SeePlan}
	}
	return resource.Escalation{Advice: "Correct the error that keeps it from starting; " + seeJournal(p.Name) +
		", and " + resource.SeePlan}
}

// Check reports an unhealthy unit with its state, how often it has exited, and its last log lines. A unit that systemd
// restarted counts as healthy once it has run for longer than CrashPause. A flag that a user passes to the unit and
// that its program does not know is an error, because waiting cannot help.
func (p UnitActive) Check(ctx context.Context, env *resource.Env) (string, error) {
	u, err := env.Systemd.Unit(ctx, p.Name)
	switch {
	case err != nil:
		return "", fmt.Errorf("querying systemd for %s: %w", p.Name, err)
	case u.Load == "not-found":
		return "", fmt.Errorf("systemd unit %s not found", p.Name)
	}
	active := u.Active == "active" || u.Active == "reloading" || u.Active == "refreshing"
	var s resource.ServiceState
	if strings.HasSuffix(p.Name, ".service") {
		s, _ = env.Systemd.Service(ctx, p.Name) // on error, report only the state
	}
	if active && suspended(env, u, s) {
		return p.Name + " " + resource.SuspendedReason, nil
	}
	// A negative age only means that the clock was set back.
	if age := env.Kernel.Now().Sub(u.Since); active && (age < 0 || age > CrashPause) {
		return "", nil
	}
	why := p.Name + " is " + u.Active
	switch {
	case active && s.Restarts == 0:
		return "", nil
	case active:
		why = fmt.Sprintf("%s is crash-looping (restart count %d) and has just been restarted", p.Name, s.Restarts)
	case s.Code != 0:
		why += fmt.Sprintf(" and exited with code %d on attempt %d", s.Code, s.Restarts+1)
	}
	cause, certain := explainFailure(env, p.Name, FailureLog(ctx, env.Systemd, p.Name))
	if why = resource.WithReason(why, cause); certain {
		return "", errors.New(why)
	}
	return why, nil
}

// FailureLog returns the lines at the end of a unit's log that explain why it exited. It returns nil if the log is
// unreadable.
func FailureLog(ctx context.Context, s interface {
	Log(ctx context.Context, name string, lines int) ([]string, error)
}, name string) []string {
	lines, err := s.Log(ctx, name, resource.LastLines)
	if err != nil {
		return nil
	}
	return resource.RelevantLines(lines)
}

// CrashPause is the delay before the kubelet restarts a container after its first crash, and before systemd restarts
// the kubelet (RestartSec). A restarted process that has not run longer than this may be about to crash again, so it
// does not count as healthy yet.
const CrashPause = 10 * time.Second
