// Package hosttest provides an in-memory machine for tests, with files, systemd, a kernel and programs on which
// resources act as on a real host. Thousands of machines fit in one process. A machine outlives its agents, so the next
// agent finds what a killed one left behind. The package knows nothing about clusters or agents.
package hosttest

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
	"weak"

	"github.com/kubewright/kubewright/internal/resource"
)

// Contents deduplicates file contents across machines, and keeps each content as long as a file uses it. It is safe for
// concurrent use.
type Contents struct {
	mu   sync.Mutex
	held map[[sha256.Size]byte]weak.Pointer[content]
}

// content stays alive as long as a file refers to it.
type content struct{ bytes []byte }

// intern returns the shared copy of a file's content, so that simulated machines store equal files only once. The map
// holds weak pointers, so a copy is freed once no file uses it.
func (c *Contents) intern(b []byte) *content {
	sum := sha256.Sum256(b)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held == nil {
		c.held = map[[sha256.Size]byte]weak.Pointer[content]{}
	}
	if held := c.held[sum].Value(); held != nil {
		return held
	}

	held := &content{slices.Clip(slices.Clone(b))}
	c.held[sum] = weak.Make(held)
	runtime.AddCleanup(held, c.forget, sum)
	return held
}

// forget drops a content that no file uses any more.
func (c *Contents) forget(sum [sha256.Size]byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held[sum].Value() == nil {
		delete(c.held, sum)
	}
}

// Machine is an in-memory host. It is safe for concurrent use, but Before must be set first.
type Machine struct {
	// Before, if not nil, is called before each change with a description of the operation: "write /etc/hosts",
	// "restart containerd.service". If it returns an error, the operation fails with that error. It may block.
	Before func(op string) error

	contents *Contents

	mu        sync.Mutex
	nodes     map[string]*node // by path
	inodes    uint64
	free      uint64
	units     map[string]*unit
	sysctls   map[string]*sysctl
	modules   map[string]*module
	swaps     []resource.SwapArea
	mounts    []string
	links     []string
	routes    []resource.Route
	wireGuard map[string]resource.WireGuardDevice
	assigned  map[string][]netip.Prefix // addresses, by network interface
	cgroups   []string
	shared    bool
	booting   bool
	hostname  string
	offset    time.Duration
	programs  map[string]Program
	runtime   *Runtime
	measured  Measured
}

// Program simulates an executable.
type Program func(ctx context.Context, c resource.Command) (resource.Output, error)

// defaultFree is a machine's free disk space in bytes, the same as on local test machines.
const defaultFree = 20 << 30

// New returns a machine with a host name and the standard Linux directories. Machines with the same contents store
// equal files only once, to save memory. If contents is nil, the machine gets a store of its own.
func New(hostname string, contents *Contents) *Machine {
	if contents == nil {
		contents = &Contents{}
	}
	m := &Machine{
		contents: contents,
		nodes:    map[string]*node{},
		free:     defaultFree,
		units:    map[string]*unit{},
		sysctls:  map[string]*sysctl{},
		modules:  map[string]*module{},
		hostname: hostname,
		programs: map[string]Program{},
	}

	for _, dir := range []string{"/", "/etc", "/etc/systemd", unitDir, "/usr", "/usr/local", "/usr/local/bin", "/var",
		"/var/lib", "/run", "/tmp"} {
		m.nodes[dir] = m.node(node{kind: directory, attributes: resource.Attributes{Mode: 0o755, Owner: "root",
			Group: "root"}})
	}

	m.nodes["/etc/hostname"] = m.node(node{content: []byte(hostname + "\n"),
		attributes: resource.Attributes{Mode: 0o644, Owner: "root", Group: "root"}})
	return m
}

// Env returns the environment through which resources act on the machine. The caller must set Kept.
func (m *Machine) Env(blob func(ctx context.Context, digest string) (io.ReadCloser, error)) *resource.Env {
	return &resource.Env{Files: files{m}, Systemd: systemd{m}, Kernel: kernel{m}, Exec: programs{m}, CRI: runtimes{m},
		Measure: measurements{m}, Blob: blob,
		Program: func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("kubewright")), nil }}
}

// before calls the Before hook for an operation.
func (m *Machine) before(format string, args ...any) error {
	if m.Before == nil {
		return nil
	}
	return m.Before(fmt.Sprintf(format, args...))
}

