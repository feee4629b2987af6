package build

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"syscall"

	"github.com/kubewright/kubewright/internal/bundle"
)

const installC = "Install gcc, pkg-config, and the headers and static libraries of the C library and libseccomp. " +
	"On Debian or Ubuntu: apt-get install --no-install-recommends gcc libc6-dev libseccomp-dev pkg-config"

// fixes maps regular expressions for common errors in tool output to advice for the user.
var fixes = []struct{ pattern, advice string }{
	{`SECURITY ERROR|checksum mismatch`,
		"a module does not match its checksum in go.sum, so it was modified between upstream and this machine. Do " +
			"not continue until you have checked what the module proxy (go env GOPROXY) serves"},
	{`missing go\.sum entry|updates to go\.mod needed`,
		"the component's go.mod and go.sum are inconsistent: run go mod tidy in its directory (with -modfile for " +
			"VERSION.mod) and commit the changes"},
	{
		`dial tcp|no such host|i/o timeout|connection refused|TLS handshake|proxyconnect|\b(40[0-9]|41[0-9]|50[0-9]) [A-Z]|disabled by GOPROXY|module lookup disabled|unrecognized import path`,
		"a module could not be downloaded: check that the module proxy (go env GOPROXY) is reachable and has this " +
			"version. For an air-gapped site, build elsewhere and transfer the bundle with \"kubewright bundle " +
			"export\" and \"import\""},
	{`signal: killed|terminated with signal 9|cannot allocate memory`,
		"a compiler was killed, most likely because it ran out of memory: linking Kubernetes needs 4 GB"},
	{`(gcc|cc|clang)": executable file not found|C compiler .* not found|cc1: .*not found|collect2`,
		"a C compiler or C library is missing. " + installC},
	{
		`pkg-config.*not found|was not found in the pkg-config search path|fatal error: .*\.h: No such file|cannot find -l`,
		"a C library is missing. " + installC},
	{`@v\S+ requires go >= `,
		"this patch needs a newer Go: set GOTOOLCHAIN=goVERSION. That rebuilds, and so restarts, every component"},
	{`go\.mod requires go >= |go: download go1\.`,
		"the installed Go version is too old for the upstream source: install the required version, or let the go " +
			"command download it (go env -w GOTOOLCHAIN=auto)"},
	{`Failed to fetch|Could not resolve|Temporary failure resolving|Unable to locate package|is not signed|NO_PUBKEY`,
		"packages could not be downloaded from the sources in /etc/apt: run apt-get update for details"},
}

// explain appends the last output lines of a failed command to its error, and advice if the cause is recognized.
func explain(err error, output []string) error {
	if errors.Is(err, exec.ErrNotFound) {
		var missing *exec.Error
		if errors.As(err, &missing) && missing.Name == "go" {
			return fmt.Errorf(
				"go command not found: install Go 1.27 or later (https://go.dev/doc/install) and add it to PATH: %w",
				err)
		}
		return fmt.Errorf("%w: install it, or add it to PATH", err)
	}

	text := strings.Join(output, "\n")
	if isNoSpace(text) { // wrap ENOSPC, so that callers can recognize a full disk
		return fmt.Errorf("%w: %w\n%s", err, syscall.ENOSPC, text)
	}

	for _, fix := range fixes {
		if regexp.MustCompile(fix.pattern).MatchString(text) {
			return fmt.Errorf("%w\n%s\nWhat to do: %s", err, text, fix.advice)
		}
	}
	return fmt.Errorf("%w\n%s", err, text)
}

func isNoSpace(text string) bool {
	return strings.Contains(text, "no space left on device") || strings.Contains(text, "No space left on device") ||
		strings.Contains(text, "disk quota exceeded")
}

// explainDiskFull extends a "disk full" error with the free space in each directory that a build writes to.
func (b *builder) explainDiskFull(err error) error {
	return bundle.ExplainDiskFull(err, "A full build needs about 10 GB for caches and 1 GB for the store.",
		bundle.Place{What: "the store", Dir: b.store.Dir(), Elsewhere: "--store"},
		bundle.Place{What: "the Go build cache", Dir: b.tools.settings["GOCACHE"],
			Elsewhere: "GOCACHE, or empty it with go clean -cache"},
		bundle.Place{What: "the Go module cache", Dir: b.tools.settings["GOMODCACHE"], Elsewhere: "GOMODCACHE"})
}
