// Package inside runs in a local test machine before its init process. It makes the container look and behave like a
// server with its own kernel, blocks access to the container host's kernel state, and then executes /sbin/init.
//
// It runs as PID 1 of the machine and must not depend on the container host's sets, files or addresses.
package inside

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"unsafe"

	seccomp "github.com/elastic/go-seccomp-bpf"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/base/random"
)

// Program is the path at which the container host bind-mounts the binary that calls Boot.
const Program = "/run/.machine-boot"

// NamespacedSysctls lists the name prefixes of sysctls that belong to a network, UTS, IPC or PID namespace, so that a
// machine changes only its own copy. Since Linux 5.13, the global net/ sysctls are read-only outside the initial
// network namespace (net/sysctl_net.c, ensure_safe_net_sysctl).
var NamespacedSysctls = []string{
	"net/", "kernel/hostname", "kernel/domainname", "kernel/shm", "kernel/msg", "kernel/sem", "kernel/ns_last_pid",
	"fs/mqueue/",
}

// measuredSysctls lists sysctls that are read-only or change on every read. The machine sees the kernel's real values.
var measuredSysctls = []string{
	"fs/aio-nr", "fs/dentry-state", "fs/file-nr", "fs/inode-nr", "fs/inode-state", "kernel/pty/nr",
	"kernel/random/entropy_avail", "kernel/random/uuid",
}

// defaultSysctls holds the kernel defaults (Documentation/admin-guide/sysctl in Linux 6.1) of the sysctls that cluster
// software tends to change. A machine starts with these values regardless of the container host's settings.
var defaultSysctls = map[string]string{
	"fs/inotify/max_user_instances": "128",
	"kernel/panic":                  "0",
	"kernel/panic_on_oops":          "0",
	"vm/max_map_count":              "65530",
	"vm/overcommit_memory":          "0",
	"vm/panic_on_oom":               "0",
	"vm/swappiness":                 "60",
}

// Boot prepares the machine and replaces the calling process with init. It returns only on failure.
func Boot(init string) error {
	runtime.LockOSThread() // per-thread settings must be made on the thread that executes init
	for _, step := range []struct {
		what string
		do   func() error
	}{
		{"making mounts private", func() error { return propagation(unix.MS_PRIVATE) }},
		{"mounting /sys", mountSys},
		{"making cgroups writable", makeCgroupsWritable},
		{"emulating sysctls", emulateSysctls},
		{"hiding the container host's swap and sysrq-trigger", hideHostKernel},
		{"resetting network defaults", networkDefaults},
		{"making mounts shared, as systemd and the kubelet expect",
			func() error { return propagation(unix.MS_SHARED) }},
		{"installing the seccomp filter", forbidCalls},
		{"installing the seccomp filter for other architectures", forbidForeignCalls},
		{"setting the parent-death signal",
			func() error { return unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0) }},
		{"removing the boot program", removeBootProgram},
	} {
		if err := step.do(); err != nil {
			return fmt.Errorf("%s: %w", step.what, err)
		}
	}
	return fmt.Errorf("starting %s: %w", init, unix.Exec(init, []string{init}, os.Environ()))
}

func propagation(kind uintptr) error { return unix.Mount("", "/", "", unix.MS_REC|kind, "") }

// mountSys replaces the /sys that was mounted on the container host, which shows that host's network devices. The new
// /sys is read-only, because almost nothing in it is namespaced.
func mountSys() error {
	// Assemble the new /sys, with the existing cgroup mounts, in a temporary directory.
	const fresh = "/run/.sys"
	if err := os.Mkdir(fresh, 0o700); err != nil {
		return err
	}
	if err := unix.Mount("sysfs", fresh, "sysfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return err
	}
	if err := unix.Mount("/sys/fs/cgroup", fresh+"/fs/cgroup", "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return err
	}

	// Mount it over the old /sys, and remount it read-only. The remount does not affect the cgroup mounts below it.
	if err := unix.Mount(fresh, "/sys", "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return err
	}
	if err := unix.Mount("", "/sys", "",
		unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY|unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return err
	}
	return errors.Join(unix.Unmount(fresh, unix.MNT_DETACH), os.Remove(fresh))
}

