package machines

import (
	"fmt"
	"os"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/machines/inside"
)

// attachGuard attaches BPF programs to a cgroup v2 directory that deny writes to sysctls that are not namespaced, and
// access to the container host's devices. Mount options cannot enforce this, because root in a machine can mount file
// systems and create device nodes. The programs stay attached as long as the cgroup exists.
func attachGuard(dir string) error {
	group, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer group.Close()

	for _, guard := range []struct {
		spec   *ebpf.ProgramSpec
		attach ebpf.AttachType
	}{
		{&ebpf.ProgramSpec{Name: "kw_sysctl", Type: ebpf.CGroupSysctl, License: "Apache-2.0",
			Instructions: sysctlGuard(inside.NamespacedSysctls)}, ebpf.AttachCGroupSysctl},
		{&ebpf.ProgramSpec{Name: "kw_device", Type: ebpf.CGroupDevice, License: "Apache-2.0",
			Instructions: deviceGuard()}, ebpf.AttachCGroupDevice},
	} {
		program, err := ebpf.NewProgram(guard.spec)
		if err != nil {
			return fmt.Errorf("loading the BPF program that guards the shared kernel: %w", err)
		}
		err = link.RawAttachProgram(link.RawAttachProgramOptions{
			Target: int(group.Fd()), Program: program, Attach: guard.attach,
			Flags: unix.BPF_F_ALLOW_MULTI, // container runtimes attach their own BPF programs to child cgroups
		})
		program.Close()
		if err != nil {
			return fmt.Errorf("attaching the BPF program that guards the shared kernel to %s: %w", dir, err)
		}
	}
	return nil
}

// sysctlGuard returns a program that allows all sysctl reads, and writes only to names that start with one of the
// prefixes.
func sysctlGuard(prefixes []string) asm.Instructions {
	const nameLen = 64 // stack bytes for a name such as net/ipv4/ip_forward; the kernel truncates longer ones
	const writes = 0   // offset of bpf_sysctl.write (linux/bpf.h)
	ins := asm.Instructions{
		// Allow reads.
		asm.LoadMem(asm.R2, asm.R1, writes, asm.Word),
		asm.JEq.Imm(asm.R2, 0, "allow"),
		// Copy the sysctl's name to the stack: bpf_sysctl_get_name(R1 context, R2 buffer, R3 length, R4 flags).
		asm.Mov.Reg(asm.R2, asm.RFP),
		asm.Add.Imm(asm.R2, -nameLen),
		asm.Mov.Imm(asm.R3, nameLen),
		asm.Mov.Imm(asm.R4, 0),
		asm.FnSysctlGetName.Call(),
	}

	// Compare the name with each prefix, byte by byte. A mismatch jumps to the label next, which sets the result to 0
	// (deny) and continues with the following prefix.
	for i, prefix := range prefixes {
		next := fmt.Sprintf("not_%d", i)
		for at, char := range []byte(prefix) {
			ins = append(ins, asm.LoadMem(asm.R1, asm.RFP, int16(at-nameLen), asm.Byte),
				asm.JNE.Imm(asm.R1, int32(char), next))
		}
		ins = append(ins, asm.Ja.Label("allow"), asm.Mov.Imm(asm.R0, 0).WithSymbol(next))
	}

	return append(ins,
		asm.Return(), // no prefix has matched, so the result is still 0
		asm.Mov.Imm(asm.R0, 1).WithSymbol("allow"),
		asm.Return(),
	)
}

// deviceGuard returns a program that allows creating any device node, but opening only devices that are shared safely
// or that belong to the machine. All other devices, especially disks, belong to the container host.
func deviceGuard() asm.Instructions {
	// In struct bpf_cgroup_dev_ctx (linux/bpf.h), the upper half of the first word is the access type and the lower
	// half is the device type.
	const (
		access       = 0
		major        = 4
		minor        = 8
		char         = 2 // BPF_DEVCG_DEV_CHAR
		readAndWrite = 6 // BPF_DEVCG_ACC_READ | BPF_DEVCG_ACC_WRITE
	)

	// Device numbers from Linux's Documentation/admin-guide/devices.txt.
	const (
		memory, terminals, firstPty, lastPty, misc = 1, 5, 136, 143, 10
		// Minor numbers of /dev/mem, /dev/kmem and /dev/port. Opening these devices is denied, because they expose the
		// container host's memory and I/O ports.
		mem, kmem, port = 1, 2, 4
		// Minor numbers of /dev/net/tun and /dev/fuse, the only misc devices that may be opened.
		tun, fuse = 200, 229
	)
	return asm.Instructions{
		// R2 holds the access and device type, R3 the major number, and R4 the minor number.
		asm.LoadMem(asm.R2, asm.R1, access, asm.Word),
		asm.LoadMem(asm.R3, asm.R1, major, asm.Word),
		asm.LoadMem(asm.R4, asm.R1, minor, asm.Word),
		// Allow mknod, which neither reads nor writes.
		asm.Mov.Reg(asm.R5, asm.R2),
		asm.RSh.Imm(asm.R5, 16),
		asm.And.Imm(asm.R5, readAndWrite),
		asm.JEq.Imm(asm.R5, 0, "allow"),
		// Deny block devices, and decide on character devices by their major number.
		asm.And.Imm(asm.R2, 0xffff),
		asm.JNE.Imm(asm.R2, char, "deny"),
		asm.JEq.Imm(asm.R3, terminals, "allow"),
		asm.JEq.Imm(asm.R3, memory, "memory"),
		asm.JEq.Imm(asm.R3, misc, "misc"),
		asm.JLT.Imm(asm.R3, firstPty, "deny"),
		asm.JLE.Imm(asm.R3, lastPty, "allow"),
		asm.Ja.Label("deny"),
		// Allow memory devices such as /dev/null, except for mem, kmem and port.
		asm.JEq.Imm(asm.R4, mem, "deny").WithSymbol("memory"),
		asm.JEq.Imm(asm.R4, kmem, "deny"),
		asm.JNE.Imm(asm.R4, port, "allow"),
		asm.Ja.Label("deny"),
		// Allow only tun and fuse among the misc devices.
		asm.JEq.Imm(asm.R4, tun, "allow").WithSymbol("misc"),
		asm.JEq.Imm(asm.R4, fuse, "allow"),
		asm.Mov.Imm(asm.R0, 0).WithSymbol("deny"),
		asm.Return(),
		asm.Mov.Imm(asm.R0, 1).WithSymbol("allow"),
		asm.Return(),
	}
}
