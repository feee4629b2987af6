package files

import (
	"bytes"
	"debug/elf"
	"fmt"
	"path"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// maxReplacement is the size limit in bytes for another program's binary at a command's path.
const maxReplacement = 128 << 20

// script returns the wrapper through which a replaceable command runs the binary.
func (p Program) script(command string) string {
	return fmt.Sprintf("#!/bin/sh\nexec \"${0%%/*}/%s\" %s \"$@\"\n", path.Base(p.Path), command)
}

// isUsable reports whether the file at a replaceable command's path can stay: it is the wrapper script, or an intact
// binary that other software has installed. values describes the file.
func (p Program) isUsable(env *resource.Env, command string, values map[string]string) bool {
	isExecutableFile := values["type"] == "file" && IsExecutable(resource.Observed{Values: values})
	isForeignLink := values["type"] == "link" && values["target"] != path.Base(p.Path)
	switch {
	case !isExecutableFile && !isForeignLink:
		return false
	case values["digest"] == resource.DigestOf([]byte(p.script(command))):
		return true
	case p.ReplacesOlder && !p.isNewerThanBinary(env, command):
		return false
	}
	content, err := resource.ReadUpTo(env, p.link(command), maxReplacement)
	return err == nil && isCompleteBinary(content)
}

// isNewerThanBinary reports whether the file at a command's path was put there after the binary was installed. It uses
// the file's change time, because installers may preserve the modification time.
func (p Program) isNewerThanBinary(env *resource.Env, command string) bool {
	binary, err := env.Files.Stat(p.Path)
	if err != nil {
		return false
	}
	file, err := env.Files.Stat(p.link(command))
	return err == nil && !file.Changed.Before(binary.ModTime)
}

// isCompleteBinary reports whether content is an ELF file that has all of its segments.
func isCompleteBinary(content []byte) bool {
	f, err := elf.NewFile(bytes.NewReader(content))
	if err != nil {
		return false
	}
	return !slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Off+p.Filesz > uint64(len(content)) })
}
