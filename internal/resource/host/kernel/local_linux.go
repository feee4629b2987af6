package kernel

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/resource"
)

// Local accesses the kernel of this machine.
type Local struct{ Exec resource.Exec }

// sysctlPath returns the path of a kernel parameter. As with sysctl(8), dots in interface names are written as slashes.
func sysctlPath(name string) string {
	swap := strings.NewReplacer(".", "/", "/", ".")
	if i := strings.IndexAny(name, "./"); i >= 0 && name[i] == '/' {
		return filepath.Join("/proc/sys", name)
	}
	return filepath.Join("/proc/sys", swap.Replace(name))
}

// Sysctl reads a kernel parameter.
func (Local) Sysctl(name string) (string, error) {
	b, err := os.ReadFile(sysctlPath(name))
	return strings.TrimSpace(string(b)), err
}

// SysctlSettable reports whether a kernel parameter is writable, and if not, why. It checks permissions and mount
// flags. Permissions in /proc/sys apply to root as well.
func (Local) SysctlSettable(name string) (bool, string) {
	p := sysctlPath(name)
	switch err := unix.Access(p, unix.W_OK); {
	case errors.Is(err, unix.EROFS):
		return false, "/proc/sys is mounted read-only"
	case errors.Is(err, fs.ErrPermission):
		return false, "the parameter is read-only on this machine"
	case err != nil:
		return false, err.Error()
	}

	var st unix.Statfs_t
	if err := unix.Statfs(p, &st); err == nil && st.Flags&unix.ST_RDONLY != 0 {
		return false, "/proc/sys is mounted read-only"
	}
	return true, ""
}

// SetSysctl writes a kernel parameter.
func (Local) SetSysctl(name, value string) error {
	f, err := os.OpenFile(sysctlPath(name), os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value + "\n")
	return errors.Join(err, f.Close())
}

// builtInSigns maps modules to files that exist when the module is in the kernel. They detect a built-in module that
// has no entry in /sys/module, when modules.builtin does not list it or is missing, as it is in containers.
var builtInSigns = map[string]string{
	"br_netfilter": "/proc/sys/net/bridge/bridge-nf-call-iptables",
	"nf_conntrack": "/proc/sys/net/netfilter/nf_conntrack_count",
}

// Module reports whether a module is loaded or built in, available, or missing.
func (Local) Module(name string) (resource.ModuleState, error) {
	name = strings.ReplaceAll(name, "-", "_")
	running, err := runningKernelHas(name)
	if err != nil {
		return "", err
	}
	if running {
		return resource.ModuleLoaded, nil
	}
	return installedModuleState(name)
}

// runningKernelHas reports whether /sys or /proc show a module as loaded or built in.
func runningKernelHas(name string) (bool, error) {
	if _, err := os.Stat(filepath.Join("/sys/module", name)); err == nil {
		// The directory also exists while a module is being loaded or unloaded. A built-in module has no initstate.
		state, err := os.ReadFile(filepath.Join("/sys/module", name, "initstate"))
		if err != nil || strings.TrimSpace(string(state)) == "live" {
			return true, nil
		}
	}

	loaded, err := os.ReadFile("/proc/modules")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if _, ok := moduleUsers(loaded, name); ok {
		return true, nil
	}

	// Some built-in modules show only through a file that they provide in /proc/sys.
	if sign, ok := builtInSigns[name]; ok {
		if _, err := os.Stat(sign); err == nil {
			return true, nil
		}
	}

	// A file system such as overlay has the same name as its module.
	filesystems, err := os.ReadFile("/proc/filesystems")
	if err != nil {
		return false, err
	}
	return slices.Contains(strings.Fields(string(filesystems)), name), nil
}

// installedModuleState returns a module's state according to the running kernel's lists in /lib/modules. A built-in
// module counts as loaded. An installed module counts as missing if this process is not allowed to load it.
func installedModuleState(name string) (resource.ModuleState, error) {
	var u unix.Utsname
	if err := unix.Uname(&u); err != nil {
		return "", fmt.Errorf("reading the kernel release: %w", err)
	}
	dir := filepath.Join("/lib/modules", unix.ByteSliceToString(u.Release[:]))

	builtIn, err := listsModule(filepath.Join(dir, "modules.builtin"), name)
	if err != nil {
		return "", err
	}
	if builtIn {
		return resource.ModuleLoaded, nil
	}

	installed, err := listsModule(filepath.Join(dir, "modules.dep"), name)
	if err != nil {
		return "", err
	}
	if installed && mayLoadModules() {
		return resource.ModuleAvailable, nil
	}
	return resource.ModuleMissing, nil
}

// moduleUsers returns a module's use count and whether it is loaded, given the content of /proc/modules.
func moduleUsers(modules []byte, name string) (users int, loaded bool) {
	for line := range bytes.Lines(modules) {
		fields := strings.Fields(string(line))
		if len(fields) >= 3 && fields[0] == name {
			users, err := strconv.Atoi(fields[2])
			return users, err == nil
		}
	}
	return 0, false
}

// listsModule reports whether a file such as modules.dep or modules.builtin lists a module. Each line starts with the
// path of one module, such as "kernel/fs/overlayfs/overlay.ko.xz", optionally followed by a colon and its dependencies.
// The name must be written with underscores instead of dashes. A missing file lists no modules.
func listsModule(file, name string) (bool, error) {
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }()

	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		modulePath, _, _ := strings.Cut(lines.Text(), ":")
		moduleName, _, _ := strings.Cut(filepath.Base(modulePath), ".ko")
		if strings.ReplaceAll(moduleName, "-", "_") == name {
			return true, nil
		}
	}
	return false, lines.Err()
}

