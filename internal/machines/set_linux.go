package machines

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gofrs/flock"
	"github.com/google/renameio/v2"
	"github.com/vishvananda/netlink"
	"golang.org/x/crypto/ssh"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// Set is a set of machines. It is safe for concurrent use by goroutines and processes; methods that change the set are
// serialized.
type Set struct {
	config Config

	mu      sync.Mutex
	clients map[string]*ssh.Client
}

// state is a set's stored state, the content of its set.json.
type state struct {
	network
	// Cuts lists the simulated network partitions, as sorted pairs of machines that cannot reach each other. "*" means
	// all machines.
	Cuts [][2]string `json:"cuts,omitempty"`
}

// Open returns the configured set of machines, which need not exist yet. The caller must close it.
func Open(c Config) (*Set, error) {
	if err := checkName("set", c.Name); err != nil {
		return nil, err
	}

	c.StateDir = cmp.Or(c.StateDir, DefaultStateDir)
	c.CacheDir = cmp.Or(c.CacheDir, DefaultCacheDir)
	if c.Program == "" {
		program, err := os.Executable()
		if err != nil {
			return nil, err
		}
		c.Program = program
	}

	for _, dir := range []*string{&c.StateDir, &c.CacheDir} {
		abs, err := filepath.Abs(*dir)
		if err != nil {
			return nil, err
		}
		*dir = abs
	}

	if c.Progress == nil {
		c.Progress = func(string, string) {}
	}
	return &Set{config: c, clients: map[string]*ssh.Client{}}, nil
}

// Close closes the SSH connections that Run opened. The machines keep running.
func (s *Set) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, client := range s.clients {
		client.Close()
		delete(s.clients, name)
	}
}

// Name returns the set's name.
func (s *Set) Name() string { return s.config.Name }

// SSHConfig returns the path of a configuration file with which ssh and scp reach the machines by name: ssh -F FILE
// NAME.
func (s *Set) SSHConfig() string { return filepath.Join(s.dir(), "ssh_config") }

// KnownHosts returns the path of the file that lists the machines' host keys by address.
func (s *Set) KnownHosts() string { return filepath.Join(s.dir(), "known_hosts") }

// IdentityFile returns the path of the private key that logs in as root or any other user on the machines.
func (s *Set) IdentityFile() string { return filepath.Join(s.dir(), "id_ed25519") }

func (s *Set) dir() string { return filepath.Join(s.config.StateDir, s.config.Name) }

func (s *Set) machineDir(name string) string     { return filepath.Join(s.dir(), "machines", name) }
func (s *Set) machineFile(name, f string) string { return filepath.Join(s.machineDir(name), f) }
func (s *Set) diskFile(name string) string       { return s.machineFile(name, "disk.img") }
func (s *Set) consoleFile(name string) string    { return s.machineFile(name, "console.log") }
func (s *Set) cgroup(name string) (cgroup, error) {
	trees, err := cgroupHierarchies()
	return cgroup{trees, filepath.Join("kubewright", s.config.Name, name)}, err
}

// The first files that are created in a set's directory.
const (
	setFile  = "set.json"
	lockName = "lock"
)

// checkDir returns an error unless the directory belongs to a set of machines, even a partially created set.
func (s *Set) checkDir() error {
	entries, err := os.ReadDir(s.dir())
	if err != nil {
		return err
	}
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == setFile }) {
		return nil
	}

	// A partially created set has at most its lock file, and temporary files from an interrupted write of setFile.
	for _, e := range entries {
		isTemporary := strings.HasPrefix(e.Name(), "."+setFile)
		if e.Name() != lockName && !isTemporary {
			return fmt.Errorf("%s is not a set of machines: it has no %s but contains %s; nothing was changed", s.dir(),
				setFile, e.Name())
		}
	}
	return nil
}

