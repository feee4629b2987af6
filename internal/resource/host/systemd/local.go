package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	godbus "github.com/godbus/dbus/v5"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
)

// systemdIdle is how long an unused connection to systemd stays open. It is short because systemd sends the connection
// a signal for every unit change. There are many while Pods start, and reading them is wasted work.
const systemdIdle = 300 * time.Millisecond

// Local is a client for this machine's systemd. It stays connected only while it is in use.
type Local struct {
	Exec resource.Exec

	mu    sync.Mutex
	conn  *dbus.Conn
	users int         // number of calls in progress
	idle  *time.Timer // closes the idle connection
}

// connect returns the connection and a function that releases it. It tries systemd's private socket first, because the
// D-Bus daemon may be missing or about to restart.
func (l *Local) connect(ctx context.Context) (*dbus.Conn, func(), error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil && !l.conn.Connected() {
		l.disconnect()
	}

	if l.conn == nil {
		// The connection outlives the call that opened it, but that call's cancellation must still abort the dial.
		lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
		stopForwardingCancel := context.AfterFunc(ctx, cancel)
		defer stopForwardingCancel()

		conn, err := dbus.NewSystemdConnectionContext(lasting)
		if err != nil {
			var busErr error
			conn, busErr = dbus.NewSystemConnectionContext(lasting)
			if busErr != nil && ctx.Err() != nil { // the errors only say that the connection was closed
				return nil, nil, fmt.Errorf("connecting to systemd: %w", ctx.Err())
			}
			if busErr != nil {
				return nil, nil,
					fmt.Errorf(
						"connecting to systemd: %w (and through D-Bus: %w); check that this machine runs systemd "+
							"and that this process runs as root", err, busErr)
			}
		}
		l.conn = conn
	}
	l.users++
	return l.conn, l.release, nil
}

// release ends one use of the connection, and starts the idle timer after the last.
func (l *Local) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.users--
	if l.users > 0 {
		return
	}

	if l.idle != nil {
		l.idle.Stop()
	}
	l.idle = time.AfterFunc(systemdIdle, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.users == 0 {
			l.disconnect()
		}
	})
}

// disconnect closes the connection, if there is one. The caller must hold l.mu.
func (l *Local) disconnect() {
	if l.conn != nil {
		l.conn.Close()
		l.conn = nil
	}
}

// Close closes the connection, if there is one.
func (l *Local) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.idle != nil {
		l.idle.Stop()
	}
	l.disconnect()
}

// Unit returns the state of a unit. It fetches all properties in one call, because fetching only the needed ones takes
// one call each, and every call wakes systemd.
func (l *Local) Unit(ctx context.Context, name string) (resource.UnitState, error) {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return resource.UnitState{}, err
	}
	defer done()

	properties, err := conn.GetUnitPropertiesContext(ctx, name)
	if err != nil {
		return resource.UnitState{}, fmt.Errorf("querying systemd for %s: %w", name, err)
	}
	text := func(property string) string {
		s, _ := properties[property].(string)
		return s
	}

	u := resource.UnitState{Name: text("Id"), Load: text("LoadState"), Active: text("ActiveState"),
		File: text("UnitFileState"), Frozen: text("FreezerState") == "frozen"}
	u.Reload, _ = properties["NeedDaemonReload"].(bool)
	// systemd checks only the file that it loaded, and misses a new file in /etc that overrides a package's unit file.
	loadedFromPackage := strings.HasPrefix(strings.TrimPrefix(text("FragmentPath"), "/usr"), "/lib/")
	if loadedFromPackage {
		override, err := os.Lstat("/etc/systemd/system/" + u.Name)
		u.Reload = u.Reload || (err == nil && override.Mode().IsRegular())
	}
	if since, _ := properties["ActiveEnterTimestamp"].(uint64); since > 0 {
		u.Since = time.UnixMicro(int64(since))
	}
	return u, nil
}

