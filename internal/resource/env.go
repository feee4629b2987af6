package resource

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// Dir is Kubewright's state directory on a host.
const Dir = "/var/lib/kubewright"

// Env gives resources access to their host, and to the inputs that are fetched on demand, such as blobs and secrets.
type Env struct {
	Files      Files
	Systemd    Systemd
	Kernel     Kernel
	Exec       Exec
	CRI        CRI
	Containerd Containerd
	Measure    Measure
	// Program opens the agent's own binary.
	Program func() (io.ReadCloser, error)
	// Kube caches connections to the Kubernetes API. If it is nil, each use opens a new connection.
	Kube *kube.Pool
	// Skipped names the nodes that the run leaves out. Nothing waits for their Pods.
	Skipped []string
	// Memo is set only while the resources of a plan are observed.
	Memo *Memo
	// Decompressors is the decoder pool for blobs. If it is nil, each use creates a new decoder.
	Decompressors *Decompressors
	// Blob opens content by digest ("sha256:…"). The content is verified: a reader that reaches its end without an
	// error delivered the right content.
	Blob func(ctx context.Context, digest string) (io.ReadCloser, error)
	// Kept opens, by digest, the saved content of a file that a Keeper replaced.
	Kept func(digest string) (io.ReadCloser, error)
	// Ownership and Records are nil outside the agent.
	Ownership Ownership
	Records   Records
	// Sign issues the certificate of a resource and returns it as PEM. The CA and the certificate's fields come from
	// the client's own copy of the resource; the request (PEM, PKCS #10) contributes only the public key. Private keys
	// never leave the host.
	Sign func(ctx context.Context, of ID, request []byte) ([]byte, error)
	// Secret returns, by name, a value that control plane nodes share. The resource must declare the name (see
	// SecretUser). Only that resource ever writes the value anywhere.
	Secret func(ctx context.Context, of ID, name string) ([]byte, error)
	// Interrupted is closed when no new work may start. Long waits then return context.Canceled. A nil channel never
	// interrupts.
	Interrupted <-chan struct{}
	// Progress receives progress messages from operations that take longer than a second. It may be nil.
	Progress func(message string)
	// Warn receives warnings, which unlike progress messages are never dropped. It may be nil.
	Warn func(message string)
}

// Attributes are the permissions and ownership of a file.
type Attributes struct {
	Mode  fs.FileMode // permissions
	Owner string      // user name or ID; root if empty
	Group string      // group name or ID; root if empty
}

// Info describes a path. Symbolic links are not followed.
type Info struct {
	Type  fs.FileMode // fs.FileMode.Type: 0 is a regular file
	Mode  fs.FileMode // permissions
	Owner string      // user name, or the ID if it has no name
	Group string
	Size  int64
	Link  string // target of a symbolic link
	// ModTime is st_mtime, Changed is st_ctime, and Inode is the inode number. If all three and the size are unchanged,
	// the file's content is unchanged.
	ModTime, Changed time.Time
	Inode            uint64
}

// Files is the host's file system. Paths are absolute. A missing path gives an error that matches fs.ErrNotExist,
// except in removals, which succeed.
type Files interface {
	Stat(path string) (Info, error)
	Open(path string) (io.ReadCloser, error)
	// Write replaces a file atomically and syncs it to disk. It creates missing parent directories.
	Write(path string, a Attributes, content io.Reader) error
	SetAttributes(path string, a Attributes) error
	// Mkdir creates a directory and any missing parents.
	Mkdir(path string, a Attributes) error
	// Link creates a symbolic link, replacing an existing link or file.
	Link(target, path string) error
	// Remove removes a file, a link or an empty directory.
	Remove(path string) error
	RemoveAll(path string) error
	// Move renames a path within one file system and syncs the change to disk. The destination must not exist.
	Move(from, to string) error
	// Clear removes the contents of a directory, except "lost+found". It follows a symbolic link to a directory, and
	// fails if anything is mounted below the path.
	Clear(path string) error
	// List returns the sorted names of a directory's entries.
	List(path string) ([]string, error)
	// Free returns the disk space available to unprivileged users at a path, in bytes. The path need not exist yet.
	Free(path string) (uint64, error)
	// Lock waits for an exclusive flock(2) on a file, which it creates if necessary.
	Lock(ctx context.Context, path string) (unlock func(), err error)
}

// UnitState is the state of a unit as systemd reports it.
type UnitState struct {
	Name   string // primary name, even if an alias was queried
	Load   string // "loaded", "not-found", "masked"
	Active string // "active", "inactive", "failed", "activating"
	Sub    string // "running", "dead", "exited"
	File   string // "enabled", "disabled", "static", "masked", empty
	Result string // result of the last run: "success", "exit-code"
	Reload bool   // the unit file changed after systemd read it
	Frozen bool   // "systemctl freeze" has suspended the unit
	// Since is the time at which the unit became active, by the host's clock, or zero if it never did.
	Since time.Time
}

