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

	"github.com/kubewright/kubewright/internal/base/limited"
)

// workstation provides the host-independent inputs of the SSH configuration: files, commands and local names. Results
// that hosts share are computed once.
type workstation struct {
	Config
	user, hostname string
	lookup         func(ctx context.Context, host string) ([]string, error)

	files        once[[]configFile] // keyed by glob
	outcomes     once[error]        // results of Match exec, keyed by command
	waiting      singleflight.Group
	commandSlots chan struct{}   // semaphore that limits concurrent commands
	ctx          context.Context // for commands, which outlive the call that started them
}

// Limits for Match exec commands. The timeout is long because a command may wait for an interactive login.
const (
	maxCommands    = 16
	commandTimeout = 2 * time.Minute
)

func newWorkstation(ctx context.Context, c Config) *workstation {
	w := &workstation{Config: c, ctx: ctx, lookup: net.DefaultResolver.LookupHost,
		commandSlots: make(chan struct{}, maxCommands)}
	if u, err := user.Current(); err == nil {
		w.user = u.Username
	}
	w.hostname, _ = os.Hostname() // needed only for token expansion
	return w
}

// configFile is a parsed ssh_config(5) file.
type configFile struct {
	blocks           []block
	writableByOthers bool // other users can write to the file
}

// read returns the parsed files that match a glob. Missing files are ignored.
func (w *workstation) read(glob string) []configFile {
	return w.files.get(glob, func() (files []configFile) {
		names, _ := filepath.Glob(glob)
		if len(names) == 0 {
			names = []string{glob} // it may be a literal name with glob characters
		}

		for _, name := range names {
			content, err := limited.ReadFile(name, limited.Settings)
			if err == nil {
				files = append(files, configFile{blocks: parseConfig(name, string(content)),
					writableByOthers: !w.isTrustedFile(name)})
			} else if !errors.Is(err, fs.ErrNotExist) {
				w.Notice(fmt.Sprintf("skipping %s: %v", name, err))
			}
		}
		return files
	})
}

// isTrustedFile reports whether only the user and root can write to a file. A group with the user's name is assumed to
// contain only the user.
func (w *workstation) isTrustedFile(file string) bool {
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

// succeeds runs a Match exec command and reports whether it exited with code 0. Each distinct command runs once, and
// all hosts share its result. The command therefore keeps running if ctx ends.
func (w *workstation) succeeds(ctx context.Context, command string) (bool, error) {
	run := func() error {
		w.commandSlots <- struct{}{}
		defer func() { <-w.commandSlots }()
		ctx, cancel := context.WithTimeout(w.ctx, commandTimeout)
		defer cancel()
		cmd := shell(ctx, command)
		cmd.Stderr = os.Stderr // the command may print login instructions
		err := cmd.Run()
		if ctx.Err() != nil {
			return fmt.Errorf("the command did not finish within %s", commandTimeout)
		}
		return err
	}

	// w.outcomes caches the result, but blocks until it is known. Wait for it through a channel, so that ctx can end
	// the wait.
	outcome := w.waiting.DoChan(command, func() (any, error) { return nil, w.outcomes.get(command, run) })
	select {
	case <-ctx.Done():
		return false, ctx.Err()
	case r := <-outcome:
		if exit, ok := errors.AsType[*exec.ExitError](r.Err); ok && exit.Exited() {
			return false, nil // a non-zero exit code means "no match", not a failure
		}
		return r.Err == nil, r.Err
	}
}

// shell returns a command that runs in the user's shell, as ssh(1) does.
func shell(ctx context.Context, command string) *exec.Cmd {
	return exec.CommandContext(ctx, cmp.Or(os.Getenv("SHELL"), "/bin/sh"), "-c", command)
}

// onNetwork reports whether the workstation has an address in one of the comma-separated CIDRs.
func onNetwork(cidrs string) (bool, error) {
	addresses, err := net.InterfaceAddrs()
	for cidr := range strings.SplitSeq(cidrs, ",") {
		network, _ := netip.ParsePrefix(cidr) // validated during parsing
		for _, a := range addresses {
			if own, err := netip.ParsePrefix(a.String()); err == nil && network.Contains(own.Addr()) {
				return true, nil
			}
		}
	}
	return false, err
}

// expandHome expands ~ and ~user.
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
