package machines

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/base/random"
)

// A machine's disk is a file that contains an ext4 file system. It can fill up like a real disk, survives everything
// except Reset and Down, and is quick to re-create. The machine's root is an overlay of this disk over the shared root
// file system. /var/lib is mounted directly from the disk, because container runtimes keep overlays there and overlays
// cannot be nested.

// newDisk replaces a machine's disk with an empty one. The file gets its final name only after it is formatted, so an
// interrupted run leaves no broken disk.
func (s *Set) newDisk(ctx context.Context, m machine) error {
	path := s.diskFile(m.Name)
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	unfinished := path + unfinishedSuffix
	f, err := os.Create(unfinished)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(m.Disk), f.Close()); err != nil {
		return err
	}

	// Reserve no blocks for root (-m 0), and write as little as possible, so that the file stays sparse (-E).
	mkfs := exec.CommandContext(ctx, "mkfs.ext4", "-q", "-F", "-m", "0", "-E",
		"nodiscard,lazy_itable_init=1,lazy_journal_init=1", unfinished)
	if out, err := mkfs.CombinedOutput(); err != nil {
		return fmt.Errorf("creating the disk of machine %s: %w: %s", m.Name, err, bytes.TrimSpace(out))
	}
	return os.Rename(unfinished, path)
}

// Mount points of a machine's disk and root. They exist only in the mount namespace of the process that runs the
// machine.
const (
	diskMount = "/run/machine/disk"
	rootMount = "/run/machine/root"
)

// mountDisk mounts the machine's root at rootMount, as an overlay of its disk over the shared root file system.
// /var/lib comes directly from the disk, because container runtimes keep overlays there, which cannot be nested.
func (s *Set) mountDisk(m machine) error {
	if err := errors.Join(os.MkdirAll(diskMount, 0o700), os.MkdirAll(rootMount, 0o755)); err != nil {
		return err
	}
	if err := mountLoop(s.diskFile(m.Name), diskMount); err != nil {
		return fmt.Errorf("mounting the disk: %w", err)
	}

	upper := filepath.Join(diskMount, "root")
	work := filepath.Join(diskMount, "work")
	varLib := filepath.Join(diskMount, "var-lib")
	for _, dir := range []string{upper, work} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}

	// At the first boot, fill /var/lib from the shared root file system.
	if _, err := os.Stat(varLib); errors.Is(err, fs.ErrNotExist) {
		unfinished := varLib + unfinishedSuffix
		if err := os.RemoveAll(unfinished); err != nil {
			return err
		}
		if out, err := exec.Command("cp", "--archive", filepath.Join(s.rootfsPath(m.RootFS), "var/lib"),
			unfinished).CombinedOutput(); err != nil {
			return fmt.Errorf("copying /var/lib to the disk: %w: %s", err, bytes.TrimSpace(out))
		}
		if err := os.Rename(unfinished, varLib); err != nil {
			return err
		}
	}

	options := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s", s.rootfsPath(m.RootFS), upper, work)
	if err := unix.Mount("overlay", rootMount, "overlay", 0, options); err != nil {
		return fmt.Errorf("mounting the root file system: %w", err)
	}
	if err := unix.Mount(varLib, filepath.Join(rootMount, "var/lib"), "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mounting /var/lib: %w", err)
	}
	return nil
}

// mountLoop mounts a file that contains an ext4 file system.
func mountLoop(file, dir string) error {
	device, err := attachLoop(file)
	if err != nil {
		return fmt.Errorf("attaching a loop device to %s: %w", file, err)
	}
	defer device.Close()
	// Use noinit_itable, because the inode tables in a sparse file already read as zeros.
	if err := unix.Mount(device.Name(), dir, "ext4", 0, "noinit_itable"); err != nil {
		return fmt.Errorf("%s (backed by %s): %w; see the kernel log", device.Name(), file, err)
	}
	return nil
}