// Service returns the service-specific properties of a unit. It fetches all of them in one D-Bus call.
func (l *Local) Service(ctx context.Context, name string) (resource.ServiceState, error) {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return resource.ServiceState{}, err
	}
	defer done()

	properties, err := conn.GetUnitTypePropertiesContext(ctx, name, "Service")
	if err != nil {
		return resource.ServiceState{}, fmt.Errorf("querying systemd for %s: %w", name, err)
	}
	restarts, _ := properties["NRestarts"].(uint32)
	code, _ := properties["ExecMainStatus"].(int32)
	main, _ := properties["MainPID"].(uint32)
	cgroup, _ := properties["ControlGroup"].(string)
	result, _ := properties["Result"].(string)
	return resource.ServiceState{Restarts: int(restarts), Code: int(code), Main: resource.Process(main), Cgroup: cgroup,
		Failed: result != "" && result != "success", LeavesChildren: properties["KillMode"] == "process"}, nil
}

// Booting reports whether "systemctl is-system-running" would print "initializing" or "starting".
func (l *Local) Booting(ctx context.Context) (bool, error) {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return false, err
	}
	defer done()

	property, err := conn.SystemStateContext(ctx)
	if err != nil {
		return false, fmt.Errorf("querying systemd for its state: %w", err)
	}
	state, _ := property.Value.Value().(string)
	return state == "initializing" || state == "starting", nil
}

// Loaded returns the sorted names of the loaded units that match the patterns.
func (l *Local) Loaded(ctx context.Context, patterns ...string) ([]string, error) {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	statuses, err := conn.ListUnitsByPatternsContext(ctx, nil, patterns)
	if err != nil {
		return nil, fmt.Errorf("listing systemd units: %w", err)
	}
	names := lists.Map(statuses, func(u dbus.UnitStatus) string { return u.Name })
	slices.Sort(names)
	return names, nil
}

// Units returns the states of several units in one call.
func (l *Local) Units(ctx context.Context, names ...string) ([]resource.UnitState, error) {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer done()

	statuses, err := conn.ListUnitsByNamesContext(ctx, names)
	if err != nil {
		return nil, fmt.Errorf("listing systemd units: %w", err)
	}
	if len(statuses) != len(names) {
		return nil, fmt.Errorf("requested %d units from systemd, but got %d", len(names), len(statuses))
	}
	return lists.Map(statuses, func(u dbus.UnitStatus) resource.UnitState {
		return resource.UnitState{Name: u.Name, Load: u.LoadState, Active: u.ActiveState}
	}), nil
}

// About returns properties of the systemd manager. Their names are documented in org.freedesktop.systemd1(5).
func (l *Local) About(ctx context.Context) (resource.SystemdInfo, error) {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return resource.SystemdInfo{}, err
	}
	defer done()

	var about resource.SystemdInfo
	for name, value := range map[string]*string{"Version": &about.Version, "Virtualization": &about.Virtualization} {
		quoted, err := conn.GetManagerPropertyContext(ctx, name)
		if err != nil {
			return about, fmt.Errorf("querying systemd property %s: %w", name, err)
		}
		if *value, err = strconv.Unquote(quoted); err != nil {
			return about, fmt.Errorf("systemd property %s has the invalid value %s: %w", name, quoted, err)
		}
	}
	return about, nil
}

// DaemonReload makes systemd reload its unit files, and returns when it has finished.
func (l *Local) DaemonReload(ctx context.Context) error {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return err
	}
	defer done()
	if err := conn.ReloadContext(ctx); err != nil {
		return fmt.Errorf("running systemd daemon-reload: %w", err)
	}
	return nil
}

// Start starts a unit, even if it has hit systemd's start limit.
func (l *Local) Start(ctx context.Context, name string) error {
	return l.job(ctx, "starting", name, (*dbus.Conn).StartUnitContext)
}

// noSuchUnit is the name of systemd's D-Bus error for a unit that is neither running nor defined by a file.
const noSuchUnit = "org.freedesktop.systemd1.NoSuchUnit"

// Stop stops a unit. It succeeds if systemd does not know the unit, because a unit without a file can vanish at any
// time: a swap device has one for each of its names, and stopping the first removes them all.
func (l *Local) Stop(ctx context.Context, name string) error {
	err := l.job(ctx, "stopping", name, (*dbus.Conn).StopUnitContext)
	if refusal, ok := errors.AsType[godbus.Error](err); ok && refusal.Name == noSuchUnit {
		return nil
	}
	return err
}

// Restart restarts a unit, or starts it if it is not running.
func (l *Local) Restart(ctx context.Context, name string) error {
	return l.job(ctx, "restarting", name, (*dbus.Conn).RestartUnitContext)
}

