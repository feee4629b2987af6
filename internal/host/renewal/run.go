package renewal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/host/lock"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

const (
	// workTimeout limits how long renewal holds the host lock, and thus how long an apply may have to wait for it.
	workTimeout = 2 * time.Minute
	// healthTimeout is how long restarted components may take to become healthy.
	healthTimeout = 3 * time.Minute
)

// Run renews the certificates that are due on this host. It takes no lock if none are. It does not hold the host lock
// while it waits for the etcd lock or for health checks, so that an apply is not blocked by those waits.
func Run(ctx context.Context, env *resource.Env, hostLock lock.Locker) error {
	pending, err := findWork(ctx, env)
	if err != nil || pending.isEmpty() {
		return err
	}

	// Control plane nodes take turns: each holds the etcd lock until it is healthy again.
	if pending.Lock != nil {
		held, err := pending.Lock.hold(ctx, env, pending.Host, func(ctx context.Context) error {
			env.ReportProgress("acquired the renewal lock in etcd")
			restarted, err := renewUnlessBusy(ctx, env, hostLock, pending.Host)
			if restarted {
				err = errors.Join(err, awaitHealth(ctx, env, pending))
			}
			return err
		})
		if held || !pending.urgent {
			return err
		}
		env.ReportProgress(fmt.Sprintf("%v; continuing without the lock, because renewal is urgent", err))
	}
	_, err = renewUnlessBusy(ctx, env, hostLock, pending.Host)
	return err
}

// renewUnlessBusy renews certificates under the host lock. If the host is already locked, it leaves the work to the
// next run.
func renewUnlessBusy(ctx context.Context, env *resource.Env, hostLock lock.Locker, host string) (
	restarted bool, err error,
) {
	release, busy, err := hostLock.TryLock(protocol.Holder{Run: "renewal", Who: "a timer", From: host,
		Since: env.Kernel.Now(), Doing: "renew certificates"})
	if err != nil {
		return false, err
	}
	if busy != nil {
		env.ReportProgress("renewal postponed: the host is locked by " + busy.String())
		return false, nil
	}
	defer release()

	ctx, cancel := context.WithTimeout(ctx, workTimeout)
	defer cancel()

	pending, err := findWork(ctx, env) // check again: an apply may have run in the meantime
	if err != nil {
		return false, err
	}
	return pending.do(ctx, env)
}

// awaitHealth waits up to healthTimeout for the probes of w to pass after a restart.
func awaitHealth(ctx context.Context, env *resource.Env, w work) error {
	probes, err := decodeAll(w.Probes, kinds.DecodeProbe)
	if err != nil {
		return err
	}
	try := resource.UnlessCrashing(env, resource.AllPass(env, probes...), w.serviceProbes(env)...)
	why, err := resource.Poll(ctx, env, time.Second, healthTimeout, try)
	switch {
	case err != nil:
		return fmt.Errorf("waiting for the control plane after certificate renewal: %w", err)
	case why != "":
		return fmt.Errorf("the control plane is still unhealthy %s after certificate renewal: %s", healthTimeout, why)
	}
	env.ReportProgress("the control plane is healthy")
	return nil
}

// serviceProbes returns the probes of the units and static Pods that a renewal may restart. The settings cannot hold
// those of the Pods, because they depend on the manifests.
func (w work) serviceProbes(env *resource.Env) (probes []resource.Probe) {
	var pods []string
	if w.APIServer.Name != "" {
		pods = append(pods, w.APIServer.Name)
	}
	for _, reader := range w.readers {
		switch reader := reader.(type) {
		case systemd.Unit:
			probes = append(probes, systemd.UnitActive{Name: reader.Name})
		case staticpod.Restart:
			pods = append(pods, reader.Name)
		}
	}

	for _, name := range pods {
		if probe, found := staticpod.RunsAsWritten(env, name); found {
			probes = append(probes, probe)
		}
	}
	return probes
}
