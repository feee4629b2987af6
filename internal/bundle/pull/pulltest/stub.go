package pulltest

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/bundle/build"
)

// Stub returns all components of a release, with tiny binaries that print their arguments. The binaries named in
// outdated have an older version.
func Stub(r build.Release, arch string, outdated ...string) Release {
	versions := map[string]string{}
	for name, o := range r.Optional {
		versions[name] = o.Version.Version
	}

	for name, v := range r.Components {
		versions[name] = v.Version
	}
	// A pull gets the release that follows a release candidate.
	versions["kubernetes"], _, _ = strings.Cut(versions["kubernetes"], "-")

	binary := func(name string) []byte {
		version := versions["kubernetes"]
		if strings.HasPrefix(name, "etcd") {
			version = strings.TrimPrefix(versions["etcd"], "v")
		}
		if name == "runc" || name == "coredns" {
			version = versions[name]
		}
		if slices.Contains(outdated, name) {
			version = "v1.0.0"
		}
		// The second line of output makes --help list one flag, which is named after the binary.
		return Executable(arch, version,
			fmt.Sprintf("echo %s \"$@\" %s\necho '      --of-%[1]s string   A flag.'\n", name, version))
	}

	// Each image has no configuration, and two layers: a base layer, and one with the image's main program.
	image := func(name string) (config any, layers [][]byte) {
		const bin = "usr/local/bin/"
		base := []string{bin + "sh"}
		program := bin + path.Base(name)
		switch path.Base(name) {
		case "etcd":
			base = []string{bin + "etcdctl", bin + "etcdutl"}
		case "coredns":
			program = "coredns"
		}
		return nil, [][]byte{Tar(binary, base...), Tar(binary, program)}
	}
	return Release{Versions: versions, Arch: arch, Binary: binary, Image: image}
}
