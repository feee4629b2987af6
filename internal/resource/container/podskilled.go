package container

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// WithPodsKilled stops the kubelet, the Pods and the runtime through systemd, so the runtime need not respond. It then
// calls do, which must start the runtime. After an error, WithPodsKilled starts the runtime itself. If it stopped the
// kubelet, it always starts the kubelet again.
func (p Pods) WithPodsKilled(ctx context.Context, env *resource.Env, do func() error) (err error) {
	kubelet, err := env.Systemd.Unit(ctx, p.Kubelet)
	if err != nil {
		return fmt.Errorf("querying systemd for %s: %w", p.Kubelet, err)
	}

	if kubelet.Runs() || kubelet.MayStart() {
		defer func() { err = errors.Join(err, env.Systemd.Start(context.WithoutCancel(ctx), p.Kubelet)) }()
		if err := env.Systemd.Stop(ctx, p.Kubelet); err != nil {
			return err
		}
	}

	env.ReportProgress("stopping Pods")
	if err := p.stopSlice(ctx, env); err != nil {
		return resource.TransientError{Err: fmt.Errorf("stopping the Pods in %s: %w", p.Slice, err)}
	}

	// Kill the runtime's shims too, which would outlive a stop of its unit. The runtime cleans up after dead and idle
	// shims when it starts. The error is ignored, because the command fails if the unit has no processes.
	_, _ = env.Output(ctx, "systemctl", "kill", "--signal=SIGKILL", p.Runtime)
	defer func() {
		if err != nil {
			err = errors.Join(err, env.Systemd.Start(context.WithoutCancel(ctx), p.Runtime))
		}
	}()

	if err := env.Systemd.Stop(ctx, p.Runtime); err != nil {
		return err
	}
	if err := p.disconnect(ctx, env); err != nil {
		return err
	}
	return do()
}

// stopSlice terminates the Pods' processes, and kills those that outlast the default grace period.
func (p Pods) stopSlice(ctx context.Context, env *resource.Env) error {
	// With cgroup v1, a frozen process cannot be killed.
	if _, err := env.Kernel.Thaw(p.Slice); err != nil {
		return err
	}

	stop := func() error {
		if slice, err := env.Systemd.Unit(ctx, p.Slice); err != nil || !slice.Runs() {
			return err
		}
		limited, cancel := context.WithTimeout(ctx, resource.StopTime)
		defer cancel()
		return env.Systemd.Stop(limited, p.Slice)
	}
	if stop() != nil {
		_, _ = env.Output(ctx, "systemctl", "kill", "--signal=SIGKILL", p.Slice) // the next stop checks the result
		if err := stop(); err != nil {
			return err
		}
	}
	return env.Kernel.RemoveCgroup(p.Slice) // fails unless all processes are gone
}

// disconnect removes the hostPort rules, the network namespaces and the address leases of stopped Pods. The rules would
// take precedence over those of new Pods, and the namespaces and leases would keep the Pods' addresses.
func (p Pods) disconnect(ctx context.Context, env *resource.Env) error {
	stopped := slices.DeleteFunc(cachedAttachments(env), func(a attachment) bool {
		// Drop the attachments of other container engines, which share the CNI cache. Compare only the base names of
		// the network namespaces, because the cache spells /run as /var/run.
		return !strings.HasPrefix(path.Base(a.Namespace), path.Base(p.Namespaces))
	})

	for _, a := range stopped {
		if a.portmap() == nil {
			continue
		}
		if err := a.callPortmap(ctx, env, "DEL"); err != nil {
			env.ReportProgress(fmt.Sprintf("the hostPort rules of sandbox %s remain: %v", a.Sandbox, err))
		}
	}

	// Without Mounts, this unmounts only the network namespaces.
	if err := (Pods{Namespaces: p.Namespaces}).unmount(env, resource.Observed{}); err != nil {
		return err
	}

	// A failure must not keep the Pods down. A later apply frees leaked leases.
	if err := freeLeases(env, stopped); err != nil {
		env.ReportProgress(fmt.Sprintf("the address leases of stopped Pods remain: %v", err))
	}
	return nil
}
