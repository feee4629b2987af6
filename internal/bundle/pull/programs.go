package pull

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
)

// binary is a host binary that has been added to the store.
type binary struct {
	layer    v1.Descriptor
	verified string
}

// binaries checks the named binaries in the component's directory, and stores each as a layer. origin states where they
// come from, and verified describes the checks that their download passed.
func (p *puller) binaries(c component, names []string, origin, verified string) (result pulled, err error) {
	for _, name := range names {
		name = path.Base(name)
		file := filepath.Join(c.dir, name)
		if slices.Contains(c.from.Own, name) { // not downloaded: Kubewright's agent provides it
			file = p.agent
		} else if err := p.inspect(c, name); err != nil {
			return result, err
		}
		if c.from.Program != "" { // the binary is one command of a multi-call program
			name = bundle.MemberName(c.from.Program, name)
		}

		layer, err := p.program(c, name, file, origin)
		if err != nil {
			return result, err
		}
		if glibc := requiredGlibc(file); glibc != "" {
			layer.Annotations[bundle.GlibcAnnotation] = glibc
		}
		result.binaries = append(result.binaries, binary{layer: layer, verified: verified})
	}
	return result, nil
}

// inspect verifies the architecture of a downloaded binary and, where possible, its version.
func (p *puller) inspect(c component, name string) error {
	f, err := os.Open(filepath.Join(c.dir, name))
	if err != nil {
		return err
	}
	defer f.Close()

	err = checkBinary(f, p.assembly.Platform.Architecture, c.linkedVersion())

	// The signatures of runc and CoreDNS state no version, and checkBinary does not check it for them. For an untested
	// patch, search the binary for the version number instead.
	needsTextSearch := c.Untested && (c.Name() == "runc" || c.Name() == "coredns")
	if err == nil && needsTextSearch {
		err = checkVersionText(f, c.Expand("${number}"))
	}
	if err != nil {
		return verificationError(name, err)
	}
	return nil
}

// linkedVersion returns the version that each binary of the component holds in a variable, or "" if it is not checked.
func (c component) linkedVersion() string {
	switch c.Name() {
	case "kubernetes":
		return c.Expand("${version}")
	case "etcd":
		return c.Expand("${number}")
	}
	return ""
}

func (p *puller) program(c component, name, file, from string) (v1.Descriptor, error) {
	l, err := p.assembly.Layer(map[string]string{bundle.ProgramPath(name): file})
	return v1.Descriptor{MediaType: bundle.ProgramLayer, Digest: l.Digest, Size: l.Size, Annotations: map[string]string{
		bundle.TitleAnnotation: name, bundle.VersionAnnotation: c.Expand("${version}"), bundle.SourceAnnotation: from,
		bundle.LicencesAnnotation: c.Licence, bundle.ContentAnnotation: l.DiffID.String(),
	}}, err
}

// programs stores the artifact that contains a component's binaries. If a built bundle has them as one multi-call
// program, it adds a script of that name that runs them.
func (p *puller) programs(ctx context.Context, c component, binaries []binary) (v1.Descriptor, error) {
	var layers []v1.Descriptor
	var origins, verified []string
	for _, b := range binaries {
		origin, _ := splitOrigin(b.layer.Annotations[bundle.SourceAnnotation])
		layers = append(layers, b.layer)
		origins = append(origins, origin)
		verified = append(verified, b.verified)
	}

	if c.linkedVersion() != "" { // inspect has found this version in each binary
		verified = append(verified, "version in each binary")
	}
	settings, err := p.settings(ctx, c)
	if err != nil {
		return v1.Descriptor{}, err
	}

	artifactType := bundle.ProgramsType
	if name := c.from.Program; name != "" { // the name of the multi-call program
		if err := writeBinary(c.dir, name, strings.NewReader(dispatcher(name, layers))); err != nil {
			return v1.Descriptor{}, err
		}
		script, err := p.program(c, name, filepath.Join(c.dir, name), ownSource)
		if err != nil {
			return v1.Descriptor{}, err
		}
		// List the same symlinks as a built bundle, so that none is left behind when a host switches between built and
		// pulled bundles.
		script.Annotations[bundle.CommandsAnnotation] = strings.Join(c.Commands(name), ",")
		artifactType = bundle.SplitProgramsType
		layers = append(layers, script)
	}

	annotations := c.About(strings.Join(slices.Compact(origins), ", "), strings.Join(slices.Compact(verified), "; "))
	return p.assembly.Programs(artifactType, layers, settings, annotations)
}

// settings runs the component's verified binaries with --help and returns the settings that they list. It skips
// binaries that the workstation cannot run, and returns nil if that is all of them.
func (p *puller) settings(ctx context.Context, c component) (*bundle.Settings, error) {
	if p.Platform != runtime.GOOS+"/"+runtime.GOARCH {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()

	s := &bundle.Settings{Partial: true, Flags: map[string]map[string]bundle.Flag{}, Gates: map[string]bundle.Gate{}}
	for _, name := range c.QueriedBinaries() {
		if err := build.QuerySettings(ctx, filepath.Join(c.dir, name), s); err != nil && !cannotStart(err) {
			return nil, fmt.Errorf("recording the flags of %s: %w", name, err)
		}
	}

	if len(s.Flags) == 0 {
		return nil, nil
	}
	return s, nil
}

// cannotStart reports whether a binary failed because the workstation cannot start it: glibc is missing, the store is
// mounted noexec, or this program itself runs in an emulator.
func cannotStart(err error) bool {
	const loaderFailed = 127 // exit code of a dynamic loader that lacks a library, and of NixOS's placeholder for one
	if exit, started := errors.AsType[*exec.ExitError](err); started {
		return exit.ExitCode() == loaderFailed
	}
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOEXEC)
}

// dispatcher returns a script that stands in for a multi-call binary and runs the matching member binary. The script
// lists the members' digests so that it changes whenever they do, which triggers the kubelet restart.
func dispatcher(program string, members []v1.Descriptor) string {
	var script strings.Builder
	fmt.Fprintf(&script, `#!/bin/sh
# Runs upstream's binary of the name that this is called by, or of its first argument.
name=${0##*/} dir=${0%%/*}/%[1]s.d
if [ "$name" = %[1]s ] && [ $# -gt 0 ]; then name=$1; shift; fi
[ -d "$dir" ] || dir=%[2]s.d
[ -f "$dir/$name" ] && exec "$dir/$name" "$@"
echo "$name is not among the binaries of a pulled bundle, which are in $dir" >&2
exit 127
`, program, bundle.ProgramPath(program))
	for _, m := range members {
		fmt.Fprintln(&script, "#", m.Annotations[bundle.ContentAnnotation], m.Annotations[bundle.TitleAnnotation])
	}
	return script.String()
}