// removeDir removes the set's directory. set.json and the lock file are removed last.
func (s *Set) removeDir() error {
	entries, err := os.ReadDir(s.dir())
	if err != nil {
		return err
	}

	for _, e := range entries {
		if e.Name() == setFile || e.Name() == lockName {
			continue
		}
		if err := os.RemoveAll(filepath.Join(s.dir(), e.Name())); err != nil {
			return err
		}
	}

	for _, path := range []string{filepath.Join(s.dir(), setFile), filepath.Join(s.dir(), lockName), s.dir()} {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// Names lists the sets in a state directory. An empty stateDir means DefaultStateDir.
func Names(stateDir string) ([]string, error) {
	stateDir = cmp.Or(stateDir, DefaultStateDir)
	found, err := filepath.Glob(filepath.Join(stateDir, "*", setFile))
	if err != nil {
		return nil, err
	}
	return lists.Map(found, func(f string) string { return filepath.Base(filepath.Dir(f)) }), nil
}

func (s *Set) load() (state, error) {
	var st state
	err := readJSON(filepath.Join(s.dir(), setFile), &st)
	if errors.Is(err, fs.ErrNotExist) {
		return st, noSetError{s.config.Name}
	}
	return st, err
}

type noSetError struct{ name string }

func (e noSetError) Error() string {
	return fmt.Sprintf("machine set %q does not exist; create it with: kubewright machines up --set %s", e.name, e.name)
}

func (s *Set) save(st state) error { return writeJSON(filepath.Join(s.dir(), setFile), st) }

// machines returns the specifications of the set's machines, sorted by index.
func (s *Set) machines() ([]machine, error) {
	files, err := filepath.Glob(s.machineFile("*", "machine.json"))
	if err != nil {
		return nil, err
	}

	var all []machine
	for _, f := range files {
		var m machine
		err := readJSON(f, &m)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the machine was removed in the meantime
		}
		if err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b machine) int { return a.Index - b.Index })
	return all, nil
}

// pick returns the named machines, or all machines if names is empty.
func (s *Set) pick(names []string) ([]machine, error) {
	if _, err := s.load(); err != nil {
		return nil, err
	}
	all, err := s.machines()
	if err != nil || len(names) == 0 {
		return all, err
	}

	var picked []machine
	var unknown []string
	for _, name := range names {
		i := slices.IndexFunc(all, func(m machine) bool { return m.Name == name })
		if i < 0 {
			unknown = append(unknown, name)
			continue
		}
		picked = append(picked, all[i])
	}

	if len(unknown) > 0 {
		return nil, fmt.Errorf("set %s has no machine %s; list its machines with: kubewright machines list --set %s",
			s.config.Name, strings.Join(unknown, ", "), s.config.Name)
	}
	return picked, nil
}

// List returns the current status of the machines, or nil if the set does not exist. It does not wait for the set's
// lock.
func (s *Set) List() ([]Status, error) {
	st, err := s.load()
	if errors.As(err, &noSetError{}) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	all, err := s.machines()
	if err != nil {
		return nil, err
	}

	var list []Status
	for _, m := range all {
		status := Status{Name: m.Name, Address: st.addresses(m.Index)[0], Hardware: m.Hardware, LinkRate: m.LinkRate,
			State: Stopped, CutFrom: cutFrom(st.Cuts, m.Name)}
		if st.hasIPv6() {
			status.AddressIPv6 = st.Subnet.machineIPv6(m.Index)
		}

		running, err := s.running(m.Name)
		if err != nil {
			return nil, err
		}
		if running {
			status.State = Running
		}
		if status.DiskUsed, err = sizeOnDisk(s.diskFile(m.Name)); err != nil {
			return nil, err
		}
		list = append(list, status)
	}
	return list, nil
}

func (s *Set) running(name string) (bool, error) {
	g, err := s.cgroup(name)
	if err != nil {
		return false, err
	}
	return g.sub(payload).populated()
}

// lock creates the set's directory and waits for the set's lock. The returned function releases the lock.
func (s *Set) lock(ctx context.Context) (func(), error) {
	for {
		if err := os.MkdirAll(s.dir(), 0o700); err != nil {
			return nil, err
		}
		if err := s.checkDir(); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}

		path := filepath.Join(s.dir(), lockName)
		release, err := s.lockFile(ctx, path, "set "+s.config.Name)
		if err != nil {
			return nil, err
		}

		// The process that held the lock may have removed the set's directory, including the file that we locked.
		if _, err := os.Stat(path); err == nil {
			return release, nil
		}
		release()
	}
}

