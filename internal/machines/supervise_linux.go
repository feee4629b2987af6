package machines

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"github.com/moby/sys/mountinfo"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/machines/inside"
)

// The children of a machine's cgroup: one for the supervisor process and one for everything that runs in the machine.
const (
	supervisor = "supervisor"
	payload    = "machine"
)

// restartCode is the exit code of systemd-nspawn when a machine reboots (with --keep-unit; see src/nspawn/nspawn.c in
// systemd 252). The code is zero when the machine powers off.
const restartCode = 133

// startSupervisor starts the process that runs a machine. The process runs in the machine's cgroup, with its own
// session and mount namespace, and outlives the caller.
func (s *Set) startSupervisor(m machine, g cgroup) error {
	group, err := os.Open(g.sub(supervisor).v2())
	if err != nil {
		return err
	}
	defer group.Close()

	console, err := os.OpenFile(s.consoleFile(m.Name), os.O_CREATE|os.O_TRUNC|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer console.Close()

	// Slave propagation passes the container host's unmounts on to the machine's mount namespace. If that host's mounts
	// are private, nothing propagates, so isolateMounts unmounts the network namespaces explicitly.
	cmd := exec.Command("unshare", "--mount", "--propagation=slave", "--", s.config.Program, "machines", "supervise",
		m.Name, "--set", s.config.Name, "--cache-dir", s.config.CacheDir)
	cmd.Stdout = console
	cmd.Stderr = console
	cmd.Dir = "/"
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, UseCgroupFD: true, CgroupFD: int(group.Fd())}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("starting %s to run machine %s: %w", s.config.Program, m.Name, err)
	}
	return cmd.Process.Release()
}

// Supervise runs a machine until it is powered off. It is called in the process that startSupervisor started, and
// writes all output to the machine's console.
func (s *Set) Supervise(ctx context.Context, name string) error {
	// The machine's processes inherit their v1 cgroups and scheduling policy from this thread, and are killed when it
	// exits.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	picked, err := s.pick([]string{name})
	if err != nil {
		return err
	}
	m := picked[0]
	st, err := s.load()
	if err != nil {
		return err
	}
	g, err := s.cgroup(name)
	if err != nil {
		return err
	}
	if err := g.sub(supervisor).joinV1(); err != nil {
		return err
	}

	if err := scheduleAsBatch(); err != nil {
		return fmt.Errorf("setting the machine's scheduling policy: %w", err)
	}

	// Open the set's network namespace first, because isolateMounts unmounts its file.
	setNamespace, err := netns.GetFromPath(s.netnsPath())
	if err != nil {
		return fmt.Errorf("opening the set's network namespace: %w", err)
	}
	defer setNamespace.Close()

	if err := s.isolateMounts(); err != nil {
		return err
	}
	if err := s.mountDisk(m); err != nil {
		return err
	}
	if err := s.install(m, st.network); err != nil {
		return fmt.Errorf("installing the machine: %w", err)
	}

	for {
		// The specification may have changed since the last boot.
		m = machine{}
		if err := readJSON(s.machineFile(name, "machine.json"), &m); err != nil {
			return err
		}
		rebooted, err := s.boot(ctx, m, st.network, g, setNamespace)
		if err != nil || !rebooted {
			return err
		}
		fmt.Println("machine is restarting")
	}
}

// scheduleAsBatch keeps the calling thread and its future children from preempting others when they wake up. A cluster
// wakes thousands of threads per second, and where several machines share two CPUs, each preemption empties the caches.
func scheduleAsBatch() error {
	attributes, err := unix.SchedGetAttr(0, 0)
	if err != nil {
		return err
	}
	return unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_BATCH, Nice: attributes.Nice}, 0)
}

// isolateMounts unmounts network namespace files from this process's mount namespace, so that the process does not keep
// the networks of other machine sets alive. It also mounts a tmpfs over /run, where systemd-nspawn leaves files behind.
func (s *Set) isolateMounts() error {
	// With slave propagation, the following mounts and unmounts do not affect the container host.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return err
	}
	networks, err := mountinfo.GetMounts(mountinfo.FSTypeFilter("nsfs"))
	if err != nil {
		return err
	}

	for _, m := range networks {
		if err := unix.Unmount(m.Mountpoint, unix.MNT_DETACH); err != nil {
			return fmt.Errorf("%s: %w", m.Mountpoint, err)
		}
	}
	return unix.Mount("machine", "/run", "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755")
}

