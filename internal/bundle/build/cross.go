package build

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

// machines maps Go architectures to their names in GNU tools and QEMU. Debian's names for them are the same as Go's.
var machines = map[string]string{"amd64": "x86_64", "arm64": "aarch64"}

// crossMachine returns the GNU name of an architecture, or "" if this machine has that architecture.
func crossMachine(goarch string) (string, error) {
	if goarch == runtime.GOARCH {
		return "", nil
	}
	if machines[goarch] == "" {
		return "", invalid("cannot cross-compile for %s: build the bundle on a machine of that architecture", goarch)
	}
	return machines[goarch], nil
}

// triplet returns the prefix of the cross compiler, which is also the name of Debian's library directory.
func (t toolchain) triplet() string { return t.machine + "-linux-gnu" }

// compiler returns the name of the C compiler.
func (t toolchain) compiler() string {
	if t.machine == "" {
		return "gcc"
	}
	return t.triplet() + "-gcc"
}

// emulator returns the name of the user-mode emulator of a cross build. Some distributions omit the suffix.
func (t toolchain) emulator() string {
	plain := "qemu-" + t.machine
	if installed(plain) {
		return plain
	}
	return plain + "-static"
}

// emulatorRequirement returns a component without sources that requires the emulator.
func (t toolchain) emulatorRequirement() Component {
	return Component{name: "checking the " + t.goarch + " binaries",
		Requires: Requirements{Programs: []string{t.emulator()}, Packages: []string{"qemu-user-static"}}}
}

// commandLine returns the command line that runs a binary that was built for the target. A cross build names the
// emulator, so the kernel needs no binfmt_misc registration.
func (t toolchain) commandLine(binary string, args ...string) []string {
	if t.machine == "" {
		return append([]string{binary}, args...)
	}
	return append([]string{t.emulator(), binary}, args...)
}

// query runs a binary that was built for the target, with dir as its home, and returns its combined output.
func (t toolchain) query(ctx context.Context, dir, binary string, args ...string) ([]byte, error) {
	line := t.commandLine(binary, args...)
	run := exec.CommandContext(ctx, line[0], line[1:]...)
	run.Dir = dir
	run.Env = []string{"HOME=" + dir, "PATH=/usr/bin:/bin", "LC_ALL=C"}
	run.WaitDelay = time.Second
	return run.CombinedOutput()
}

// forTarget adapts a component's requirements, which recipes state for a native build, to a cross build. gcc and the C
// library are replaced by Debian's cross-compilation packages. Other libraries need not be installed on this machine:
// their packages move to sysrootPackages, which the build downloads for the target architecture.
func (t toolchain) forTarget(c Component) Component {
	if t.machine == "" { // a native build
		return c
	}

	native := c.Requires
	c.Requires = Requirements{}
	for _, p := range native.Programs {
		if p == "gcc" {
			p = t.compiler()
		}
		c.Requires.Programs = append(c.Requires.Programs, p)
	}

	if slices.Contains(native.Libraries, "c") { // the linker's name for the C library
		c.Requires.Libraries = []string{"c"}
	}

	for _, p := range native.Packages {
		switch {
		case p == "gcc":
			c.Requires.Packages = append(c.Requires.Packages, "gcc-"+strings.ReplaceAll(t.triplet(), "_", "-"))
		case p == "libc6-dev":
			c.Requires.Packages = append(c.Requires.Packages, p+"-"+t.goarch+"-cross")
		case strings.HasPrefix(p, "lib") && strings.HasSuffix(p, "-dev"):
			c.sysrootPackages = append(c.sysrootPackages, p)
		default:
			c.Requires.Packages = append(c.Requires.Packages, p)
		}
	}
	return c
}

// sysrootRelease is the Debian release that supplies the libraries of cross builds. Static libraries need a C library
// at least as new as their own, so this is the oldest supported release.
const sysrootRelease = "bookworm"

// withSysroot unpacks the libraries that a component links against into dir, and returns the toolchain that uses them.
func (b *builder) withSysroot(ctx context.Context, t toolchain, c Component, dir string,
	reportStep func(string)) (toolchain, error) {
	if len(c.sysrootPackages) == 0 {
		return t, nil
	}
	what := strings.Join(c.sysrootPackages, ", ") + " for " + t.goarch
	reportStep("downloading " + what)
	t.sysroot = dir
	if _, err := b.unpackPackages(ctx, sysrootRelease, c.sysrootPackages, dir); err != nil {
		return t, fmt.Errorf("downloading %s: %w", what, err)
	}
	return t, nil
}

// crossEnv returns the variables that point cgo at the cross compiler and at the libraries in the sysroot.
func (t toolchain) crossEnv() []string {
	if t.machine == "" {
		return nil
	}
	env := []string{"CC=" + t.compiler()}
	if t.sysroot == "" {
		return env
	}
	// The go command splits these flags at spaces unless they are quoted.
	libraries := filepath.Join(t.sysroot, "usr", "lib", t.triplet())
	return append(env, `CGO_CPPFLAGS="-I`+filepath.Join(t.sysroot, "usr", "include")+`"`,
		`CGO_LDFLAGS="-L`+libraries+`"`, "PKG_CONFIG_LIBDIR="+filepath.Join(libraries, "pkgconfig"))
}