// lockFile waits for a file lock, and returns the function that releases it. The lock is released at the latest when
// the process exits. The holder writes its process ID to the file, so that a waiting process can name it. subject
// describes, for messages, what the lock protects. If the file's directory is removed meanwhile, lockFile returns no
// error although the lock protects nothing; Set.lock detects this and retries.
func (s *Set) lockFile(ctx context.Context, path, subject string) (func(), error) {
	l := flock.New(path)
	held, err := l.TryLock()
	if err == nil && !held {
		holder, _ := os.ReadFile(path)
		s.config.Progress("", fmt.Sprintf("waiting for process %s, which is changing %s",
			strings.TrimSpace(string(holder)), subject))
		held, err = l.TryLockContext(ctx, 50*time.Millisecond)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return func() {}, nil // the directory was removed
	}
	if err != nil || !held {
		return nil, fmt.Errorf("locking %s (%s): %w", subject, path, err)
	}

	// The write fails with ErrNotExist if the directory was removed during the wait.
	if err := os.WriteFile(path, fmt.Appendf(nil, "%d\n", os.Getpid()), 0o600); err != nil &&
		!errors.Is(err, fs.ErrNotExist) {
		_ = l.Unlock()
		return nil, err
	}
	return func() { _ = l.Unlock() }, nil
}

// claimSubnet returns the state of the set. For a new set, it first chooses and stores a free subnet, under a lock that
// all sets on this computer share.
func (s *Set) claimSubnet(ctx context.Context, family IPFamily) (state, error) {
	if st, err := s.load(); !errors.As(err, &noSetError{}) {
		return st, err // the set exists, or cannot be read
	}
	release, err := s.lockFile(ctx, filepath.Join(s.config.StateDir, ".lock"), "the subnet allocation")
	if err != nil {
		return state{}, err
	}
	defer release()

	taken, err := s.takenPrefixes()
	if err != nil {
		return state{}, err
	}
	n, err := chooseSubnet(taken)
	if err != nil {
		return state{}, err
	}
	st := state{network: network{Subnet: n}}
	if family != IPv4 { // IPv4 is stored as the empty value
		st.Family = family
	}
	return st, s.save(st)
}

// takenPrefixes returns the IPv4 ranges that a new set must avoid: the subnets of existing sets, and the destinations
// of this computer's routes.
func (s *Set) takenPrefixes() ([]netip.Prefix, error) {
	var taken []netip.Prefix
	others, err := Names(s.config.StateDir)
	if err != nil {
		return nil, err
	}

	for _, name := range others {
		var st state
		err := readJSON(filepath.Join(s.config.StateDir, name, setFile), &st)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the other set was removed in the meantime
		}
		if err != nil {
			return nil, err
		}
		taken = append(taken, st.Subnet.prefix())
	}

	routes, err := netlink.RouteList(nil, netlink.FAMILY_V4)
	if err != nil {
		return nil, fmt.Errorf("reading this computer's routes: %w", err)
	}

	for _, r := range routes {
		if r.Dst == nil {
			continue // the default route
		}
		if addr, ok := netip.AddrFromSlice(r.Dst.IP.To4()); ok {
			bits, _ := r.Dst.Mask.Size()
			taken = append(taken, netip.PrefixFrom(addr, bits))
		}
	}
	return taken, nil
}

func readJSON(path string, into any) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(content, into); err != nil {
		return fmt.Errorf("%s is corrupt: %w", path, err)
	}
	return nil
}

func writeJSON(path string, value any) error {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetIndent("", "  ")
	if err := e.Encode(value); err != nil {
		return err
	}
	return writeFile(path, b.Bytes(), 0o600)
}

// writeFile replaces a file atomically. If the process is killed, the temporary file stays in the same directory and is
// removed with the set.
func writeFile(path string, content []byte, mode os.FileMode) error {
	return renameio.WriteFile(path, content, mode, renameio.WithTempDir(filepath.Dir(path)),
		renameio.WithStaticPermissions(mode))
}
