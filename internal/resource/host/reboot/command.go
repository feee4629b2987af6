package reboot

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// Command runs the user's shell command once per request, and reports its output as progress. The command runs in a
// transient unit, so that a lost connection never interrupts a package manager. A later Apply waits for that run.
type Command struct {
	// Request is the ID of the request, and BootID identifies the boot during which the command must run.
	Request string `json:"request"`
	BootID  string `json:"bootID"`
	Script  string `json:"script"`
	// Timeout limits the wait. The command keeps running after it.
	Timeout time.Duration `json:"timeout"`
	// Planned identifies the plan. Only a new plan runs a failed command again, because the failure may have gone
	// unreported when a connection was lost.
	Planned time.Time `json:"planned"`
}

const (
	commandUnit = "kubewright-reboot-command.service"
	// commandDir holds the files of the last run. Only root can read it.
	commandDir  = resource.Dir + "/reboot"
	scriptFile  = commandDir + "/command"
	wrapperFile = commandDir + "/wrapper"
	outputFile  = commandDir + "/output"
	exitFile    = commandDir + "/exit-code"
	// startedFile identifies the run whose result has not been reported yet.
	startedFile = commandDir + "/started.json"
	// failedFile identifies the plan in which the last run failed.
	failedFile = commandDir + "/failed"

	wrapper = "/bin/sh " + scriptFile + " >" + outputFile + " 2>&1\necho $? >" + exitFile + "\n"

	commandPause = 500 * time.Millisecond
)

func commandRecord(path string) resource.Record[facts.RebootCommand] {
	return resource.Record[facts.RebootCommand]{Path: path, IfRemoved: "the host may be rebooted a second time"}
}

// runID identifies one run of the command by its request, script and boot.
func (c Command) runID() facts.RebootCommand {
	return facts.RebootCommand{Request: c.Request, Digest: resource.DigestOf([]byte(c.Script)), BootID: c.BootID}
}

// ID is the same on every host.
func (Command) ID() resource.ID { return resource.ID{Kind: "command", Name: "before the reboot"} }

// Observe reports "succeeded" if the last successful run had the same request, script and boot. The command is
// blocked if the host has rebooted without such a run.
func (c Command) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	lastSuccess, err := commandRecord(facts.RebootCommandFile).Read(env)
	if err != nil {
		return resource.Observed{}, err
	}
	currentBoot, err := resource.BootID(env)
	if err != nil {
		return resource.Observed{}, err
	}

	o := resource.Observed{State: resource.Present,
		Values: map[string]string{"succeeded": resource.YesNo(lastSuccess == c.runID())}}
	if lastSuccess != c.runID() && currentBoot != c.BootID {
		o.Blocked = "the host rebooted before the command had finished; the command must not reboot the host itself"
	}
	return o, nil
}

// Diff shows the command until it has succeeded.
func (c Command) Diff(o resource.Observed) []resource.Change {
	if o.Value("succeeded") == "yes" {
		return nil
	}
	shown := strings.ReplaceAll(strings.TrimSpace(resource.Mask(c.Script)), "\n", "; ")
	return []resource.Change{{What: "runs as root: " + cut(shown), Disturbs: true}}
}

// Apply starts the command unless it is already running, and waits for it. It records a success, or else the plan in
// which the command failed.
func (c Command) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	failedPlan, err := resource.ReadIfExists(env, failedFile)
	if err != nil {
		return err
	}
	started, err := commandRecord(startedFile).Read(env)
	if err != nil {
		return err
	}

	thisPlan := c.Planned.UTC().Format(time.RFC3339Nano)
	alreadyStarted := started == c.runID()
	// A command that failed in this plan is not run again. Its files still hold the result, which is reported below.
	failedInThisPlan := string(failedPlan) == thisPlan
	if !alreadyStarted && !failedInThisPlan {
		if err := c.start(ctx, env); err != nil {
			return err
		}
	}

	var out output
	if err := c.wait(ctx, env, &out); err != nil {
		return err
	}
	code, err := resource.ReadIfExists(env, exitFile)
	if err != nil {
		return err
	}

	switch code := strings.TrimSpace(string(code)); code {
	case "0":
		err = commandRecord(facts.RebootCommandFile).Write(env, c.runID())
	case "": // the wrapper did not get to write an exit code
		err = fmt.Errorf("the command was stopped, so the host was not rebooted%s", out.summary())
	default:
		err = fmt.Errorf("the command failed with exit code %s, so the host was not rebooted%s", code, out.summary())
	}
	if err != nil {
		err = errors.Join(err,
			env.Files.Write(failedFile, resource.Attributes{Mode: 0o600}, strings.NewReader(thisPlan)))
	}
	return errors.Join(err, env.Files.Remove(startedFile), env.Files.Remove(scriptFile))
}

// start replaces the files of the previous run, and starts the unit.
func (c Command) start(ctx context.Context, env *resource.Env) error {
	unit, err := env.Systemd.Unit(ctx, commandUnit)
	if err != nil {
		return fmt.Errorf("querying systemd for %s: %w", commandUnit, err)
	}
	if unit.Runs() {
		return fmt.Errorf("an earlier command is still running; wait for it, or run \"systemctl stop %s\" on the host",
			commandUnit)
	}

	private := resource.Attributes{Mode: 0o600}
	if err := errors.Join(env.Files.RemoveAll(commandDir),
		env.Files.Mkdir(commandDir, resource.Attributes{Mode: 0o700}),
		env.Files.Write(scriptFile, private, strings.NewReader(c.Script+"\n")),
		env.Files.Write(wrapperFile, private, strings.NewReader(wrapper)),
		env.Files.Write(outputFile, private, strings.NewReader("")),
		commandRecord(startedFile).Write(env, c.runID())); err != nil {
		return err
	}

	// needrestart must only list services: it would restart this unit too, and the reboot restarts them all anyway.
	if _, err := env.Output(ctx, "systemd-run", "--quiet", "--collect", "--unit="+commandUnit, "--setenv=HOME=/root",
		"--setenv=DEBIAN_FRONTEND=noninteractive", "--setenv=NEEDRESTART_MODE=l", "/bin/sh", wrapperFile); err != nil {
		return errors.Join(err, env.Files.Remove(startedFile), env.Files.Remove(scriptFile))
	}
	return nil
}

// wait reports the command's output until its unit has stopped. It sends at most one message per pause, because the
// agent drops messages that follow each other too closely.
func (c Command) wait(ctx context.Context, env *resource.Env, out *output) error {
	tick := time.NewTicker(commandPause)
	limit := time.NewTimer(c.Timeout)
	defer tick.Stop()
	defer limit.Stop()

	for {
		// An error only means "not finished yet", because an update of systemd makes it unavailable for a moment.
		unit, err := env.Systemd.Unit(ctx, commandUnit)
		finished := err == nil && !unit.Runs()
		switch err := out.report(env, finished); {
		case errors.Is(err, errTooMuchOutput):
			return errors.Join(err, env.Systemd.Stop(ctx, commandUnit), env.Files.RemoveAll(commandDir))
		case err != nil, finished:
			return err
		}

		select {
		case <-tick.C:
		case <-limit.C:
			return fmt.Errorf("the command is still running after %s, so the host was not rebooted; to abort it, run "+
				"\"systemctl stop %s\" on the host%s", c.Timeout, commandUnit, out.summary())
		case <-env.Interrupted:
			return fmt.Errorf("stopped waiting for the command: %w", context.Canceled)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
