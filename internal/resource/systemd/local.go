package systemd

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"

	"github.com/kubewright/kubewright/internal/resource"
)

// systemdIdle is how long a connection to systemd is kept that nobody asks by. Systemd tells it of each change of each
// unit, which are many while Pods start, and all are read for nothing.
const systemdIdle = 300 * time.Millisecond

// Local is the systemd of this machine. It is connected to while it is asked.
type Local struct {
	Exec resource.Exec

	mu    sync.Mutex
	conn  *dbus.Conn
	users int         // that ask by it now
	idle  *time.Timer // ends the connection
}

// connect gives the connection, and what says that it is not asked by any more. Systemd's own socket comes first: it
// needs no message bus, which may be missing or about to be restarted.
func (l *Local) connect(ctx context.Context) (*dbus.Conn, func(), error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil && !l.conn.Connected() {
		l.end()
	}
	if l.conn == nil {
		// The connection outlives the question that opened it, which may end while there is none yet.
		lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer context.AfterFunc(ctx, cancel)()
		conn, err := dbus.NewSystemdConnectionContext(lasting)
		if err != nil {
			var busErr error
			if conn, busErr = dbus.NewSystemConnectionContext(lasting); busErr != nil {
				return nil, nil,
					fmt.Errorf(
						"connecting to systemd: %w (and by the message bus: %w); does this machine run systemd, and "+
							"is this root?", err, busErr)
			}
		}
		l.conn = conn
	}
	l.users++
	return l.conn, l.release, nil
}

// release is what a user calls who asked.
func (l *Local) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.users--; l.users > 0 {
		return
	}
	if l.idle != nil {
		l.idle.Stop()
	}
	l.idle = time.AfterFunc(systemdIdle, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.users == 0 {
			l.end()
		}
	})
}

// end ends the connection, if there is one. The lock is held.
func (l *Local) end() {
	if l.conn != nil {
		l.conn.Close()
		l.conn = nil
	}
}

// Close ends the connection, if there is one.
func (l *Local) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.idle != nil {
		l.idle.Stop()
	}
	l.end()
}

// Unit asks for the properties of a unit: all, in one question. To ask for those that are wanted is one question each,
// and each wakes systemd.
func (l *Local) Unit(ctx context.Context, name string) (resource.UnitState, error) {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return resource.UnitState{}, err
	}
	defer done()
	properties, err := conn.GetUnitPropertiesContext(ctx, name)
	if err != nil {
		return resource.UnitState{}, fmt.Errorf("asking systemd for %s: %w", name, err)
	}
	text := func(property string) string {
		s, _ := properties[property].(string)
		return s
	}
	u := resource.UnitState{Name: text("Id"), Load: text("LoadState"), Active: text("ActiveState"),
		File: text("UnitFileState")}
	u.Reload, _ = properties["NeedDaemonReload"].(bool)
	// systemd looks only at the file that it read, and misses one that has come to stand before a package's.
	if from := text("FragmentPath"); strings.HasPrefix(strings.TrimPrefix(from, "/usr"), "/lib/") {
		before, err := os.Lstat("/etc/systemd/system/" + u.Name)
		u.Reload = u.Reload || err == nil && before.Mode().IsRegular()
	}
	if since, _ := properties["ActiveEnterTimestamp"].(uint64); since > 0 {
		u.Since = time.UnixMicro(int64(since))
	}
	return u, nil
}

// Service asks for the properties that only services have, all in one question, too.
func (l *Local) Service(ctx context.Context, name string) (resource.ServiceState, error) {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return resource.ServiceState{}, err
	}
	defer done()
	properties, err := conn.GetUnitTypePropertiesContext(ctx, name, "Service")
	if err != nil {
		return resource.ServiceState{}, fmt.Errorf("asking systemd for %s: %w", name, err)
	}
	restarts, _ := properties["NRestarts"].(uint32)
	code, _ := properties["ExecMainStatus"].(int32)
	return resource.ServiceState{Restarts: int(restarts), Code: int(code)}, nil
}

// Loaded asks for units by pattern.
func (l *Local) Loaded(ctx context.Context, patterns ...string) ([]string, error) {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	found, err := conn.ListUnitsByPatternsContext(ctx, nil, patterns)
	if err != nil {
		return nil, fmt.Errorf("asking systemd for units: %w", err)
	}
	var names []string
	for _, u := range found {
		names = append(names, u.Name)
	}
	slices.Sort(names)
	return names, nil
}

// Units asks for all units at once.
func (l *Local) Units(ctx context.Context, names ...string) ([]resource.UnitState, error) {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	found, err := conn.ListUnitsByNamesContext(ctx, names)
	if err != nil {
		return nil, fmt.Errorf("asking systemd for units: %w", err)
	}
	if len(found) != len(names) {
		return nil, fmt.Errorf("systemd was asked for %d units, and answers for %d", len(names), len(found))
	}
	var units []resource.UnitState
	for _, u := range found {
		units = append(units, resource.UnitState{Name: u.Name, Load: u.LoadState, Active: u.ActiveState})
	}
	return units, nil
}