// makeCgroupsWritable remounts the cgroup trees read-write. The cgroup namespace is rooted at the machine's own cgroup,
// so systemd and container runtimes in the machine manage real limits below it and cannot reach anything above.
func makeCgroupsWritable() error {
	const top = "/sys/fs/cgroup"
	var fsinfo unix.Statfs_t
	if err := unix.Statfs(top, &fsinfo); err != nil {
		return err
	}

	flags := uintptr(unix.MS_BIND | unix.MS_REMOUNT | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC)
	if fsinfo.Type == unix.CGROUP2_SUPER_MAGIC {
		return unix.Mount("", top, "", flags, "")
	}

	// With cgroup v1, each tree is a separate mount below top.
	trees, err := os.ReadDir(top)
	if err != nil {
		return err
	}

	for _, t := range trees {
		if !t.IsDir() {
			continue // a symlink such as cpuacct -> cpu,cpuacct
		}
		if err := unix.Mount("", filepath.Join(top, t.Name()), "", flags, ""); err != nil {
			return fmt.Errorf("%s: %w", t.Name(), err)
		}
	}
	return nil
}

// emulateSysctls mounts plain files over every sysctl that is not namespaced. They can be read and written as on a
// server, start with the kernel's defaults at each boot, and have no effect on the container host.
func emulateSysctls() error {
	const realDir, emulatedDir = "/run/.kernel-sysctl", "/run/.own-sysctl"
	if err := errors.Join(os.Mkdir(realDir, 0o700), os.Mkdir(emulatedDir, 0o700)); err != nil {
		return err
	}
	if err := unix.Mount("/proc/sys", realDir, "", unix.MS_BIND, ""); err != nil {
		return err
	}
	if err := unix.Mount("sysctl", emulatedDir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC,
		"mode=755"); err != nil {
		return err
	}

	tops, err := os.ReadDir(realDir)
	if err != nil {
		return err
	}

	for _, top := range tops {
		if top.Name() == "net" || !top.IsDir() {
			// Everything below net/ belongs to the machine's network namespace, and stays real.
			continue
		}
		if err := copySysctls(realDir, emulatedDir, top.Name()); err != nil {
			return err
		}
		if err := unix.Mount(filepath.Join(emulatedDir, top.Name()), filepath.Join("/proc/sys", top.Name()), "",
			unix.MS_BIND|unix.MS_REC, ""); err != nil {
			return err
		}
	}

	for name, value := range defaultSysctls {
		if err := os.WriteFile(filepath.Join("/proc/sys", name), []byte(value+"\n"), 0o644); err != nil {
			return err
		}
	}

	// Reboots are detected by the boot ID, so generate a new one rather than showing the container host's.
	id := random.Bytes(16)
	boot := fmt.Sprintf("%x-%x-%x-%x-%x\n", id[0:4], id[4:6], id[6:8], id[8:10], id[10:16])
	if err := os.WriteFile("/proc/sys/kernel/random/boot_id", []byte(boot), 0o644); err != nil {
		return err
	}
	return errors.Join(unix.Unmount(realDir, unix.MNT_DETACH), unix.Unmount(emulatedDir, unix.MNT_DETACH),
		os.Remove(realDir),
		os.Remove(emulatedDir))
}

