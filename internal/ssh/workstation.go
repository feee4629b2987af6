package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/singleflight"
)

// workstation is what settings depend on besides a host: files, commands, names. What hosts share is done once.
type workstation struct {
	Config
	user, hostname string
	lookup         func(ctx context.Context, host string) ([]string, error)

	files    once[[]configFile] // by glob
	outcomes once[error]        // of Match exec, by command
	waiting  singleflight.Group
	running  chan struct{}   // a token for each command
	ctx      context.Context // of commands, which outlive who asked for them first
}

// Limits for the commands of Match exec. One may wait for a person to log in somewhere.
const (
	maxCommands    = 16
	commandTimeout = 2 * time.Minute
)

func newWorkstation(ctx context.Context, c Config) *workstation {
	w := &workstation{Config: c, ctx: ctx, lookup: net.DefaultResolver.LookupHost,
		running: make(chan struct{}, maxCommands)}
	if u, err := user.Current(); err == nil {
		w.user = u.Username
	}
	w.hostname, _ = os.Hostname() // only tokens need it
	return w
}

// configFile is an ssh_config(5) file that was read.
type configFile struct {
	blocks  []block
	foreign bool // other users can write to it
}

// read reads the files that fit a glob. One that is not there says nothing.
func (w *workstation) read(glob string) []configFile {
	return w.files.get(glob, func() (files []configFile) {
		names, _ := filepath.Glob(glob)
		if len(names) == 0 {
			names = []string{glob} // it may only look like one
		}
		for _, name := range names {
			content, err := os.ReadFile(name)
			if err == nil {
				files = append(files, configFile{parseConfig(name, string(content)), !w.owns(name)})
			} else if !errors.Is(err, fs.ErrNotExist) {
				w.Notice(fmt.Sprintf("%s is skipped: %v", name, err))
			}
		}
		return files
	})
}

// owns says whether only the user and root can write to a file. A group of the user's name is the user's alone.
func (w *workstation) owns(file string) bool {
	info, err := os.Stat(file)
	if err != nil {
		return false
	}
	stat := info.Sys().(*syscall.Stat_t)
	if info.Mode()&0o020 != 0 {
		if group, err := user.LookupGroupId(strconv.Itoa(int(stat.Gid))); err != nil || group.Name != w.user {
			return false
		}
	}
	return info.Mode()&0o002 == 0 && (stat.Uid == 0 || int(stat.Uid) == os.Getuid())
}

// succeeds runs the command of a Match exec.
func (w *workstation) succeeds(ctx context.Context, command string) (bool, error) {
	run := func() error {
		w.running <- struct{}{}
		defer func() { <-w.running }()
		ctx, cancel := context.WithTimeout(w.ctx, commandTimeout)
		defer cancel()
		cmd := shell(ctx, command)
		cmd.Stderr = os.Stderr // where it tells a person how to log in
		err := cmd.Run()
		if ctx.Err() != nil {
			return fmt.Errorf("its command did not end within %s", commandTimeout)
		}
		return err
	}
	select {
	case <-ctx.Done():
		return false, ctx.Err()
	case r := <-w.waiting.DoChan(command, func() (any, error) { return nil, w.outcomes.get(command, run) }):
		if exit, ok := errors.AsType[*exec.ExitError](r.Err); ok && exit.Exited() {
			return false, nil
		}
		return r.Err == nil, r.Err
	}
}

// shell is a command for the user's shell, which is where ssh(1) runs it.
func shell(ctx context.Context, command string) *exec.Cmd {
	return exec.CommandContext(ctx, cmp.Or(os.Getenv("SHELL"), "/bin/sh"), "-c", command)
}

// onNetwork says whether the workstation has an address in one of some CIDRs, separated by commas.
func onNetwork(cidrs string) (bool, error) {
	addresses, err := net.InterfaceAddrs()
	for cidr := range strings.SplitSeq(cidrs, ",") {
		network, _ := netip.ParsePrefix(cidr) // checked when it was read
		for _, a := range addresses {
			if own, err := netip.ParsePrefix(a.String()); err == nil && network.Contains(own.Addr()) {
				return true, nil
			}
		}
	}
	return false, err
}

// expandHome writes out ~ and ~user.
func (w *workstation) expandHome(file string) string {
	first, rest, _ := strings.Cut(file, "/")
	if first == "~" {
		return filepath.Join(w.Home, rest)
	}
	if name, ok := strings.CutPrefix(first, "~"); ok {
		if u, err := user.Lookup(name); err == nil {
			return filepath.Join(u.HomeDir, rest)
		}
	}
	return file
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}