// About asks systemd's manager; the names of its properties are in org.freedesktop.systemd1(5).
func (l *Local) About(ctx context.Context) (resource.SystemdInfo, error) {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return resource.SystemdInfo{}, err
	}
	defer done()
	var about resource.SystemdInfo
	for name, value := range map[string]*string{"Version": &about.Version, "Virtualization": &about.Virtualization} {
		quoted, err := conn.GetManagerProperty(name)
		if err != nil {
			return about, fmt.Errorf("asking systemd for its property %s: %w", name, err)
		}
		if *value, err = strconv.Unquote(quoted); err != nil {
			return about, fmt.Errorf("systemd says that its property %s is %s: %w", name, quoted, err)
		}
	}
	return about, nil
}

// DaemonReload returns when systemd has read its units.
func (l *Local) DaemonReload(ctx context.Context) error {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return err
	}
	defer done()
	if err := conn.ReloadContext(ctx); err != nil {
		return fmt.Errorf("having systemd read its units again: %w", err)
	}
	return nil
}

// Start starts a unit, even if it failed so often that systemd has given up on it.
func (l *Local) Start(ctx context.Context, name string) error {
	return l.job(ctx, "starting", name, (*dbus.Conn).StartUnitContext)
}

// Stop stops a unit.
func (l *Local) Stop(ctx context.Context, name string) error {
	return l.job(ctx, "stopping", name, (*dbus.Conn).StopUnitContext)
}

// Restart restarts a unit, or starts one that does not run.
func (l *Local) Restart(ctx context.Context, name string) error {
	return l.job(ctx, "restarting", name, (*dbus.Conn).RestartUnitContext)
}

// Reload has a unit read its configuration again, by its ExecReload.
func (l *Local) Reload(ctx context.Context, name string) error {
	return l.job(ctx, "reloading", name, (*dbus.Conn).ReloadUnitContext)
}

// beginJob is a method of a connection that gives systemd something to do with a unit.
type beginJob func(conn *dbus.Conn, ctx context.Context, name, mode string, done chan<- string) (int, error)

// job gives systemd something to do with a unit, and waits until that is done.
func (l *Local) job(ctx context.Context, doing, name string, begin beginJob) error {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return err
	}
	defer done()
	// It forgets how often the unit failed. One that is not in its memory has nothing to forget, which is its only
	// error.
	_ = conn.ResetFailedUnitContext(ctx, name)
	results := make(chan string, 1) // whoever tells does not wait for us
	if _, err := begin(conn, ctx, name, "replace", results); err != nil {
		return fmt.Errorf("%s %s: %w", doing, name, err)
	}
	select {
	case result := <-results:
		if result == "done" || result == "skipped" {
			return nil
		}
		return fmt.Errorf("%s %s: the job ended with %q%s", doing, name, result, l.said(ctx, name))
	case <-ctx.Done():
		return fmt.Errorf("%s %s: %w%s", doing, name, ctx.Err(), l.said(context.WithoutCancel(ctx), name))
	}
}

// said is why a unit failed, by its log, for an error.
func (l *Local) said(ctx context.Context, name string) string {
	lines := Said(ctx, l, name)
	if len(lines) == 0 {
		return "; journalctl -u " + name + " may say more"
	}
	return "; it logged:\n" + strings.Join(lines, "\n")
}

// Enable has a unit started at boot.
func (l *Local) Enable(ctx context.Context, name string) error {
	return l.files(ctx, "enabling", name, func(conn *dbus.Conn) error {
		_, _, err := conn.EnableUnitFilesContext(ctx, []string{name}, false, true)
		return err
	})
}

// Disable is the reverse of Enable.
func (l *Local) Disable(ctx context.Context, name string) error {
	return l.files(ctx, "disabling", name, func(conn *dbus.Conn) error {
		_, err := conn.DisableUnitFilesContext(ctx, []string{name}, false)
		return err
	})
}

// Mask has nothing start a unit. It fails where the unit's file is in /etc/systemd/system itself.
func (l *Local) Mask(ctx context.Context, name string) error {
	return l.files(ctx, "masking", name, func(conn *dbus.Conn) error {
		_, err := conn.MaskUnitFilesContext(ctx, []string{name}, false, false)
		return err
	})
}

// Unmask is the reverse of Mask.
func (l *Local) Unmask(ctx context.Context, name string) error {
	return l.files(ctx, "unmasking", name, func(conn *dbus.Conn) error {
		_, err := conn.UnmaskUnitFilesContext(ctx, []string{name}, false)
		return err
	})
}

// files changes the links that say what is started, and has systemd read them.
func (l *Local) files(ctx context.Context, doing, name string, change func(*dbus.Conn) error) error {
	conn, done, err := l.connect(ctx)
	if err != nil {
		return err
	}
	defer done()
	if err := change(conn); err != nil {
		return fmt.Errorf("%s %s: %w", doing, name, err)
	}
	return l.DaemonReload(ctx)
}

// Log asks the journal.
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
