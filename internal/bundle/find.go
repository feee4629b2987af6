package bundle

import (
	"path"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// ShortName returns the last element of an image name, without the tag: "kube-proxy". Docker Hub images keep their
// namespace, as in Docker's own short names: "calico/node".
func (p Part) ShortName() string {
	name, hub := strings.CutPrefix(p.Name, "docker.io/")
	if !hub {
		name = path.Base(name)
	}
	name, _, _ = strings.Cut(name, ":")
	return name
}

// Image returns the image with the given short name. It ignores test-only images.
func (b *Bundle) Image(short string) (Part, bool) {
	return lists.Find(b.Parts, func(p Part) bool { return p.Kind == Image && !p.Test && p.ShortName() == short })
}

// ImageNamed returns the image with the given full name. It ignores test-only images.
func (b *Bundle) ImageNamed(name string) (Part, bool) {
	return lists.Find(b.Parts, func(p Part) bool { return p.Kind == Image && !p.Test && p.Name == name })
}

// Program returns the host binary with the given name.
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

// MemberName returns the name of the separate binary that implements one command of a multi-call program. Upstream
// releases one binary for each command of "kubernetes" and "cni". In a pulled bundle, those two programs are scripts
// that run these member binaries, so hosts have the same symlinks with pulled and built bundles.
func MemberName(program, command string) string { return program + "+" + command }

// Members returns the names of the member binaries that must be installed along with program. Programs in built bundles
// have no members.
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

// ProgramPath returns the install path of a program on a host. It matches "path" in distro/*/component.yaml.
func ProgramPath(name string) string {
	if program, command, member := strings.Cut(name, "+"); member {
		return ProgramPath(program) + ".d/" + command
	}
	if name == "cni" {
		return "/opt/cni/bin/cni"
	}
	return "/usr/local/bin/" + name
}

// HostImagePrefix is the short-name prefix of images that hosts run without a container runtime.
const HostImagePrefix = "host-"

// LaunchersDir is the directory of the launcher scripts in a host image. A launcher runs one of the image's binaries
// with the image's libraries, but in the host's file system.
const LaunchersDir = "/host/bin"