// attachLoop attaches a file to a loop device and returns the open device. The device detaches itself when its last
// user is gone, so a process that is killed before mounting it leaks nothing. It uses direct I/O where the underlying
// file system supports that, so data is not cached twice.
func attachLoop(file string) (device *os.File, err error) {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()

	config := unix.LoopConfig{Fd: uint32(f.Fd()),
		Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR | unix.LO_FLAGS_DIRECT_IO}}
	for {
		n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, fmt.Errorf("finding a free loop device: %w", err)
		}
		device, err := os.OpenFile(fmt.Sprintf("/dev/loop%d", n), os.O_RDWR, 0)
		if err != nil {
			return nil, err
		}
		err = unix.IoctlLoopConfigure(int(device.Fd()), &config)
		if err == nil {
			return device, nil
		}

		_ = device.Close()               // nothing was written, so a close error is harmless
		if !errors.Is(err, unix.EBUSY) { // EBUSY: another process took the device
			return nil, fmt.Errorf("%s: %w", device.Name(), err)
		}
	}
}

// install writes the machine's identity to a fresh disk: hostname, machine ID, network configuration and SSH keys. It
// does nothing on a disk that is already installed.
func (s *Set) install(m machine, n network) error {
	const installedMarker = diskMount + "/installed"
	if _, err := os.Stat(installedMarker); err == nil {
		return nil
	}

	machineID := random.Bytes(16)
	hostKey, err := os.ReadFile(s.machineFile(m.Name, "ssh_host_ed25519_key"))
	if err != nil {
		return err
	}
	clientKey, err := os.ReadFile(s.IdentityFile() + ".pub")
	if err != nil {
		return err
	}

	for _, f := range []struct {
		path, content string
		mode          os.FileMode
	}{
		{"etc/hostname", m.Name + "\n", 0o644},
		{"etc/hosts", "127.0.0.1 localhost\n127.0.1.1 " + m.Name +
			"\n\n::1 localhost ip6-localhost ip6-loopback\nff02::1 ip6-allnodes\nff02::2 ip6-allrouters\n", 0o644},
		{"etc/machine-id", fmt.Sprintf("%x\n", machineID), 0o444},
		{"etc/systemd/network/eth0.network", n.unit(m.Index), 0o644},
		{"etc/ssh/ssh_host_ed25519_key", string(hostKey), 0o600},
		{"root/.ssh/authorized_keys", string(clientKey), 0o600},
		{"home/admin/.ssh/authorized_keys", string(clientKey), 0o600},
		{"home/ops/.ssh/authorized_keys", string(clientKey), 0o600},
	} {
		path := filepath.Join(rootMount, f.path)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(f.content), f.mode); err != nil {
			return err
		}

		// sshd reads authorized_keys as the user, who must therefore own the file and its directory.
		if belowHome, ok := strings.CutPrefix(f.path, "home/"); ok {
			home := filepath.Join(rootMount, "home", strings.Split(belowHome, "/")[0])
			var owner unix.Stat_t
			if err := unix.Stat(home, &owner); err != nil {
				return fmt.Errorf("%s: %w", home, err)
			}
			uid := int(owner.Uid)
			gid := int(owner.Gid)
			if err := errors.Join(os.Chown(path, uid, gid), os.Chown(filepath.Dir(path), uid, gid)); err != nil {
				return err
			}
		}
	}

	if err := configureNetworkManager(rootMount); err != nil {
		return err
	}
	if err := syncFS(diskMount); err != nil {
		return err
	}
	return os.WriteFile(installedMarker, nil, 0o600)
}

// sizeOnDisk returns the space that a file occupies, which for a sparse file is less than its length. It returns 0 for
// a missing file.
func sizeOnDisk(path string) (int64, error) {
	var st unix.Stat_t
	err := unix.Stat(path, &st)
	if errors.Is(err, unix.ENOENT) {
		return 0, nil
	}
	return st.Blocks * 512, err
}

// syncFS flushes the file system that contains dir to disk.
func syncFS(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Syncfs(int(f.Fd()))
}
