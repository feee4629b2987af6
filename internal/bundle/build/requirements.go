package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// checkRequirements checks, before anything is built, that the build requirements of components and the given tools are
// installed. It returns a single error that lists everything missing and how to install it. It uses dir for test
// compilations.
func checkRequirements(ctx context.Context, components []Component, tools []tool, dir string) error {
	var missing, packages []string
	lack := func(what, who string, from []string) {
		what = "  " + what + ", needed for " + who
		if !slices.Contains(missing, what) {
			missing = append(missing, what)
		}
		for _, p := range from {
			if !slices.Contains(packages, p) {
				packages = append(packages, p)
			}
		}
	}

	for _, c := range components {
		compiler := "gcc" // or the cross compiler
		for _, p := range c.Requires.Programs {
			if strings.HasSuffix(p, "gcc") {
				compiler = p
			}
			if !installed(p) {
				lack("the program "+p, c.name, c.Requires.Packages)
			}
		}

		for _, l := range c.Requires.Libraries {
			if installed(compiler) && !canLink(ctx, dir, compiler, l) {
				lack("the static library "+l+" with its headers", c.name, c.Requires.Packages)
			}
		}
	}

	for _, t := range tools {
		if !installed(t.program) {
			lack("the program "+t.program, "host packages", []string{t.debianPackage})
		}
	}

	if err := ctx.Err(); err != nil {
		return err
	}
	if len(missing) == 0 {
		return nil
	}

	slices.Sort(packages)
	return errors.New("missing build requirements on this machine:\n" + strings.Join(missing, "\n") +
		"\nOn Debian: apt-get install --no-install-recommends " + strings.Join(packages, " ") +
		"\nOn other distributions, install the equivalent packages, including their static libraries")
}

// installed reports whether a program is in PATH.
func installed(program string) bool {
	_, err := exec.LookPath(program)
	return err == nil
}

// canLink reports whether a test program can be linked statically against library.
func canLink(ctx context.Context, dir, compiler, library string) bool {
	const source = "int main(void) { return 0; }\n"
	file := filepath.Join(dir, "try.c")
	if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
		return false
	}
	header := map[string]string{"c": "stdio.h"}[library]
	if header == "" {
		header = library + ".h"
	}
	cmd := exec.CommandContext(ctx, compiler, "-static", "-include", header, "-o", filepath.Join(dir, "try"), file,
		fmt.Sprintf("-l%s", library))
	return cmd.Run() == nil
}
