package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// UnitActive checks that a systemd unit is running.
type UnitActive struct {
	Name string `json:"name"` // full unit name: "containerd.service"
}

// ID identifies the check by the unit's name.
func (p UnitActive) ID() resource.ID { return resource.ID{Kind: "unit-active", Name: p.Name} }

// Escalation returns the repair or the advice for an unhealthy unit. A suspended unit is restarted, except for Docker.
// A stopped unit is started by the Unit resource. A unit that crashes needs the user, because systemd already restarts
// it without success.
func (p UnitActive) Escalation(c condition.Condition) resource.Escalation {
	switch {
	case c.Reason == condition.WrongFlag: // the peers are the flag and the file that sets it
		return resource.Escalation{Advice: "Remove or correct " + strings.Join(c.Peers(), " in ") + " on the host " +
			`(and in its source, if "files" in the cluster file supplies it), then run "systemctl daemon-reload; ` +
			"systemctl restart " + p.Name + `"`}
	case c.Reason == condition.Suspended && p.Name == facts.DockerUnit: // a restart may stop all the user's containers
		return resource.Escalation{Advice: `Resume it with "systemctl kill --signal=CONT ` + p.Name + `" or ` +
			`"systemctl thaw ` + p.Name + `" on the host`}
	case c.Reason == condition.Suspended:
		return Restart(p.Name)
	case c.Reason != condition.Crashed: // the unit is stopped
		return resource.Escalation{Action: "start " + p.Name, Advice: seeJournal(p.Name)}
	case c.Peer != "": // the peers are the files with settings that Kubewright did not write
		return resource.Escalation{Advice: "Check the settings in those files; " + seeJournal(p.Name), SeePlan: true}
	}
	return resource.Escalation{Advice: "Correct the error that keeps it from starting; " + seeJournal(p.Name),
		SeePlan: true}
}

// Check reports an unhealthy unit with its state, how often it has exited, and its last log lines. A unit that systemd
// restarted counts as healthy once it has run for longer than CrashPause. A flag that a user passes to the unit and
// that its program does not know is an error, because waiting cannot help.
func (p UnitActive) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	unit, err := env.Systemd.Unit(ctx, p.Name)
	switch {
	case err != nil:
		return condition.Condition{}, fmt.Errorf("querying systemd for %s: %w", p.Name, err)
	case unit.Load == "not-found":
		return condition.Condition{}, fmt.Errorf("systemd unit %s not found", p.Name)
	}

	active := unit.Active == "active" || unit.Active == "reloading" || unit.Active == "refreshing"
	var service resource.ServiceState
	if strings.HasSuffix(p.Name, ".service") {
		service, _ = env.Systemd.Service(ctx, p.Name) // on error, report only the state
	}
	if active && suspended(env, unit, service) {
		return resource.Suspension(p.Name), nil
	}

	// A negative age only means that the clock was set back.
	if age := env.Kernel.Now().Sub(unit.Since); active && (age < 0 || age > CrashPause) {
		return condition.Condition{}, nil
	}

	why := p.Name + " is " + unit.Active
	switch {
	case active && service.Restarts == 0:
		return condition.Condition{}, nil
	case active:
		why = fmt.Sprintf("%s is crash-looping (restart count %d) and has just been restarted", p.Name,
			service.Restarts)
	case service.Code != 0:
		why += fmt.Sprintf(" and exited with code %d on attempt %d", service.Code, service.Restarts+1)
	}

	reason := condition.Inactive
	if active || unit.Active == "activating" { // systemd is restarting it
		reason = condition.Crashed
	}
	log := FailureLog(ctx, env.Systemd, p.Name)
	failure, certain := explainFailure(env, p.Name, log)
	failure.Reason = cmp.Or(failure.Reason, reason)
	failure.Message = resource.WithReason(why, failure.Message)
	if certain { // the unit cannot start until the user edits a file
		return failure, errors.New(failure.Message)
	}
	if !active && (service.Code != 0 || service.Failed) {
		failure.Crash = resource.NewCrash(ctx, env, service.Restarts+1, service.Code, log)
	}
	return failure.WithExitCode(int(service.Code)), nil
}

// PollKubelet is like resource.Poll for a wait that needs this host's kubelet. It fails early if the kubelet keeps
// crashing.
func PollKubelet(ctx context.Context, env *resource.Env, every, limit time.Duration, try resource.Attempt) (
	why string, err error,
) {
	return resource.Poll(ctx, env, every, limit, resource.UnlessCrashing(env, try, UnitActive{Name: KubeletUnit}))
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
