package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	systemd "github.com/coreos/go-systemd/v22/dbus"
	"github.com/godbus/dbus/v5"

	"github.com/kubewright/kubewright/internal/base/child"
	"github.com/kubewright/kubewright/internal/base/limited"
)

// confinement keeps the processes of a temporary cluster from harming the live control plane on the same host.
type confinement interface {
	// add subjects a process to the limits.
	add(ctx context.Context, pid int) error
	// memory returns the limit for all processes together.
	memory() limited.Size
	close()
}

// scope is a confinement by a transient systemd scope unit, which is a cgroup.
type scope struct {
	unit  string
	limit limited.Size
	// keeper is an idle process in the scope. systemd removes a scope as soon as it is empty, so nothing is left behind
	// even if this process is killed.
	keeper       *exec.Cmd
	keeperExited <-chan error
}

const (
	// scopeWeight is the share of CPU and disk time while the host is busy. The default of a cgroup is 100.
	scopeWeight = 20
	// systemdTimeout limits each request to systemd.
	systemdTimeout = time.Minute
)

// newScope starts a scope whose memory limit fits the memory that is available now.
func newScope(ctx context.Context) (*scope, error) {
	available, err := availableMemory(os.DirFS("/"))
	if err != nil {
		return nil, err
	}
	s := &scope{unit: "kubewright-opened-backup-" + strings.ToLower(rand.Text()[:8]) + ".scope"}
	if s.limit, err = memoryLimit(available); err != nil {
		return nil, err
	}

	s.keeper = exec.Command("/bin/sh", "-c", "read -r _")
	if _, err := s.keeper.StdinPipe(); err != nil { // it stays open until the keeper has exited
		return nil, err
	}
	if s.keeperExited, err = child.Start(s.keeper); err != nil {
		return nil, err
	}
	if err := withSystemd(ctx, s.start); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// start creates the unit around the keeper, and waits until it is active.
func (s *scope) start(ctx context.Context, conn *systemd.Conn) error {
	property := func(name string, value any) systemd.Property {
		return systemd.Property{Name: name, Value: dbus.MakeVariant(value)}
	}

	result := make(chan string, 1)
	if _, err := conn.StartTransientUnitContext(ctx, s.unit, "fail", []systemd.Property{
		systemd.PropDescription("Temporary etcd and API server for a Kubewright backup"),
		systemd.PropPids(uint32(s.keeper.Process.Pid)),
		// Weights count among siblings, and the cgroup of all Pods is in the root slice.
		systemd.PropSlice("-.slice"),
		property("Delegate", true), // systemd adds processes only to delegated units
		property("CollectMode", "inactive-or-failed"),
		property("MemoryMax", uint64(s.limit)), property("MemorySwapMax", uint64(0)),
		property("CPUWeight", uint64(scopeWeight)), property("IOWeight", uint64(scopeWeight)),
	}, result); err != nil {
		return err
	}

	select {
	case <-ctx.Done():
		return ctx.Err()
	case outcome := <-result:
		if outcome != "done" {
			return errors.New("the job for " + s.unit + " ended as " + outcome)
		}
		return nil
	}
}

func (s *scope) add(ctx context.Context, pid int) error {
	return withSystemd(ctx, func(ctx context.Context, conn *systemd.Conn) error {
		const noSubgroup = ""
		return conn.AttachProcessesToUnit(ctx, s.unit, noSubgroup, []uint32{uint32(pid)})
	})
}

func (s *scope) memory() limited.Size { return s.limit }

func (s *scope) close() {
	_ = s.keeper.Process.Kill() // it may have exited already
	//lint:ignore S1005 The error only reports the kill, and errcheck wants it discarded explicitly.
	_ = <-s.keeperExited
}

// withSystemd calls do with a connection to systemd's private socket, which works without a D-Bus daemon.
func withSystemd(ctx context.Context, do func(context.Context, *systemd.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, systemdTimeout)
	defer cancel()

	conn, err := systemd.NewSystemdConnectionContext(ctx)
	if err == nil {
		defer conn.Close()
		err = do(ctx, conn)
	}
	if err != nil {
		return fmt.Errorf("systemd could not limit the memory for opening a backup: %w; check \"systemctl status\"", err)
	}
	return nil
}
