package machines

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/child"
)

//go:embed rootfs.sh
var rootfsScript string

// rootfsPackages lists the packages of a minimal server, like a Debian installation with only the "SSH server" task.
var rootfsPackages = []string{
	"ca-certificates", "dbus", "iproute2", "iputils-ping", "kmod", "less", "libpam-systemd", "nftables",
	"openssh-server", "procps",
	"sudo", "systemd", "systemd-sysv", "tzdata",
}

// releases maps the supported Debian versions to their code names.
var releases = map[int]string{12: "bookworm", 13: "trixie"}

// codeName returns the code name of a Debian version, or "" if the version is unsupported. Version 0 means
// DefaultDebian.
func codeName(debian int) string { return releases[cmp.Or(debian, DefaultDebian)] }

// packages returns the sorted packages of the set's root file system.
func (s *Set) packages() []string {
	all := slices.Concat(rootfsPackages, s.config.Packages)
	slices.Sort(all)
	return slices.Compact(all)
}

// rootfsKind returns the name prefix shared by cached root file systems that replace each other. A set of machines with
// extra packages has a separate prefix, so its builds do not evict the root file system that other sets use.
func (s *Set) rootfsKind(release string) string {
	if len(s.config.Packages) > 0 {
		return "rootfs+" + release
	}
	return "rootfs-" + release
}

// rootfsName returns a name that changes whenever the build inputs change.
func (s *Set) rootfsName(release string) string {
	sum := sha256.Sum256([]byte(release + "\n" + strings.Join(s.packages(), ",") + "\n" + rootfsScript))
	return fmt.Sprintf("%s-%s-%x", s.rootfsKind(release), runtime.GOARCH, sum[:6])
}

func (s *Set) rootfsPath(name string) string { return filepath.Join(s.config.CacheDir, name) }

// ensureRootFS returns the name of the root file system for new machines, and builds it if it is not cached. It is
// built from Debian packages, in a temporary directory that is renamed when the build is complete.
func (s *Set) ensureRootFS(ctx context.Context, release, mirror string) (string, error) {
	name := s.rootfsName(release)
	path := s.rootfsPath(name)
	if _, err := os.Stat(path); err == nil {
		return name, nil
	}

	// Only root may enter the cache, because it contains setuid binaries that never get updates.
	if err := errors.Join(os.MkdirAll(s.config.CacheDir, 0o700), os.Chmod(s.config.CacheDir, 0o700)); err != nil {
		return "", err
	}
	unlock, err := s.lockFile(ctx, filepath.Join(s.config.CacheDir, "rootfs.lock"), "the machines' root file system")
	if err != nil {
		return "", err
	}
	defer unlock()

	if _, err := os.Stat(path); err == nil {
		return name, nil // another process built the root file system while we waited for the lock
	}
	if err := s.dropStaleRootFS(release, name); err != nil {
		return "", err
	}

	start := time.Now()
	s.config.Progress("", "building the machines' root file system (only once; about 20 s with a nearby package mirror)")
	unfinished := path + unfinishedSuffix
	if err := s.debootstrap(ctx, release, mirror, unfinished); err != nil {
		return "", err
	}
	if err := syncFS(unfinished); err != nil {
		return "", err
	}
	if err := os.Rename(unfinished, path); err != nil {
		return "", err
	}
	s.config.Progress("", fmt.Sprintf("root file system built in %s: %s", time.Since(start).Round(time.Second), path))
	return name, nil
}

const unfinishedSuffix = ".unfinished"

// dropStaleRootFS removes the leftovers of interrupted builds, and older root file systems of the same kind that no
// machine in any set uses. The caller must hold the cache's lock.
func (s *Set) dropStaleRootFS(release, current string) error {
	used := []string{current}
	files, err := filepath.Glob(filepath.Join(s.config.StateDir, "*", "machines", "*", "machine.json"))
	if err != nil {
		return err
	}

	for _, f := range files {
		var m machine
		if err := readJSON(f, &m); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		used = append(used, m.RootFS)
	}

	cached, err := filepath.Glob(filepath.Join(s.config.CacheDir, s.rootfsKind(release)+"*"))
	if err != nil {
		return err
	}

	for _, dir := range cached {
		if slices.Contains(used, filepath.Base(dir)) {
			continue
		}
		// Keep a recent build, because the process that built it may not have recorded its machines yet.
		info, err := os.Stat(dir)
		recent := err == nil && time.Since(info.ModTime()) < time.Hour
		finished := !strings.Contains(filepath.Base(dir), unfinishedSuffix)
		if recent && finished {
			continue
		}
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	return nil
}

// debootstrap installs a Debian release in dir. It runs mmdebstrap in its own mount and PID namespaces, so that its
// mounts and child processes end with it. mmdebstrap itself is killed when this process exits.
func (s *Set) debootstrap(ctx context.Context, release, mirror, dir string) error {
	sources, err := packageSources(os.DirFS("/"), release, mirror)
	if err != nil {
		return err
	}

	// Put the work directory next to the target, where the next build removes it if this build is killed.
	work := dir + ".work"
	if err := os.Mkdir(work, 0o700); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }()

	script := filepath.Join(work, "rootfs.sh")
	if err := os.WriteFile(script, []byte(rootfsScript), 0o700); err != nil {
		return err
	}

	sourcesFile := filepath.Join(work, sources.name)
	if err := os.WriteFile(sourcesFile, []byte(sources.text), 0o644); err != nil {
		return err
	}

	cmd := exec.CommandContext(ctx, "unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
		"mmdebstrap", "--mode=root", "--variant=minbase", "--include="+strings.Join(s.packages(), ","),
		"--customize-hook="+script, release, dir, sourcesFile)
	cmd.Env = append(os.Environ(), "TMPDIR="+work)
	out, w := io.Pipe()
	cmd.Stdout = w
	cmd.Stderr = w

	var lastLines []string // the last 20 lines of output, for the error message
	outputDone := make(chan struct{})
	go func() {
		defer close(outputDone)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			lastLines = append(lastLines[max(0, len(lastLines)-19):], lines.Text())
			if step, ok := strings.CutPrefix(lines.Text(), "I: "); ok { // mmdebstrap's prefix for progress messages
				s.config.Progress("", "root file system: "+step)
			}
		}
		_, _ = io.Copy(io.Discard, out) // the scanner stops at an overlong line, which must not block mmdebstrap
	}()

	err = child.Run(cmd)
	w.Close()
	<-outputDone
	if err != nil {
		return fmt.Errorf("cannot build the machines' root file system with mmdebstrap from %s (if that is "+
			"unreachable, pass --debian-mirror): %w\n%s", sources.origin, err, strings.Join(lastLines, "\n"))
	}
	return nil
}
