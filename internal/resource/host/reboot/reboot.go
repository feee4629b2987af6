// Package reboot contains the resources that reboot a host: the record of the request, the user's command that precedes
// the reboot, and the reboot itself. None of them is remembered or undone, so an apply leaves them alone.
package reboot

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Reboot starts a reboot, unless the host has already rebooted or is shutting down. It does not wait; see Booted.
type Reboot struct {
	// BootID identifies the boot to end.
	BootID string `json:"bootID"`
	// VirtualIP releases the virtual IP first.
	VirtualIP bool `json:"virtualIP,omitempty"`
	// StaticPods stops all containers first, and etcd last. The kubelet's graceful node shutdown would stop the API
	// server and etcd together, and the API server could not finish its requests.
	StaticPods bool `json:"staticPods,omitempty"`
}

// ID is the same on every host.
func (Reboot) ID() resource.ID { return resource.ID{Kind: "reboot", Name: "host"} }

// Observe records whether the reboot is still "pending".
func (r Reboot) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	boot, err := resource.BootID(env)
	if err != nil {
		return resource.Observed{}, err
	}
	return resource.Observed{State: resource.Present,
		Values: map[string]string{"pending": resource.YesNo(boot == r.BootID && !UnderWay(env))}}, nil
}

// Diff reports a pending reboot.
func (r Reboot) Diff(o resource.Observed) []resource.Change {
	if o.Value("pending") != "yes" {
		return nil
	}
	c := resource.Change{What: "all services stop until the host has booted again", Disturbs: true}
	if r.VirtualIP {
		c.Why = "the virtual IP is released first"
	}
	return []resource.Change{c}
}

// Apply stops the services that other hosts use, and asks systemd to reboot. If that fails, it starts them again.
func (r Reboot) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	err := env.Files.Write(facts.RebootingFile, resource.Attributes{Mode: 0o644}, strings.NewReader(""))
	if err != nil {
		return err
	}
	if err = r.shutDown(ctx, env); err == nil {
		return nil
	}
	for _, unit := range r.units() {
		err = errors.Join(err, env.Systemd.Start(context.WithoutCancel(ctx), unit))
	}
	return errors.Join(fmt.Errorf("the host was not rebooted: %w", err), env.Files.Remove(facts.RebootingFile))
}

// units returns the units to stop, in order. HAProxy must close its connections while the host still has the virtual
// IP, or clients would hang.
func (r Reboot) units() (units []string) {
	if r.VirtualIP {
		units = []string{facts.BalancerUnit, facts.AddressUnit}
	}
	if r.StaticPods {
		units = append(units, systemd.KubeletUnit)
	}
	return units
}

// shutDown stops the units and, with StaticPods, all containers. It then runs "systemctl reboot".
func (r Reboot) shutDown(ctx context.Context, env *resource.Env) error {
	for _, unit := range r.units() {
		env.ReportProgress("stopping " + unit)
		if err := env.Systemd.Stop(ctx, unit); err != nil {
			return err
		}
	}

	if r.StaticPods {
		container.StopAll(ctx, env)
	}

	// A soft reboot would keep the running kernel.
	out, err := env.Exec.Run(ctx, resource.Command{Name: "systemctl", Args: []string{"reboot"},
		Env: []string{"SYSTEMCTL_SKIP_AUTO_SOFT_REBOOT=1"}})
	if err != nil {
		if ctx.Err() != nil { // a fast shutdown can stop the agent before systemctl exits
			return nil
		}
		return err
	}

	killedBySignal := out.Code >= signaled // a fast shutdown can also kill systemctl
	if out.Code != 0 && !killedBySignal {
		return fmt.Errorf("systemctl reboot failed with exit code %d: %s", out.Code, out.Last())
	}
	return nil
}

// signaled is added to the number of the signal that killed a program, to form its exit code.
const signaled = 128

// UnderWay reports whether a Reboot is shutting the host down.
func UnderWay(env *resource.Env) bool {
	marker, err := env.Files.Stat(facts.RebootingFile)
	return err == nil && env.Kernel.Now().Sub(marker.ModTime) < facts.ShutdownTime
}

// Booted checks that a host has rebooted.
type Booted struct {
	// BootID identifies the boot that must have ended.
	BootID string `json:"bootID"`
	// Timeout is the time that the host may take to become healthy.
	Timeout time.Duration `json:"-"`
}

// ID is the same on every host.
func (Booted) ID() resource.ID { return resource.ID{Kind: "booted", Name: "host"} }

// Takes implements resource.Slow.
func (p Booted) Takes() time.Duration { return p.Timeout }

// Escalation returns advice.
func (Booted) Escalation(condition.Condition) resource.Escalation {
	return resource.Escalation{Advice: `Run "systemctl list-jobs" on the host to see what delays its shutdown`}
}

// Check compares the boot IDs. It returns an error if the host is not even shutting down.
func (p Booted) Check(_ context.Context, env *resource.Env) (condition.Condition, error) {
	boot, err := resource.BootID(env)
	switch {
	case err != nil:
		return condition.New(condition.NotChecked, "", err.Error()), nil
	case boot != p.BootID:
		return condition.Condition{}, nil
	case UnderWay(env):
		return condition.New(condition.NotReady, "", "the host is shutting down"), nil
	}
	return condition.Condition{}, errors.New(`the host has not rebooted and is not shutting down; check ` +
		`"systemctl list-jobs" and "systemd-inhibit --list" on it`)
}
