package pull

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
)

// binary is a host binary that has been added to the store.
type binary struct {
	layer    v1.Descriptor
	verified string
}

// binaries adds the named binaries from the component's directory to the store.
func (p *puller) binaries(c component, names []string, from, verified string) (got pulled, err error) {
	for _, name := range names {
		name = path.Base(name)
		file := filepath.Join(c.dir, name)
		if slices.Contains(c.from.Own, name) {
			file = p.Program
		}
		if c.from.Program != "" {
			name = bundle.MemberName(c.from.Program, name)
		}
		layer, err := p.program(c, name, file, from)
		if err != nil {
			return got, err
		}
		got.binaries = append(got.binaries, binary{layer, verified})
	}
	return got, nil
}

func (p *puller) program(c component, name, file, from string) (v1.Descriptor, error) {
	l, err := p.assembly.Layer(map[string]string{bundle.ProgramPath(name): file})
	return v1.Descriptor{MediaType: bundle.ProgramLayer, Digest: l.Digest, Size: l.Size, Annotations: map[string]string{
		bundle.TitleAnnotation: name, bundle.VersionAnnotation: c.Expand("${version}"), bundle.SourceAnnotation: from,
		bundle.LicencesAnnotation: c.Licence, bundle.ContentAnnotation: l.DiffID.String(),
	}}, err
}

// programs stores the artifact that contains a component's binaries.
func (p *puller) programs(ctx context.Context, c component, binaries []binary) (v1.Descriptor, error) {
	var layers []v1.Descriptor
	var from, verified []string
	for _, b := range binaries {
		origin, _ := splitOrigin(b.layer.Annotations[bundle.SourceAnnotation])
		layers, from, verified = append(layers, b.layer), append(from, origin), append(verified, b.verified)
	}
	settings, asked, err := c.settings(ctx)
	if err != nil {
		return v1.Descriptor{}, err
	}
	if len(asked) > 0 {
		verified = append(verified, "--version of "+strings.Join(asked, ", "))
	}
	kind := bundle.ProgramsType
	if name := c.from.Program; name != "" {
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
		kind, layers = bundle.SplitProgramsType, append(layers, script)
	}
	return p.assembly.Programs(kind, layers, settings,
		c.About(strings.Join(slices.Compact(from), ", "), strings.Join(slices.Compact(verified), "; ")))
}

// settings queries the component's binaries for the settings they accept, skipping those that the workstation cannot
// run. It also returns the names of the queried binaries. The settings are nil if none could be run.
func (c component) settings(ctx context.Context) (*bundle.Settings, []string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	s := &bundle.Settings{Partial: true, Flags: map[string]map[string]bundle.Flag{}, Gates: map[string]bundle.Gate{}}
	var asked []string
	for _, name := range c.QueriedBinaries() {
		switch err := c.QuerySettings(ctx, filepath.Join(c.dir, name), s); {
		// no glibc, or the store is mounted noexec
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission):
		case err != nil:
			return nil, nil, verificationError(name, fmt.Errorf("%w (or this workstation cannot run upstream binaries)", err))
		default:
			asked = append(asked, name)
		}
	}
	if len(asked) == 0 {
		s = nil
	}
	return s, asked, nil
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