// Runs reports whether the unit has running processes or is starting.
func (u UnitState) Runs() bool {
	return u.Active == "active" || u.Active == "activating" || u.Active == "reloading" || u.Active == "refreshing" ||
		u.Active == "deactivating"
}

// Masked reports whether the unit is masked.
func (u UnitState) Masked() bool {
	return u.Load == "masked" || strings.HasPrefix(u.File, "masked")
}

// MayStart reports whether the unit can start at boot, because it is enabled or an enabled unit may pull it in.
func (u UnitState) MayStart() bool {
	switch u.File {
	case "", "disabled", "bad", "transient":
		return false
	}
	return !u.Masked() && u.Load != "not-found"
}

// ServiceState is the state of a service's processes as systemd reports it.
type ServiceState struct {
	// Restarts is the number of automatic restarts since the service was last started explicitly.
	Restarts int
	// Code is the exit code of the main process, or 0 while the process runs.
	Code int
	// Failed is true if the latest start has failed, even if that was before the main process ran.
	Failed bool
	// Main is the main process, or 0 if there is none. Cgroup is the service's cgroup: "/system.slice/kubelet.service".
	Main   Process
	Cgroup string
	// LeavesChildren is true if stopping the service ends only its main process (KillMode=process).
	LeavesChildren bool
}

// SystemdInfo describes the running systemd.
type SystemdInfo struct {
	Version        string // "252.38-1~deb12u1"
	Virtualization string // as systemd-detect-virt(1) names it; empty on bare metal
}

// Systemd controls the host's systemd. Unit names include their suffix: "containerd.service".
type Systemd interface {
	// Unit returns the state of a unit. A missing unit has Load "not-found" and is not an error.
	Unit(ctx context.Context, name string) (UnitState, error)
	// Service returns the process state of a service unit.
	Service(ctx context.Context, name string) (ServiceState, error)
	// Loaded returns the sorted names of the loaded units that match any of the patterns ("*.swap").
	Loaded(ctx context.Context, patterns ...string) ([]string, error)
	// Units returns only Name, Load and Active for the named units, in the same order. It makes one small query,
	// whereas Unit fetches about a hundred properties per unit.
	Units(ctx context.Context, names ...string) ([]UnitState, error)
	// About returns systemd's version and the detected virtualization.
	About(ctx context.Context) (SystemdInfo, error)
	// Booting reports whether systemd is still running the jobs of the host's boot.
	Booting(ctx context.Context) (bool, error)
	// DaemonReload makes systemd reload its unit files.
	DaemonReload(ctx context.Context) error
	// Start, Stop, Restart and Reload wait until the job has finished. Their errors include the unit's last log lines.
	Start(ctx context.Context, name string) error
	// Stop succeeds for a unit that systemd does not know.
	Stop(ctx context.Context, name string) error
	Restart(ctx context.Context, name string) error
	// ForceRestart restarts a service that hangs, without waiting for its stop timeout.
	ForceRestart(ctx context.Context, name string) error
	// Reload makes a running unit reload its configuration.
	Reload(ctx context.Context, name string) error
	Enable(ctx context.Context, name string) error
	Disable(ctx context.Context, name string) error
	Mask(ctx context.Context, name string) error
	Unmask(ctx context.Context, name string) error
	// Log returns a unit's last log lines.
	Log(ctx context.Context, name string, lines int) ([]string, error)
}

// ModuleState is the state of a kernel module.
type ModuleState string

// States of a module.
const (
	ModuleLoaded    ModuleState = "loaded" // or built in
	ModuleAvailable ModuleState = "available"
	ModuleMissing   ModuleState = "missing"
)

// SwapArea is an active swap file or device.
type SwapArea struct {
	Path string // file or device
	Size uint64 // bytes
	// Priority is 0 to 32767 if it was set explicitly. Otherwise the kernel assigns a negative value, lower for each
	// new area.
	Priority int
}

