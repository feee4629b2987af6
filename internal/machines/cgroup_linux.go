package machines

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// hierarchy is one mounted cgroup tree: the single tree of cgroup v2, or one of the trees of v1.
type hierarchy struct {
	mount       string
	v2          bool
	controllers []string
}

// cgroupHierarchies lists the mounted trees, v2 first. A host with v1 controllers also has a v2 tree without
// controllers ("hybrid" mode). Machines are always tracked and killed through the v2 tree.
func cgroupHierarchies() ([]hierarchy, error) {
	mounts, err := mountinfo.GetMounts(mountinfo.FSTypeFilter("cgroup", "cgroup2"))
	if err != nil {
		return nil, fmt.Errorf("listing cgroup mounts: %w", err)
	}

	var all []hierarchy
	seen := map[string]bool{}
	for _, m := range mounts {
		if seen[m.FSType+m.VFSOptions] {
			continue // a second mount of the same tree
		}

		seen[m.FSType+m.VFSOptions] = true
		h := hierarchy{mount: m.Mountpoint, v2: m.FSType == "cgroup2"}
		if h.v2 {
			names, err := os.ReadFile(filepath.Join(h.mount, "cgroup.controllers"))
			if err != nil {
				return nil, err
			}
			h.controllers = strings.Fields(string(names))
			all = slices.Insert(all, 0, h)
			continue
		}

		// A v1 tree lists its controllers among its mount options.
		for o := range strings.SplitSeq(m.VFSOptions, ",") {
			if o != "rw" && o != "ro" {
				h.controllers = append(h.controllers, o)
			}
		}
		all = append(all, h)
	}

	if len(all) == 0 || !all[0].v2 {
		return nil, errors.New("cgroup v2 is not mounted; mount it with: mount -t cgroup2 none /sys/fs/cgroup/unified")
	}
	return all, nil
}

// cgroup is a cgroup that has the same path in every hierarchy.
type cgroup struct {
	trees []hierarchy
	path  string // relative to each mount point, such as kubewright/alice/m1
}

func (g cgroup) sub(name string) cgroup { return cgroup{g.trees, filepath.Join(g.path, name)} }

// v2 returns the cgroup's directory in the v2 tree.
func (g cgroup) v2() string { return filepath.Join(g.trees[0].mount, g.path) }

// create creates the cgroup and its parents in every hierarchy. In v2, it also enables the controllers for it.
func (g cgroup) create() error {
	for _, h := range g.trees {
		err := h.create(g.path)
		// Retry if another set of machines has just removed a shared parent cgroup.
		const maxRetries = 10
		for range maxRetries {
			if !errors.Is(err, fs.ErrNotExist) {
				break
			}
			err = h.create(g.path)
		}
		if err != nil {
			return fmt.Errorf("creating cgroup %s: %w", filepath.Join(h.mount, g.path), err)
		}
	}
	return nil
}