// Reload makes a unit reread its configuration, using its ExecReload.
func (l *Local) Reload(ctx context.Context, name string) error {
	return l.job(ctx, "reloading", name, (*dbus.Conn).ReloadUnitContext)
}

// beginJob is a dbus.Conn method that queues a job for a unit.
type beginJob func(conn *dbus.Conn, ctx context.Context, name, mode string, done chan<- string) (int, error)

// job queues a job for a unit and waits until it has finished. verb names the job in errors: "starting".
func (l *Local) job(ctx context.Context, verb, name string, begin beginJob) error {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return err
	}
	defer done()

	// Reset the unit's failure count. This fails only for a unit that is not loaded, which has no count.
	_ = conn.ResetFailedUnitContext(ctx, name)
	results := make(chan string, 1) // buffered, so that the sender never blocks
	if _, err := begin(conn, ctx, name, "replace", results); err != nil {
		return fmt.Errorf("%s %s: %w", verb, name, err)
	}

	select {
	case result := <-results:
		if result == "done" || result == "skipped" {
			return nil
		}
		return fmt.Errorf("%s %s: the job finished with result %q%s", verb, name, result, l.logSuffix(ctx, name))
	case <-ctx.Done():
		return fmt.Errorf("%s %s: %w%s", verb, name, ctx.Err(), l.logSuffix(context.WithoutCancel(ctx), name))
	}
}

// logSuffix returns a unit's last log lines, or a hint where to find them, for the end of an error message.
func (l *Local) logSuffix(ctx context.Context, name string) string {
	lines := FailureLog(ctx, l, name)
	if len(lines) == 0 {
		return "; see \"journalctl -u " + name + "\""
	}
	return "; it logged:\n" + strings.Join(lines, "\n")
}

// Enable makes a unit start at boot.
func (l *Local) Enable(ctx context.Context, name string) error {
	return l.changeUnitFiles(ctx, "enabling", name, func(conn *dbus.Conn) error {
		_, _, err := conn.EnableUnitFilesContext(ctx, []string{name}, false, true)
		return err
	})
}

// Disable is the reverse of Enable.
func (l *Local) Disable(ctx context.Context, name string) error {
	return l.changeUnitFiles(ctx, "disabling", name, func(conn *dbus.Conn) error {
		_, err := conn.DisableUnitFilesContext(ctx, []string{name}, false)
		return err
	})
}

// Mask prevents a unit from being started. It fails if the unit's file is in /etc/systemd/system.
func (l *Local) Mask(ctx context.Context, name string) error {
	return l.changeUnitFiles(ctx, "masking", name, func(conn *dbus.Conn) error {
		_, err := conn.MaskUnitFilesContext(ctx, []string{name}, false, false)
		return err
	})
}

// Unmask is the reverse of Mask, and of "systemctl mask --runtime".
func (l *Local) Unmask(ctx context.Context, name string) error {
	return l.changeUnitFiles(ctx, "unmasking", name, func(conn *dbus.Conn) error {
		_, lasting := conn.UnmaskUnitFilesContext(ctx, []string{name}, false)
		_, untilReboot := conn.UnmaskUnitFilesContext(ctx, []string{name}, true)
		return errors.Join(lasting, untilReboot)
	})
}

// changeUnitFiles changes the symlinks that enable or mask units, and then reloads systemd.
func (l *Local) changeUnitFiles(ctx context.Context, verb, name string, change func(*dbus.Conn) error) error {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return err
	}
	defer done()
	if err := change(conn); err != nil {
		return fmt.Errorf("%s %s: %w", verb, name, err)
	}
	return l.DaemonReload(ctx)
}

// Log returns the last lines of a unit's journal.
func (l *Local) Log(ctx context.Context, name string, lines int) ([]string, error) {
	args := []string{"--unit=" + name, "--lines=" + strconv.Itoa(lines), "--output=cat", "--no-pager", "--quiet"}
	o, err := l.Exec.Run(ctx, resource.Command{Name: "journalctl", Args: args})
	if err != nil {
		return nil, err
	}
	if o.Code != 0 {
		return nil, fmt.Errorf("reading the log of %s: %s", name, o.Last())
	}
	return strings.FieldsFunc(o.Stdout, func(r rune) bool { return r == '\n' }), nil
}