// Kernel is the host's kernel. In a container, it is the part of the shared kernel that the host may change.
type Kernel interface {
	// Sysctl reads a parameter by its dotted name. It returns fs.ErrNotExist if the kernel has no such parameter.
	Sysctl(name string) (string, error)
	// SysctlSettable reports whether the host may set a parameter, as far as that is known without trying, and if not,
	// why.
	SysctlSettable(name string) (settable bool, why string)
	// SetSysctl sets a parameter. It returns fs.ErrPermission if the host may not set it.
	SetSysctl(name, value string) error
	// Module returns the state of a module. A module that exists but cannot be loaded on this host counts as missing.
	Module(name string) (ModuleState, error)
	LoadModule(ctx context.Context, name string) error
	// UnloadModule unloads a module, but not those that it needs. One that is in use or built in is left alone without
	// an error.
	UnloadModule(ctx context.Context, name string) error
	// Shared reports whether the host is a container that shares its kernel, and therefore sees swap areas that are not
	// its own.
	Shared() bool
	Swaps() ([]SwapArea, error)
	SwapOff(path string) error
	// SwapOn enables a swap area. If its priority is negative, the kernel chooses one.
	SwapOn(a SwapArea) error
	Hostname() (string, error)
	SetHostname(name string) error
	// Mounts returns the mount points in the order in which they were mounted.
	Mounts() ([]string, error)
	// Unmount lazily detaches the topmost mount at a path. The kernel releases it when it is no longer in use.
	Unmount(path string) error
	// Links returns the names of the network interfaces.
	Links() ([]string, error)
	// LinkMTU returns the MTU of a network interface, or 0 if the interface does not exist.
	LinkMTU(name string) (int, error)
	SetLinkMTU(name string, mtu int) error
	// RaiseBridgeMTU raises the MTU of a bridge's veth ports, and of their peers, to at least mtu. The bridge follows
	// its ports. It does nothing if the bridge does not exist.
	RaiseBridgeMTU(bridge string, mtu int) error
	// RemoveLink deletes a virtual network interface. It does nothing if the interface does not exist.
	RemoveLink(name string) error
	// Addresses returns an interface's addresses with their prefix lengths, except link-local addresses. It returns
	// none if the interface does not exist.
	Addresses(link string) ([]netip.Prefix, error)
	// AddAddress adds an address to a network interface. It does nothing if the interface has the address.
	AddAddress(link string, address netip.Prefix) error
	// RemoveAddress removes an address from a network interface.
	RemoveAddress(link string, address netip.Prefix) error
	// Routes returns the main table's routes to a CIDR and to its subnets.
	Routes(within netip.Prefix) ([]Route, error)
	// RemoveRoute deletes a route that Routes returned. It does nothing if the route is gone.
	RemoveRoute(r Route) error
	// WireGuard returns the state of a WireGuard interface. It returns fs.ErrNotExist if there is none of that name.
	WireGuard(link string) (WireGuardDevice, error)
	// SendThrough sends an empty datagram through an interface, even if the best route leads elsewhere.
	SendThrough(link string, to netip.AddrPort) error
	// TunnelPeers returns the sorted addresses to which a VXLAN interface sends packets. It returns none if the
	// interface does not exist.
	TunnelPeers(link string) ([]netip.Addr, error)
	// RemoveRoutes deletes the routes to a CIDR and to its subnets.
	RemoveRoutes(to netip.Prefix) error
	// RemoveIPSets deletes the IP sets whose names start with prefix.
	RemoveIPSets(prefix string) error
	// Thaw thaws a cgroup and its descendants, and reports whether any was frozen.
	Thaw(name string) (bool, error)
	// RemoveCgroup removes a top-level cgroup and its descendants from all hierarchies. It fails if any of them
	// contains processes.
	RemoveCgroup(name string) error
	// Now returns the time on the host's clock.
	Now() time.Time
}

// Command is a program to run. Pass secrets on standard input, never in arguments or the environment.
type Command struct {
	Name  string   // looked up in the usual directories
	Args  []string //
	Env   []string // "NAME=value", in addition to the agent's
	Stdin io.Reader
	// Stdout and Stderr, if set, receive the output instead of the fields of Output.
	Stdout, Stderr io.Writer
}

// Output holds a program's output and exit code.
type Output struct {
	Stdout, Stderr string
	Code           int
}

// Exec runs programs on the host. A non-zero exit code is not an error. A missing program gives fs.ErrNotExist.
type Exec interface {
	Run(ctx context.Context, c Command) (Output, error)
}

// Output runs a program and returns its standard output. A non-zero exit code is an error.
func (e *Env) Output(ctx context.Context, name string, args ...string) (string, error) {
	o, err := e.Exec.Run(ctx, Command{Name: name, Args: args})
	if err != nil {
		return "", fmt.Errorf("running %s: %w", name, err)
	}
	if o.Code != 0 {
		return "", fmt.Errorf("%s %s failed with exit code %d: %s", name, strings.Join(args, " "), o.Code, o.Last())
	}
	return o.Stdout, nil
}

// Last returns the last line of standard error, or of standard output if standard error is empty.
func (o Output) Last() string {
	said := cmp.Or(strings.TrimSpace(o.Stderr), strings.TrimSpace(o.Stdout), "no output")
	return strings.TrimSpace(said[strings.LastIndex(said, "\n")+1:])
}

// Certified is a resource that obtains a certificate from Env.Sign.
type Certified interface {
	// Requested returns the certificate's fields and its issuing CA.
	Requested() pki.Request
}

// SecretUser is a resource that uses Env.Secret.
type SecretUser interface {
	// Secrets returns the names of the secrets that the resource may request.
	Secrets() []string
}

// ReportProgress passes a message to Progress, if that is set.
func (e *Env) ReportProgress(message string) {
	if e.Progress != nil {
		e.Progress(message)
	}
}

// ReportWarning calls Warn, if it is set.
func (e *Env) ReportWarning(message string) {
	if e.Warn != nil {
		e.Warn(message)
	}
}
