// Package mount finds the file systems that a host is configured to mount, and checks that they are mounted. It never
// mounts anything, and never touches a network file system, whose server may be down.
package mount

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"
	"github.com/moby/sys/mountinfo"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	mountTable = "/proc/self/mountinfo"
	// maxMountTable is the size limit of the mount table in bytes. Each container adds a line that lists all its image
	// layers.
	maxMountTable = 256 << 20
)

// Read returns the declared mounts of a host, and the targets of symbolic links on the way to some directories.
func Read(env *resource.Env, dirs ...string) (facts.Mounts, error) {
	type key struct{}
	h, err := env.Memo.Memoize(key{}, func() (host, error) { return readHost(env) })
	if err != nil {
		return facts.Mounts{}, err
	}

	all := facts.Mounts{Declared: h.mounts}
	for _, dir := range dirs {
		if targets := h.follow(dir); len(targets) > 0 {
			if all.Links == nil {
				all.Links = map[string][]string{}
			}
			all.Links[dir] = targets
		}
	}
	return all, nil
}

// host is a machine with its mounts.
type host struct {
	env    *resource.Env
	table  []*mountinfo.Info // current mounts, in the order in which they were mounted
	mounts []facts.DeclaredMount
}

func readHost(env *resource.Env) (host, error) {
	content, err := resource.ReadUpTo(env, mountTable, maxMountTable)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return host{}, fmt.Errorf("reading %s: %w", mountTable, err)
	}
	h := host{env: env}
	if h.table, err = parseMountTable(content); err != nil {
		return host{}, fmt.Errorf("parsing %s: %w", mountTable, err)
	}
	h.mounts, err = h.declared()
	return h, err
}

// declared returns the mounts in fstab and in unit files. Entries with noauto and disabled units count, because systemd
// mounts them for a service that requires their directory.
func (h host) declared() ([]facts.DeclaredMount, error) {
	fstab, err := resource.ReadIfExists(h.env, facts.Fstab)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", facts.Fstab, err)
	}
	units, err := h.unitFiles()
	if err != nil {
		return nil, err
	}

	byPoint := map[string]facts.DeclaredMount{}
	for name, file := range units {
		if escaped, isMount := strings.CutSuffix(name, ".mount"); isMount {
			point := unit.UnitNamePathUnescape(escaped)
			byPoint[point] = facts.DeclaredMount{Point: point, File: file}
		}
	}

	// An entry in fstab replaces a unit file for the same mount point.
	for _, m := range parseFstab(string(fstab)) {
		m.Point = h.resolve(m.Point)
		if m.BindSource != "" {
			m.BindSource = h.resolve(m.BindSource)
		}
		byPoint[m.Point] = m
	}

	delete(byPoint, "/") // the root file system is always mounted
	var list []facts.DeclaredMount
	for _, point := range slices.Sorted(maps.Keys(byPoint)) {
		m := byPoint[point]
		name := unit.UnitNamePathEscape(point)
		m.Mounted = h.mounted(m)
		m.Unit = name + ".mount"
		if h.hasAutomount(point) {
			m.Unit = name + ".automount"
		}
		list = append(list, m)
	}
	return list, nil
}

// unitFiles returns the paths of the mount units' files by unit name, without masked units.
func (h host) unitFiles() (map[string]string, error) {
	files := map[string]string{}
	// A later directory overrides an earlier one.
	for _, dir := range []string{"/lib/systemd/system", "/usr/lib/systemd/system", "/usr/local/lib/systemd/system",
		"/run/systemd/system", facts.UnitDir} {
		names, err := resource.ListIfExists(h.env, dir)
		if err != nil {
			return nil, fmt.Errorf("listing %s: %w", dir, err)
		}

		for _, name := range names {
			if !strings.HasSuffix(name, ".mount") {
				continue
			}
			files[name] = dir + "/" + name
			if info, err := h.env.Files.Stat(files[name]); err == nil && info.Link == "/dev/null" { // masked
				delete(files, name)
			}
		}
	}
	return files, nil
}

// parseFstab returns the entries that have a mount point.
func parseFstab(text string) []facts.DeclaredMount {
	var list []facts.DeclaredMount
	for line := range strings.Lines(text) {
		fields := append(strings.Fields(line), "", "", "", "") // type and options are optional
		source := fields[0]
		point := fields[1]
		kind := fields[2]
		options := strings.Split(fields[3], ",")
		if strings.HasPrefix(source, "#") || !path.IsAbs(point) || kind == "swap" {
			continue
		}

		m := facts.DeclaredMount{Point: path.Clean(unescape(point)), File: facts.Fstab}
		if path.IsAbs(source) && (slices.Contains(options, "bind") || slices.Contains(options, "rbind")) {
			m.BindSource = path.Clean(unescape(source))
		}
		list = append(list, m)
	}
	return list
}

var octalEscape = regexp.MustCompile(`\\[0-3][0-7]{2}`)

// unescape decodes the octal escapes of fstab, such as \040 for a blank.
func unescape(field string) string {
	return octalEscape.ReplaceAllStringFunc(field, func(escape string) string {
		b, _ := strconv.ParseUint(escape[1:], 8, 8) // the pattern admits only bytes
		return string([]byte{byte(b)})
	})
}

// mounted reports whether a declared mount is in place. A bind mount that was made before the disk of its source was
// mounted is not: it shows the directory that the disk now hides.
func (h host) mounted(m facts.DeclaredMount) bool {
	top := h.holding(m.Point)
	if top == nil || top.Mountpoint != m.Point {
		return false
	}
	if m.BindSource == "" || mayHang(top) {
		return true
	}
	source := h.holding(m.BindSource)
	return source == nil || mayHang(source) || (source.Major == top.Major && source.Minor == top.Minor)
}

func (h host) hasAutomount(point string) bool {
	return slices.ContainsFunc(h.table, func(m *mountinfo.Info) bool {
		return m.Mountpoint == point && m.FSType == "autofs" && strings.HasPrefix(m.Source, "systemd-")
	})
}

// holding returns the innermost mount that contains a path; nil if there is none.
func (h host) holding(name string) *mountinfo.Info {
	var best *mountinfo.Info
	for _, m := range h.table {
		if facts.Within(name, m.Mountpoint) && (best == nil || len(m.Mountpoint) >= len(best.Mountpoint)) {
			best = m
		}
	}
	return best
}

// mayHang reports whether an access to a file system can wait for a server or start a mount.
func mayHang(m *mountinfo.Info) bool {
	return strings.HasPrefix(m.FSType, "fuse") || slices.Contains([]string{"autofs", "nfs", "nfs4", "cifs", "smb3",
		"ceph", "glusterfs", "lustre", "gpfs", "beegfs", "afs", "9p", "virtiofs"}, m.FSType)
}
