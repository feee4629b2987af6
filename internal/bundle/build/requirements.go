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

	"github.com/kubewright/kubewright/internal/base/lists"
)

// checkRequirements checks, before anything is built, that the build requirements of components and the given tools are
// installed. It returns a single error that lists everything missing and how to install it. It uses dir for test
// compilations.
func checkRequirements(ctx context.Context, components []Component, tools []tool, dir string) error {
	var missing, packages []string
	addMissing := func(what, neededFor string, debianPackages ...string) {
		missing = lists.AppendNew(missing, "  "+what+", needed for "+neededFor)
		packages = lists.AppendNew(packages, debianPackages...)
	}

	for _, c := range components {
		for _, what := range c.Requires.missing(ctx, dir) {
			addMissing(what, c.name, c.Requires.Packages...)
		}
	}
	for _, t := range tools {
		if !installed(t.program) {
			addMissing("the program "+t.program, "host packages", t.debianPackage)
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

// missing describes the programs and libraries that are not installed. It cannot check libraries without a compiler.
func (r Requirements) missing(ctx context.Context, dir string) []string {
	var missing []string
	compiler := "gcc" // or the cross compiler
	for _, program := range r.Programs {
		if strings.HasSuffix(program, "gcc") {
			compiler = program
		}
		if !installed(program) {
			missing = append(missing, "the program "+program)
		}
	}

	for _, library := range r.Libraries {
		if installed(compiler) && !canLink(ctx, dir, compiler, library) {
			missing = append(missing, "the static library "+library+" with its headers")
		}
	}
	return missing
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
