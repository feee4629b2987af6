package systemd

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"

	"github.com/kubewright/kubewright/internal/resource"
)

// suspended reports whether a running service is frozen, or a signal has stopped one of its processes.
func suspended(env *resource.Env, unit resource.UnitState, service resource.ServiceState) bool {
	if unit.Frozen || (service.Main != 0 && service.Main.Suspended(env)) {
		return true
	}
	// Child processes that outlive the service, such as a runtime's containers, say nothing about its health.
	if service.Cgroup == "" || service.LeavesChildren {
		return false
	}

	for _, hierarchy := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/systemd"} { // cgroup v2 and v1
		list, _ := resource.ReadFile(env, hierarchy+service.Cgroup+"/cgroup.procs")
		for field := range strings.FieldsSeq(string(list)) {
			if id, err := strconv.Atoi(field); err == nil && resource.Process(id).Suspended(env) {
				return true
			}
		}
	}
	return false
}

// killAfter is how long a service that hangs may take to stop. systemd would wait 90 seconds.
const killAfter = 5 * time.Second

// ForceRestart restarts a service, and kills it if it has not stopped within a few seconds.
func (l *Local) ForceRestart(ctx context.Context, name string) error {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return err
	}
	defer done()

	u, err := l.Unit(ctx, name)
	if err != nil {
		return err
	}
	service, err := l.Service(ctx, name)
	if err != nil {
		return err
	}

	if u.Frozen {
		if err := conn.ThawUnit(ctx, name); err != nil {
			return fmt.Errorf("thawing %s: %w", name, err)
		}
	}

	target := dbus.All
	if service.LeavesChildren { // the other processes of a container runtime keep the containers running
		target = dbus.Main
	}
	restarted := make(chan error, 1)
	go func() { restarted <- l.Restart(ctx, name) }()
	select {
	case err := <-restarted:
		return err
	case <-time.After(killAfter):
	}

	if u, err := l.Unit(ctx, name); err == nil && u.Active == "deactivating" {
		_ = conn.KillUnitWithTarget(ctx, name, target, int32(syscall.SIGKILL)) // the process may have just exited
	}
	return <-restarted
}