// mayLoadModules reports whether this process is allowed to load modules.
func mayLoadModules() bool {
	if disabled, err := os.ReadFile("/proc/sys/kernel/modules_disabled"); err != nil ||
		strings.TrimSpace(string(disabled)) != "0" {
		return false
	}
	h := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var caps [2]unix.CapUserData
	if err := unix.Capget(&h, &caps[0]); err != nil {
		return false
	}
	return caps[0].Effective&(1<<unix.CAP_SYS_MODULE) != 0
}

// LoadModule loads a module with modprobe(8), which resolves its dependencies. The error wraps fs.ErrPermission or
// fs.ErrNotExist if the output shows that cause.
func (k Local) LoadModule(ctx context.Context, name string) error {
	o, err := k.Exec.Run(ctx, resource.Command{Name: "modprobe", Args: []string{name}})
	if err != nil {
		return err
	}

	switch lastLine := o.Last(); {
	case o.Code == 0:
		return nil
	case strings.Contains(lastLine, "not permitted") || strings.Contains(lastLine, "denied"):
		return fmt.Errorf("%s: %w", lastLine, fs.ErrPermission)
	case strings.Contains(lastLine, "not found"):
		return fmt.Errorf("%s: %w", lastLine, fs.ErrNotExist)
	default:
		return errors.New(lastLine)
	}
}

// UnloadModule unloads a module, unless it is in use. Unlike "modprobe -r", it leaves the modules that this one needs.
// A network interface does not count as a user of its module, so br_netfilter would take the host's bridges with it.
func (Local) UnloadModule(_ context.Context, name string) error {
	name = strings.ReplaceAll(name, "-", "_")
	modules, err := os.ReadFile("/proc/modules")
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // missing without module support
		return err
	}
	if users, loaded := moduleUsers(modules, name); users > 0 || !loaded {
		return nil
	}

	err = unix.DeleteModule(name, unix.O_NONBLOCK)
	if errors.Is(err, unix.EWOULDBLOCK) || errors.Is(err, unix.ENOENT) { // it was used or unloaded in the meantime
		return nil
	}
	return err
}

// Shared reports whether the machine is a container that shares its kernel. It checks the markers that container
// managers set for systemd, and the files that Docker and Podman create.
func (Local) Shared() bool {
	for _, sign := range []string{"/run/systemd/container", "/.dockerenv", "/run/.containerenv"} {
		if _, err := os.Stat(sign); err == nil {
			return true
		}
	}
	environ, err := os.ReadFile("/proc/1/environ")
	return err == nil && slices.ContainsFunc(strings.Split(string(environ), "\x00"),
		func(v string) bool { return strings.HasPrefix(v, "container=") })
}

// Swaps returns the swap areas in /proc/swaps.
func (Local) Swaps() ([]resource.SwapArea, error) {
	b, err := os.ReadFile("/proc/swaps")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // the kernel has no swap support
	}
	if err != nil {
		return nil, err
	}
	return parseSwaps(string(b))
}

// parseSwaps parses proc_swaps(5): a header, then lines of path, type, size and usage in KiB, and priority. Spaces in
// paths are written as "\040".
func parseSwaps(text string) ([]resource.SwapArea, error) {
	var areas []resource.SwapArea
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	for i, line := range strings.Split(strings.TrimSpace(text), "\n") {
		fields := strings.Fields(line)
		if i == 0 || len(fields) == 0 {
			continue
		}
		if len(fields) < 5 {
			return nil, fmt.Errorf("malformed line in /proc/swaps: %q", line)
		}

		kib, err := strconv.ParseUint(fields[2], 10, 64)
		if err != nil {
			return nil, fmt.Errorf("malformed line in /proc/swaps: %q: %w", line, err)
		}
		priority, err := strconv.Atoi(fields[4])
		if err != nil {
			return nil, fmt.Errorf("malformed line in /proc/swaps: %q: %w", line, err)
		}
		areas = append(areas, resource.SwapArea{Path: unescape.Replace(fields[0]), Size: kib << 10, Priority: priority})
	}
	return areas, nil
}

// SwapOff calls swapoff(2), which returns once the swap area is empty.
func (Local) SwapOff(name string) error { return swapCall(unix.SYS_SWAPOFF, name, 0) }

// SwapOn calls swapon(2).
func (Local) SwapOn(a resource.SwapArea) error {
	return swapCall(unix.SYS_SWAPON, a.Path, swapFlags(a.Priority))
}

// swapFlags returns the flags that request a priority (SWAP_FLAG_PREFER and SWAP_FLAG_PRIO_MASK in linux/swap.h).
func swapFlags(priority int) uintptr {
	const prefer, mask = 0x8000, 0x7fff
	if priority < 0 {
		return 0
	}
	return uintptr(prefer | priority&mask)
}

func swapCall(number uintptr, name string, flags uintptr) error {
	p, err := unix.BytePtrFromString(name)
	if err != nil {
		return err
	}
	if _, _, errno := unix.Syscall(number, uintptr(unsafe.Pointer(p)), flags, 0); errno != 0 {
		return errno
	}
	return nil
}

// Hostname returns the kernel's hostname.
func (Local) Hostname() (string, error) { return os.Hostname() }

// SetHostname sets the kernel's hostname.
func (Local) SetHostname(name string) error { return unix.Sethostname([]byte(name)) }

// Now returns the current time.
func (Local) Now() time.Time { return time.Now() }