// copySysctls copies the sysctls in the directory top, such as "vm", from sourceDir to plain files in targetDir.
// Sysctls that are namespaced or are measurements are bind-mounted instead, so they stay real.
func copySysctls(sourceDir, targetDir, top string) error {
	return filepath.WalkDir(filepath.Join(sourceDir, top), func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(sourceDir, path)
		if err != nil {
			return err
		}

		info, err := d.Info()
		if err != nil {
			return err
		}
		target := filepath.Join(targetDir, name)
		if d.IsDir() {
			return os.MkdirAll(target, 0o755)
		}

		value, err := os.ReadFile(path)
		if err != nil {
			value = nil // the sysctl is write-only (vm/drop_caches) or unreadable in a container
		}
		if err := os.WriteFile(target, value, 0o600); err != nil {
			return err
		}
		if err := os.Chmod(target, info.Mode().Perm()); err != nil {
			return err
		}
		if startsWithAny(name, NamespacedSysctls) || startsWithAny(name, measuredSysctls) {
			return unix.Mount(path, target, "", unix.MS_BIND, "")
		}
		return nil
	})
}

func startsWithAny(name string, beginnings []string) bool {
	return slices.ContainsFunc(beginnings, func(b string) bool { return strings.HasPrefix(name, b) })
}

// hideHostKernel masks /proc/swaps, which shows the container host's swap, and /proc/sysrq-trigger, which could reboot
// that host.
func hideHostKernel() error {
	const dir = "/run/.hide"
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}

	for path, content := range map[string]string{
		"/proc/swaps":         "Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority\n",
		"/proc/sysrq-trigger": "",
	} {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			continue // this kernel does not have the file
		}
		file := filepath.Join(dir, filepath.Base(path))
		if err := os.WriteFile(file, []byte(content), 0o444); err != nil {
			return err
		}
		if err := unix.Mount(file, path, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return os.RemoveAll(dir)
}

// networkDefaults turns off IPv4 forwarding, which a new network namespace can inherit from the container host
// (net.core.devconf_inherit_init_net).
func networkDefaults() error {
	for _, conf := range []string{"all", "default"} {
		if err := os.WriteFile("/proc/sys/net/ipv4/conf/"+conf+"/forwarding", []byte("0"), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// forbidCalls makes system calls fail with EPERM if CAP_SYS_ADMIN allows them but they affect the whole kernel.
// Capabilities that have only such uses are dropped from the machine altogether.
func forbidCalls() error {
	const clear, readClear, consoleOff, consoleOn, consoleLevel = 5, 4, 6, 7, 8 // actions of syslog(2)
	var syslogCalls []seccomp.NameWithConditions
	for _, action := range []uint64{readClear, clear, consoleOff, consoleOn, consoleLevel} {
		syslogCalls = append(syslogCalls, seccomp.NameWithConditions{Name: "syslog",
			Conditions: []seccomp.Condition{{Argument: 0, Operation: seccomp.Equal, Value: action}}})
	}

	return seccomp.LoadFilter(seccomp.Filter{
		Flag: seccomp.FilterFlagTSync,
		Policy: seccomp.Policy{
			DefaultAction: seccomp.ActionAllow,
			Syscalls: []seccomp.SyscallGroup{{
				Names:              []string{"swapon", "swapoff", "kexec_load", "kexec_file_load", "acct"},
				NamesWithCondtions: syslogCalls,
				Action:             seccomp.ActionErrno,
			}},
		},
	})
}

// forbidForeignCalls denies all system calls of other architectures. 32-bit programs use different call numbers, which
// the filter of forbidCalls does not check.
func forbidForeignCalls() error {
	native, ok := map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}[runtime.GOARCH]
	if !ok {
		return fmt.Errorf("architecture %s is not supported", runtime.GOARCH)
	}

	const archOffset = 4 // struct seccomp_data: int nr; __u32 arch (linux/seccomp.h)
	filter := []unix.SockFilter{
		// Load the architecture of the call. If it is the native one, skip the instruction that returns EPERM.
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: archOffset},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: native, Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}

	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC,
		uintptr(unsafe.Pointer(&program))); errno != 0 {
		return errno
	}
	return nil
}

// removeBootProgram removes this binary from the machine's file system.
func removeBootProgram() error {
	if err := unix.Unmount(Program, unix.MNT_DETACH); err != nil {
		return err
	}
	return os.Remove(Program)
}