// create creates a cgroup and its parents in this tree, each ready to hold processes.
func (h hierarchy) create(path string) error {
	dir := h.mount
	for name := range strings.SplitSeq(path, "/") {
		parent := dir
		if err := h.delegate(parent); err != nil {
			return err
		}
		dir = filepath.Join(dir, name)
		if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}

		if !h.v2 && slices.Contains(h.controllers, "cpuset") {
			// A v1 cpuset starts empty and rejects processes until it lists CPUs and memory nodes.
			for _, f := range []string{"cpuset.cpus", "cpuset.mems"} {
				value, err := os.ReadFile(filepath.Join(parent, f))
				if err != nil {
					return err
				}
				if err := writeCgroup(dir, f, strings.TrimSpace(string(value))); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// delegate enables the controllers that machines need for the children of the cgroup in dir. Only v2 requires that.
func (h hierarchy) delegate(dir string) error {
	if !h.v2 {
		return nil
	}

	for _, c := range h.controllers {
		switch c {
		case "cpu", "memory", "pids", "io", "cpuset":
			if err := writeCgroup(dir, "cgroup.subtree_control", "+"+c); err != nil {
				return fmt.Errorf(
					"cgroup controller %s is unavailable (is this a container without its own cgroups?): %w", c, err)
			}
		}
	}
	return nil
}

// limit sets the cgroup's CPU and memory limits. The cgroup cannot exceed the memory limit by using the container
// host's swap. cpus is a number of CPUs and memory is in bytes; zero means no limit.
func (g cgroup) limit(cpus float64, memory int64) error {
	const period = 100_000 // CPU quota period in µs; the default in cgroup v1 and v2
	// "No limit" is -1 in cgroup v1, and max in v2.
	quotaV1 := "-1"
	quotaV2 := "max"
	memoryV1 := "-1"
	memoryV2 := "max"
	swapV2 := "max"

	if cpus > 0 {
		quotaV1 = strconv.Itoa(int(cpus * period))
		quotaV2 = quotaV1
	}
	if memory > 0 {
		memoryV1 = strconv.FormatInt(memory, 10)
		memoryV2 = memoryV1
		swapV2 = "0"
	}

	for _, h := range g.trees {
		dir := filepath.Join(h.mount, g.path)
		for _, c := range h.controllers {
			var err error
			switch {
			case c == "cpu" && h.v2:
				err = writeCgroup(dir, "cpu.max", quotaV2+" "+strconv.Itoa(period))
			case c == "cpu":
				err = errors.Join(writeCgroup(dir, "cpu.cfs_period_us", strconv.Itoa(period)),
					writeCgroup(dir, "cpu.cfs_quota_us", quotaV1))
			case c == "memory" && h.v2:
				err = errors.Join(writeCgroup(dir, "memory.max", memoryV2), writeIfSupported(dir, "memory.swap.max",
					swapV2))
			case c == "memory":
				// The memory+swap limit must never be below the memory limit, so lift it first.
				err = errors.Join(writeIfSupported(dir, "memory.memsw.limit_in_bytes", "-1"),
					writeCgroup(dir, "memory.limit_in_bytes", memoryV1),
					writeIfSupported(dir, "memory.memsw.limit_in_bytes", memoryV1))
			}
			if err != nil {
				return fmt.Errorf("setting the limits of cgroup %s: %w", g.path, err)
			}
		}
	}
	return nil
}

// writeIfSupported is like writeCgroup but ignores a missing file, for kernels without swap accounting.
func writeIfSupported(dir, file, value string) error {
	if err := writeCgroup(dir, file, value); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// joinV1 moves the calling thread into the cgroup in every v1 hierarchy, so that the processes it forks start there. In
// v2, a process is started directly in its cgroup (CLONE_INTO_CGROUP), so it is never untracked.
func (g cgroup) joinV1() error {
	for _, h := range g.trees {
		if h.v2 {
			continue
		}
		if err := writeCgroup(filepath.Join(h.mount, g.path), "tasks", "0"); err != nil {
			return err
		}
	}
	return nil
}

// populated reports whether the cgroup or any descendant contains a process.
func (g cgroup) populated() (bool, error) {
	events, err := os.ReadFile(filepath.Join(g.v2(), "cgroup.events"))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return strings.Contains(string(events), "populated 1"), nil
}

// pids lists the processes in the cgroup and its descendants.
func (g cgroup) pids() ([]int, error) {
	var all []int
	err := filepath.WalkDir(g.v2(), func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) {
			return nil // the cgroup was removed during the walk
		}
		if err != nil || !d.IsDir() {
			return err
		}

		procs, err := os.ReadFile(filepath.Join(path, "cgroup.procs"))
		if err != nil {
			return nil // the cgroup was removed, or is threaded and its parent lists its processes
		}
		pids, err := lists.TryMap(strings.Fields(string(procs)), strconv.Atoi)
		all = append(all, pids...)
		return err
	})
	return all, err
}

// kill kills all processes in the cgroup and its descendants at once, without warning.
func (g cgroup) kill(ctx context.Context) error {
	err := writeCgroup(g.v2(), "cgroup.kill", "1")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	g.thaw()
	return g.waitEmpty(ctx)
}

// thaw thaws the v1 freezer, so that killed processes can exit. runc freezes a container while it sets it up.
func (g cgroup) thaw() {
	for _, h := range g.trees {
		if filepath.Base(h.mount) != "freezer" {
			continue
		}
		_ = filepath.WalkDir(filepath.Join(h.mount, g.path), func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				_ = writeCgroup(path, "freezer.state", "THAWED") // waitEmpty reports any remaining processes
			}
			return nil
		})
	}
}

func (g cgroup) waitEmpty(ctx context.Context) error {
	return Wait(ctx, "the processes in cgroup "+g.path+" to exit", func(context.Context) error {
		populated, err := g.populated()
		if err != nil {
			return Fatal(err)
		}
		if populated {
			pids, _ := g.pids()
			return fmt.Errorf("still running: %v", pids)
		}
		return nil
	})
}

// remove deletes the cgroup, its descendants, and any parents that become empty.
func (g cgroup) remove(ctx context.Context) error {
	if err := g.removeBelow(ctx); err != nil {
		return err
	}

	for _, h := range g.trees {
		for p := g.path; p != "."; p = filepath.Dir(p) {
			if err := unix.Rmdir(filepath.Join(h.mount, p)); err != nil && !errors.Is(err, unix.ENOENT) {
				if p == g.path {
					return fmt.Errorf("removing cgroup %s: %w", filepath.Join(h.mount, p), err)
				}
				break // other machines still use this parent cgroup
			}
		}
	}
	return nil
}

// removeBelow deletes the cgroup's descendants, depth-first.
func (g cgroup) removeBelow(ctx context.Context) error {
	for _, h := range g.trees {
		top := filepath.Join(h.mount, g.path)
		err := Wait(ctx, "cgroup "+top+" to be released", func(context.Context) error {
			return removeCgroupsBelow(top)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// removeCgroupsBelow makes one attempt to delete the cgroups below the directory top, for use with Wait.
func removeCgroupsBelow(top string) error {
	var dirs []string
	err := filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && d.IsDir() && path != top {
			dirs = append(dirs, path)
		}
		return err
	})
	if err != nil {
		return Fatal(err)
	}

	for _, dir := range slices.Backward(dirs) {
		// Removing a cgroup fails with EBUSY for a moment after its last process exits.
		if err := unix.Rmdir(dir); err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("%s: %w", dir, err)
		}
	}
	return nil
}

func writeCgroup(dir, file, value string) error {
	f, err := os.OpenFile(filepath.Join(dir, file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteString(value); err != nil {
		return fmt.Errorf("writing %q: %w", value, err)
	}
	return nil
}
