package build

import (
	"bytes"
	"context"
	"path/filepath"

	"github.com/kubewright/kubewright/internal/bundle/patch"
)

// setPatch changes the component's version to a newer patch. A build must also call pinPatch.
func (c *Component) setPatch(version string) {
	if c.name == "coredns" && c.version.Kubeadm == "" { // the tested version is kubeadm's default
		c.version.Kubeadm = c.version.Version
	}
	c.version.Source = "untested, chosen with versions; the tested patch is " + c.version.Version
	c.version.Version = version
	c.version.Commit = ""
	c.Untested = true
}

// pinPatch generates a go.mod and go.sum in temp that require the component's untested patch version, for which distro/
// has none. It points c at these files, and sets the date of its version.
func (c *Component) pinPatch(ctx context.Context, t toolchain, temp string) (err error) {
	p := patch.Pin{Module: c.Module, From: c.pin.version, To: c.version.Version, Dir: c.pin.dir, Base: c.pin.mod,
		Mains: map[string][]string{}, Tags: c.Build.Tags, Arch: t.goarch}
	p.Go = func(args ...string) ([]byte, error) {
		var out bytes.Buffer
		err := t.run(ctx, p.Dir, c.Build.Cgo, &out, noStderrCallback, "go", args...)
		return out.Bytes(), err
	}

	// Mains maps each main package to the blank imports to drop from it.
	for _, program := range c.Programs {
		if program.Package != "" {
			p.Mains[program.Package] = nil
		}
		for _, command := range program.Commands {
			p.Mains[command.Package] = command.Without
		}
	}

	c.pin.version = p.To
	c.pin.mod = filepath.Join(temp, c.name+".mod")
	c.version.Date, err = p.Write(c.pin.mod)
	return err
}