// SetProgram installs a simulated program. A nil program removes it.
func (m *Machine) SetProgram(name string, p Program) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.programs[name] = p
}

// SetFree sets the free disk space in bytes. Writing a larger file fails with ENOSPC. Writes do not reduce the free
// space.
func (m *Machine) SetFree(bytes uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.free = bytes
}

// SetClock sets how far the machine's clock is ahead of the real one.
func (m *Machine) SetClock(offset time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.offset = offset
}

func (m *Machine) now() time.Time { return time.Now().Add(m.offset) }

// Reboot simulates a power failure and a boot. The machine loses /run and /tmp, and resets its modules, kernel
// parameters and units. It then applies modules-load.d, sysctl.d and /etc/hostname, and starts the enabled units.
// Programs and declared units remain.
func (m *Machine) Reboot() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for p := range m.nodes {
		if strings.HasPrefix(p, "/run/") || strings.HasPrefix(p, "/tmp/") {
			delete(m.nodes, p)
		}
	}

	for _, mod := range m.modules {
		mod.state = mod.boot
	}

	for name := range m.confLines("/etc/modules-load.d") {
		if mod := m.modules[strings.TrimSpace(name)]; mod != nil && mod.state == resource.ModuleAvailable {
			mod.state = resource.ModuleLoaded
		}
	}

	for _, s := range m.sysctls {
		s.value = s.boot
	}

	for line := range m.confLines("/etc/sysctl.d") {
		name, value, _ := strings.Cut(line, "=")
		name = strings.TrimPrefix(strings.TrimSpace(name), "-") // a leading "-" marks an optional parameter
		if s := m.sysctl(name); s != nil && s.readOnly == "" && s.refuses == nil {
			s.value = strings.TrimSpace(value)
		}
	}

	if n, err := m.find("/etc/hostname", followLastLink); err == nil && strings.TrimSpace(string(n.content)) != "" {
		m.hostname = strings.TrimSpace(string(n.content))
	}
	for name, u := range m.units {
		u.active = "inactive"
		u.sub = "dead"
		u.read = nil
		if m.unitFile(name, u) == "enabled" {
			m.started(name, u)
		}
	}
}

// confLines iterates over the lines of all .conf files in a directory, skipping comments.
func (m *Machine) confLines(dir string) func(yield func(string) bool) {
	return func(yield func(string) bool) {
		for _, p := range slices.Sorted(maps.Keys(m.nodes)) {
			if !strings.HasPrefix(p, dir+"/") || !strings.HasSuffix(p, ".conf") {
				continue
			}
			for line := range strings.Lines(string(m.nodes[p].content)) {
				line = strings.TrimSpace(line)
				if line == "" || strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") {
					continue
				}
				if !yield(line) {
					return
				}
			}
		}
	}
}

// State returns a description of the machine's entire state, for before-and-after comparisons. It omits how often units
// were started.
func (m *Machine) State() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()

	s := map[string]string{"hostname": m.hostname}
	for p, n := range m.nodes {
		if dir, name := path.Split(p); dir == unitDir+"/" && n.kind == file {
			m.unit(name) // include the unit even if systemd was never queried for it
		}
		s["path "+p] = fmt.Sprintf("%v %04o %s:%s %x%s", n.kind, n.attributes.Mode, n.attributes.Owner,
			n.attributes.Group, sha256.Sum256(n.content), n.link)
	}

	for name, u := range m.units {
		if load := m.load(name, u); load != "not-found" {
			s["unit "+name] = fmt.Sprintf("%s %s %s", load, u.active, m.unitFile(name, u))
		}
	}

	for name := range m.sysctls {
		if p := m.sysctl(name); p != nil {
			s["sysctl "+name] = strings.Join(strings.Fields(p.value), " ")
		}
	}

	for name, mod := range m.modules {
		s["module "+name] = string(mod.state)
	}

	for i, mount := range m.mounts {
		s[fmt.Sprintf("mount %s %d", mount, i)] = "mounted"
	}

	for _, link := range m.links {
		s["link "+link] = "present"
	}

	for _, r := range m.routes {
		s["route "+r.To.String()] = "present"
	}

	for _, group := range m.cgroups {
		s["cgroup "+group] = "present"
	}

	for _, a := range m.swaps {
		s["swap "+a.Path] = fmt.Sprint(a.Size, " priority ", a.Priority)
	}
	return s
}