// boot runs the machine until it powers off or reboots, and reports whether it rebooted. g is the machine's cgroup, and
// setNamespace the network namespace that contains the bridge.
func (s *Set) boot(ctx context.Context, m machine, n network, g cgroup,
	setNamespace netns.NsHandle) (rebooted bool, err error) {
	machineNamespace, err := s.plugIn(m, n, setNamespace)
	if err != nil {
		return false, err
	}
	defer machineNamespace.Close()

	group, err := freshPayload(ctx, g.sub(payload))
	if err != nil {
		return false, err
	}
	defer group.Close()

	namespacePath := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), int(machineNamespace))
	nspawn := exec.CommandContext(ctx, "systemd-nspawn", nspawnArgs(m, s.config.Program, namespacePath)...)
	nspawn.Stdout = os.Stdout
	nspawn.Stderr = os.Stderr
	// Turn off the seccomp filter of systemd-nspawn, because the machine installs its own when it boots. Also leave
	// /proc/sys and /sys writable, and give the machine its own cgroup namespace.
	nspawn.Env = append(os.Environ(), "SYSTEMD_SECCOMP=0", "SYSTEMD_NSPAWN_API_VFS_WRITABLE=1",
		"SYSTEMD_NSPAWN_USE_CGNS=1")
	nspawn.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, UseCgroupFD: true, CgroupFD: int(group.Fd())}
	// A process inherits its v1 cgroups, so this thread joins those of the machine while it starts systemd-nspawn.
	if err := g.sub(payload).joinV1(); err != nil {
		return false, err
	}

	startErr := nspawn.Start()
	rejoinErr := g.sub(supervisor).joinV1() // return this thread to its own cgroups, even if the start failed
	if err := errors.Join(startErr, rejoinErr); err != nil {
		return false, err
	}

	err = nspawn.Wait()
	if err == nil {
		return false, nil
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == restartCode {
		return true, nil
	}
	return false, fmt.Errorf("systemd-nspawn: %w", err)
}

// freshPayload re-creates the cgroup for the machine's processes. Each boot needs a new one: a v2 cgroup that has had
// children accepts no processes itself, and the kubelet does not start if it finds cgroups from an earlier boot.
func freshPayload(ctx context.Context, g cgroup) (*os.File, error) {
	if err := g.remove(ctx); err != nil {
		return nil, err
	}
	if err := g.create(); err != nil {
		return nil, err
	}
	if err := attachGuard(g.v2()); err != nil {
		return nil, err
	}
	return os.Open(g.v2())
}

// droppedCapabilities lists the capabilities that machines do not get. Clusters need nearly all capabilities, so it
// includes only those whose sole use is to change the container host's clock, modules, hardware or power state.
var droppedCapabilities = []string{"CAP_SYS_TIME", "CAP_SYS_MODULE", "CAP_SYS_RAWIO", "CAP_WAKE_ALARM",
	"CAP_BLOCK_SUSPEND"}

// nspawnArgs returns the arguments with which systemd-nspawn boots a machine in the network namespace at namespacePath.
// program is the kubewright binary, which prepares the machine and then starts its init process.
func nspawnArgs(m machine, program, namespacePath string) []string {
	args := []string{
		"--quiet", "--directory=" + rootMount, "--machine=" + m.Name, "--hostname=" + m.Name,
		"--register=no", "--keep-unit", "--private-users=no", "--network-namespace-path=" + namespacePath,
		"--capability=all", "--drop-capability=" + strings.Join(droppedCapabilities, ","),
		"--resolv-conf=off", "--timezone=off", "--link-journal=no", "--console=pipe",
		"--bind-ro=" + program + ":" + inside.Program,
	}

	// Bind the devices that container runtimes and the kubelet open, if they exist.
	for _, dev := range []string{"/dev/kmsg", "/dev/net/tun", "/dev/fuse"} {
		if _, err := os.Stat(dev); err == nil {
			args = append(args, "--bind="+dev)
		}
	}
	return append(args, inside.Program, "machines", "boot")
}

// initPID returns the PID of the machine's init process on the container host.
func (g cgroup) initPID() (int, error) {
	pids, err := g.sub(payload).pids()
	if err != nil {
		return 0, err
	}

	for _, pid := range pids {
		status, err := os.ReadFile(filepath.Join("/proc", fmt.Sprint(pid), "status"))
		if err != nil {
			continue // the process has exited
		}
		for line := range strings.Lines(string(status)) {
			// NSpid lists the PID in each nested PID namespace, starting with ours. A container in the machine has a
			// third entry.
			if f := strings.Fields(line); len(f) == 3 && f[0] == "NSpid:" && f[2] == "1" {
				return pid, nil
			}
		}
	}
	return 0, errors.New("the machine has no init process")
}
