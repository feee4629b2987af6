package pulltest

import (
	"debug/elf"
	"encoding/binary"
)

// Executable returns a tiny Linux executable for amd64 or arm64 that runs a shell script with its own arguments. Like a
// Go program, it holds version in a string variable.
func Executable(arch, version, script string) []byte {
	const (
		base = 0x400000 // the address at which the file is loaded

		// File offsets. The ELF header and one program header fill the first 120 bytes.
		variableAt = 128 // the Go string header that points to the version
		codeAt     = 144 // the machine code
		shellAt    = 192 // "/bin/sh"
		flagAt     = 200 // "-c"
		versionAt  = 208
		scriptAt   = 256
	)
	order := binary.LittleEndian
	file := append(make([]byte, scriptAt), script+"\x00"...)
	put := func(offset int, v any) { must(binary.Encode(file[offset:], order, v)) }
	put(shellAt, []byte("/bin/sh"))
	put(flagAt, []byte("-c"))
	put(versionAt, []byte(version))
	put(variableAt, []uint64{base + versionAt, uint64(len(version))})

	// The code replaces argc on the stack with "/bin/sh", "-c" and the script, and passes the result to execve.
	var machine elf.Machine
	switch arch {
	case "amd64":
		machine = elf.EM_X86_64
		code := []byte{0x58} // pop rax
		for _, offset := range []uint32{scriptAt, flagAt, shellAt} {
			code = order.AppendUint32(append(code, 0x68), base+offset) // push
		}
		put(codeAt, append(code,
			0x48, 0x8b, 0x3c, 0x24, // mov rdi, [rsp]
			0x48, 0x89, 0xe6, // mov rsi, rsp
			0x31, 0xd2, // xor edx, edx
			0xb8, 59, 0, 0, 0, // mov eax, 59
			0x0f, 0x05, // syscall
		))

	case "arm64":
		machine = elf.EM_AARCH64
		// adr encodes the instruction that loads an address, given its distance in bytes from that instruction.
		adr := func(register, distance uint32) uint32 { return 0x10000000 | distance/4<<5 | register }
		put(codeAt, []uint32{
			adr(0, shellAt-codeAt), adr(3, flagAt-codeAt-4), adr(4, scriptAt-codeAt-8),
			0xa9bf0fe0, // stp x0, x3, [sp, #-16]!
			0xf9000be4, // str x4, [sp, #16]
			0x910003e1, // mov x1, sp
			0xd2800002, // mov x2, #0
			0xd2801ba8, // mov x8, #221
			0xd4000001, // svc #0
		})

	default:
		panic("unsupported architecture " + arch)
	}
	put(0, elf.Header64{
		Ident: [16]byte{0x7f, 'E', 'L', 'F', byte(elf.ELFCLASS64), byte(elf.ELFDATA2LSB), byte(elf.EV_CURRENT)},
		Type:  uint16(elf.ET_EXEC), Machine: uint16(machine), Version: uint32(elf.EV_CURRENT), Entry: base + codeAt,
		Phoff: 64, Ehsize: 64, Phentsize: 56, Phnum: 1,
	})
	put(64, elf.Prog64{Type: uint32(elf.PT_LOAD), Flags: uint32(elf.PF_R | elf.PF_W | elf.PF_X), Vaddr: base,
		Filesz: uint64(len(file)), Memsz: uint64(len(file)), Align: 0x10000})
	return file
}
