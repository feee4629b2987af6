package build

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/kubewright/kubewright/internal/bundle/debian"
)

// apt runs Debian's package manager with a private state directory in which no packages are installed.
type apt struct {
	dir   string
	tools toolchain
	// keyring is the file with the keys of Debian's archive.
	keyring string
	// options are passed to every command. Unlike the private apt.conf, they override the workstation's settings.
	options []string
}

// openApt prepares apt to download the packages of a Debian release. It returns nil if apt is not installed or has no
// Debian sources. osRelease is the content of /etc/os-release.
func openApt(ctx context.Context, t toolchain, dir, osRelease, release string) (*apt, error) {
	fields := strings.Split(strings.ReplaceAll(osRelease, `"`, ""), "\n")
	sameRelease := slices.Contains(fields, "VERSION_CODENAME="+release)
	isDebian := sameRelease || slices.Contains(fields, "ID=debian")
	if !installed("apt-get") || !isDebian {
		return nil, nil
	}
	a := apt{dir: dir, tools: t, keyring: "/usr/share/keyrings/debian-archive-keyring.gpg"}
	return a.open(ctx, release, sameRelease)
}

// open downloads the package lists. It uses the workstation's sources if they all work and are for the wanted release.
// Otherwise it uses only the Debian mirrors among them, so that an unrelated source cannot fail the download.
// sameRelease states whether the workstation runs that release. The result is nil if there are no usable sources.
func (a apt) open(ctx context.Context, release string, sameRelease bool) (*apt, error) {
	if err := a.prepare(); err != nil {
		return nil, err
	}
	updateErr := a.update(ctx)
	if updateErr == nil && sameRelease {
		if usable, err := a.hasSources(ctx); !usable {
			return nil, err // err is nil if apt works, but has no sources
		}
		return &a, nil
	}

	sources, err := a.debianSources(ctx, release)
	if err != nil {
		return nil, cmp.Or(updateErr, err)
	}
	// After a failed update, continue only if both the release and its security updates are available. Otherwise the
	// source that failed may be Debian's, and the bundle would silently lack security updates.
	if updateErr != nil && !sources.complete(release) {
		return nil, updateErr
	}
	if len(sources) == 0 {
		return nil, nil
	}
	return a.withOnly(ctx, sources)
}

func (a apt) hasSources(ctx context.Context) (bool, error) {
	out, err := a.run(ctx, a.dir, "apt-get", "indextargets", "--format", "$(RELEASE)", "Created-By: Packages")
	return err == nil && len(out) > 0, err
}

func (a apt) config() string { return filepath.Join(a.dir, "apt.conf") }

func (a apt) run(ctx context.Context, dir, name string, args ...string) ([]byte, error) {
	var out bytes.Buffer
	err := a.tools.run(ctx, dir, false, &out, noStderrCallback, "env",
		slices.Concat([]string{"APT_CONFIG=" + a.config(), "DEBIAN_FRONTEND=noninteractive", name}, a.options,
			args)...)
	if err != nil && ctx.Err() == nil && !errors.Is(err, syscall.ENOSPC) {
		err = fmt.Errorf("%w\nTo download without apt, pass --mirror %s=URL with the URL of a Debian mirror", err,
			debian.MirrorName)
	}
	return out.Bytes(), err
}

// prepare creates apt's configuration and state in a.dir, so that apt leaves the workstation's own state alone. The
// dpkg status file is empty, so apt treats every package as not installed.
func (a apt) prepare() error {
	for _, d := range []string{"state/lists/partial", "cache", "log"} {
		if err := os.MkdirAll(filepath.Join(a.dir, d), 0o755); err != nil {
			return err
		}
	}

	config := fmt.Sprintf(`Dir::State "%[1]s/state";
Dir::State::status "%[1]s/state/status";
Dir::Cache "%[1]s/cache";
Dir::Log "%[1]s/log";
APT::Architecture "%[2]s";
APT::Architectures { "%[2]s"; };
APT::Sandbox::User "root";
Acquire::Languages "none";
`, a.dir, a.tools.goarch) // Go and Debian use the same names for amd64 and arm64
	return errors.Join(os.WriteFile(a.config(), []byte(config), 0o600),
		os.WriteFile(filepath.Join(a.dir, "state/status"), nil, 0o600))
}

func (a apt) update(ctx context.Context) error {
	_, err := a.run(ctx, a.dir, "apt-get", "update", "--quiet=2", "--error-on=any")
	return err
}

// fetch downloads packages with all their dependencies, as if nothing were installed. It returns the paths of the .deb
// files. It ignores the layer name that the downloader interface passes, because apt resolves dependencies itself.
func (a apt) fetch(ctx context.Context, _ string, packages []string) ([]string, error) {
	dir, err := os.MkdirTemp(a.dir, "fetch-")
	if err != nil {
		return nil, err
	}
	if err := os.Mkdir(filepath.Join(dir, "partial"), 0o755); err != nil {
		return nil, err
	}
	if _, err := a.run(ctx, dir, "apt-get",
		slices.Concat([]string{"install", "--quiet=2", "--yes", "--no-install-recommends", "--download-only", "-o",
			"Dir::Cache::archives=" + dir}, packages)...); err != nil {
		return nil, err
	}
	return filepath.Glob(filepath.Join(dir, "*.deb"))
}

// fetchWithoutDependencies downloads only the named packages, and returns the paths of the .deb files.
func (a apt) fetchWithoutDependencies(ctx context.Context, packages []string) ([]string, error) {
	if len(packages) == 0 {
		return nil, nil
	}
	dir, err := os.MkdirTemp(a.dir, "alone-")
	if err != nil {
		return nil, err
	}
	if _, err := a.run(ctx, dir, "apt-get", slices.Concat([]string{"download", "--quiet=2"}, packages)...); err != nil {
		return nil, err
	}
	return filepath.Glob(filepath.Join(dir, "*.deb"))
}
