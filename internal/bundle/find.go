package bundle

import (
	"path"
	"strings"
)

// ShortName is the last part of an image's name, without its tag: "kube-proxy". An image of Docker Hub keeps its
// namespace, as in Docker's own short names: "calico/node".
func (p Part) ShortName() string {
	name, hub := strings.CutPrefix(p.Name, "docker.io/")
	if !hub {
		name = path.Base(name)
	}
	name, _, _ = strings.Cut(name, ":")
	return name
}

// Image is the one with a short name, unless only tests use it.
func (b *Bundle) Image(short string) (Part, bool) {
	for _, p := range b.Parts {
		if p.Kind == Image && !p.Test && p.ShortName() == short {
			return p, true
		}
	}
	return Part{}, false
}

// Program is the one with a name.
func (b *Bundle) Program(name string) (Blob, bool) {
	for _, p := range b.Parts {
		if p.Kind != Programs {
			continue
		}
		for _, blob := range p.Blobs {
			if blob.Title == name && blob.MediaType == ProgramLayer {
				return blob, true
			}
		}
	}
	return Blob{}, false
}

// MemberName is the name of a command's own binary. Upstream releases one for each command of "kubernetes" and "cni".
// In a pulled bundle these two are scripts that run such members, so hosts have the same links with either bundle.
func MemberName(program, command string) string { return program + "+" + command }

// Members are the names of the programs that one needs beside it. A built one has none.
func (b *Bundle) Members(program string) []string {
	var names []string
	blob, _ := b.Program(program)
	for _, c := range blob.Commands {
		if member, found := b.Program(MemberName(program, c)); found {
			names = append(names, member.Title)
		}
	}
	return names
}

// ProgramPath is where a program belongs on a host: the "path" that it was built with (distro/*/component.yaml).
func ProgramPath(name string) string {
	if program, command, member := strings.Cut(name, "+"); member {
		return ProgramPath(program) + ".d/" + command
	}
	if name == "cni" {
		return "/opt/cni/bin/cni"
	}
	return "/usr/local/bin/" + name
}

// HostImagePrefix begins the short names of images that hosts run without a container runtime.
const HostImagePrefix = "host-"

// LaunchersDir is where a host image has scripts that run its programs with its own libraries, but among the files of
// the host.
const LaunchersDir = "/host/bin"
