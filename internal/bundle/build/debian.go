package build

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/bundle"
)

// debian collects Debian packages using apt and dpkg.
type debian struct{ *Distribution }

func (d debian) tools() []tool {
	list := []tool{{"apt-get", "apt"}, {"apt-ftparchive", "apt-utils"}, {"dpkg-deb", "dpkg"}}
	for _, r := range d.HostImages {
		if len(r.Relinked) > 0 {
			return append(list, tool{"patchelf", "patchelf"})
		}
	}
	return list
}

// collect downloads packages and all their dependencies from the workstation's apt sources, as if nothing were
// installed. apt verifies the signatures. The packages for hosts are stored as a self-contained repository.
func (d debian) collect(ctx context.Context, store *bundle.Store, t toolchain, dir string,
	say func(string)) (collection, error) {
	got := collection{Collected: time.Now().UTC().Truncate(time.Second), Layers: map[string]osLayer{}}
	elsewhere := d.checkLocalRelease()
	if elsewhere != nil && len(d.Hosts)+len(d.Layers) > 0 { // only host images may use another Debian release
		return got, elsewhere
	}
	a := apt{dir: dir, tools: t}
	say("updating the package lists")
	if err := a.prepare(ctx); err != nil {
		return got, err
	}
	if elsewhere != nil {
		if err := a.useRelease(ctx, d.Release); err != nil {
			return got, err
		}
	}
	var err error
	if len(d.Hosts) > 0 {
		if got.Packages, got.Repository, err = d.repository(ctx, store, a, say); err != nil {
			return got, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(d.Layers)) {
		say("unpacking packages for images: " + name)
		if got.Layers[name], err = a.layer(ctx, store, d.Layers[name]); err != nil {
			return got, fmt.Errorf("layer %s: %w", name, err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(d.HostImages)) {
		say("unpacking packages for host image " + name)
		if got.Layers[bundle.HostImagePrefix+name], err = a.hostLayer(ctx, store, d.HostImages[name]); err != nil {
			return got, fmt.Errorf("host image %s: %w", name, err)
		}
	}
	return got, nil
}

// repository stores the packages for hosts and their repository metadata.
func (d debian) repository(ctx context.Context, store *bundle.Store, a apt,
	say func(string)) ([]hostPackage, Layer, error) {
	say("downloading packages for hosts")
	files, err := a.fetch(ctx, d.Hosts)
	if err != nil {
		return nil, Layer{}, err
	}
	repository := filepath.Join(a.dir, "repository")
	var stored []hostPackage
	for i, f := range files {
		say(fmt.Sprintf("storing packages for hosts, %d of %d", i+1, len(files)))
		p, err := d.store(ctx, store, f, filepath.Join(repository, "pool"))
		if err != nil {
			return nil, Layer{}, err
		}
		stored = append(stored, p)
	}
	say("generating the repository metadata")
	lists, err := a.describe(ctx, store, d, repository)
	return stored, lists, err
}

// checkLocalRelease verifies that the workstation runs the distribution's Debian release.
func (d debian) checkLocalRelease() error {
	b, err := os.ReadFile("/etc/os-release")
	if err != nil {
		return err
	}
	if !slices.Contains(strings.Split(string(b), "\n"), "VERSION_CODENAME="+d.Release) {
		return fmt.Errorf(
			"packages for Debian %s can only be collected on a machine that runs that release, and this one does not. "+
				"Build on such a machine, then transfer the bundle with \"kubewright bundle export\" and "+
				"\"import\"", d.Release)
	}
	return nil
}

// apt runs Debian's package manager with a private state directory in which no packages are installed.
type apt struct {
	dir   string
	tools toolchain
}

func (a apt) config() string { return filepath.Join(a.dir, "apt.conf") }

func (a apt) run(ctx context.Context, dir, name string, args ...string) ([]byte, error) {
	var out bytes.Buffer
	err := a.tools.run(ctx, dir, false, &out, nil, "env",
		slices.Concat([]string{"APT_CONFIG=" + a.config(), "DEBIAN_FRONTEND=noninteractive", name}, args)...)
	return out.Bytes(), err
}

func (a apt) prepare(ctx context.Context) error {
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
	if err := errors.Join(os.WriteFile(a.config(), []byte(config), 0o600),
		os.WriteFile(filepath.Join(a.dir, "state/status"), nil, 0o600)); err != nil {
		return err
	}
	return a.update(ctx)
}

func (a apt) update(ctx context.Context) error {
	_, err := a.run(ctx, a.dir, "apt-get", "update", "--quiet=2", "--error-on=any")
	return err
}

// fetch downloads packages with all their dependencies and returns the file paths.
func (a apt) fetch(ctx context.Context, packages []string) ([]string, error) {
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

// fetchAlone downloads packages without their dependencies.
func (a apt) fetchAlone(ctx context.Context, packages []string) ([]string, error) {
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

// readPackage reads the metadata of a .deb file.
func readPackage(ctx context.Context, file string) (hostPackage, error) {
	out, err := exec.CommandContext(ctx, "dpkg-deb", "--show",
		"--showformat=${Package}\n${Version}\n${Architecture}\n${source:Package} ${source:Version}\n", file).Output()
	if err != nil {
		return hostPackage{}, fmt.Errorf("reading %s: %w", file, err)
	}
	f := strings.Split(string(out), "\n")
	if len(f) < 4 {
		return hostPackage{}, fmt.Errorf("reading %s: unexpected dpkg-deb output %q", file, out)
	}
	_, upstream, epoch := strings.Cut(f[1], ":")
	if !epoch {
		upstream = f[1]
	}
	return hostPackage{name: f[0], File: f[0] + "_" + upstream + "_" + f[2] + ".deb",
		MediaType: bundle.DebianPackageLayer, Version: f[1], Source: "Debian source package " + f[3]}, nil
}

// store adds a package to the store and hard-links it into the repository's pool.
func (d debian) store(ctx context.Context, store *bundle.Store, file, pool string) (hostPackage, error) {
	p, err := readPackage(ctx, file)
	if err != nil {
		return p, err
	}
	if p.Licences, err = licences(ctx, file, p.name); err != nil {
		return p, err
	}
	if err := os.MkdirAll(pool, 0o755); err != nil {
		return p, err
	}
	if err := os.Link(file, filepath.Join(pool, p.File)); err != nil {
		return p, err
	}
	r, err := os.Open(file)
	if err != nil {
		return p, err
	}
	defer r.Close()
	p.Digest, p.Size, err = store.Put(r)
	return p, err
}

// licences returns the short licence names from a package's copyright file, if the file is machine-readable (DEP-5).
func licences(ctx context.Context, file, name string) (string, error) {
	format, line := regexp.MustCompile(`(?m)^Format:.*copyright-format`),
		regexp.MustCompile(`(?m)^License:[ \t]*(\S.*)$`)
	var found []string
	want := "usr/share/doc/" + name + "/copyright"
	err := eachFile(ctx, file, func(h *tar.Header, content io.Reader) error {
		if path.Clean(h.Name) != want || h.Typeflag != tar.TypeReg {
			return nil
		}
		b, err := io.ReadAll(content)
		if err != nil {
			return err
		}
		if !format.Match(b) {
			return nil
		}
		for _, m := range line.FindAllStringSubmatch(string(b), -1) {
			if l := strings.TrimSpace(m[1]); !slices.Contains(found, l) {
				found = append(found, l)
			}
		}
		return nil
	})
	slices.Sort(found)
	if len(found) == 0 {
		return "see " + want + " in it", err
	}
	return strings.Join(found, ", "), err
}

// eachFile calls do for each file in a package. File names start with "./".
func eachFile(ctx context.Context, deb string, do func(*tar.Header, io.Reader) error) error {
	cmd := exec.CommandContext(ctx, "dpkg-deb", "--fsys-tarfile", deb)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	r := bufio.NewReader(out)
	err = func() error {
		for t := tar.NewReader(r); ; {
			h, err := t.Next()
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
			if err := do(h, t); err != nil {
				return err
			}
		}
	}()
	_, _ = io.Copy(io.Discard, r) // otherwise dpkg-deb would fail with a broken pipe
	if err := errors.Join(err, cmd.Wait()); err != nil {
		return fmt.Errorf("unpacking %s: %w", filepath.Base(deb), err)
	}
	return nil
}

// hostConfig is an apt configuration that uses only the bundle's repository and ignores the host's own configuration,
// without modifying it. It also prevents packages from starting or enabling their services, by putting no-op versions
// of the tools that do so first in PATH.
const hostConfig = `// Use: APT_CONFIG=%[1]s/apt.conf apt-get update && APT_CONFIG=%[1]s/apt.conf apt-get install PACKAGE…
Dir::Etc::SourceList "%[1]s/sources.list";
Dir::Etc::SourceParts "/dev/null";
Dir::Etc::Main "/dev/null";
Dir::Etc::Parts "/dev/null";
Dir::Etc::Preferences "/dev/null";
Dir::Etc::PreferencesParts "/dev/null";
Dir::State::Lists "%[1]s/lists";
Dir::Cache::pkgcache "";
Dir::Cache::srcpkgcache "";
APT::Install-Recommends "false";
Acquire::Languages "none";
DPkg::Path "%[1]s/no-start:/usr/sbin:/usr/bin:/sbin:/bin";
DPkg::Options { "--force-confdef"; "--force-confold"; };
`

// noStart is a no-op replacement for the tools that start or enable services during package installation.
const noStart = `#!/bin/sh
# Services of packages are started and enabled by who wants them, not by their installation.
exit 0
`

// describe generates the repository's package lists with apt-ftparchive and stores them with the configuration that a
// host needs. The lists are unsigned, because the bundle's digests already protect them.
func (a apt) describe(ctx context.Context, store *bundle.Store, d debian, repository string) (Layer, error) {
	packages, err := a.run(ctx, repository, "apt-ftparchive", "packages", "pool")
	if err != nil {
		return Layer{}, err
	}
	if err := os.WriteFile(filepath.Join(repository, "Packages"), packages, 0o600); err != nil {
		return Layer{}, err
	}
	release, err := a.run(ctx, repository, "apt-ftparchive", "-o", "APT::FTPArchive::Release::Origin=Kubewright", "-o",
		"APT::FTPArchive::Release::Label="+d.name,
		"-o", "APT::FTPArchive::Release::Codename="+d.Release, "-o", "APT::FTPArchive::Release::Architectures="+
			a.tools.goarch, "release", ".")
	if err != nil {
		return Layer{}, err
	}
	// Keep the build time out of the result. Debian's tools require a date, so use the Unix epoch.
	release = regexp.MustCompile(`(?m)^Date: .*$`).ReplaceAll(release, []byte("Date: Thu, 01 Jan 1970 00:00:00 UTC"))
	in := func(name string) string { return strings.TrimPrefix(path.Join(bundle.PackagesDir, name), "/") }
	return putLayer(store, map[string]entry{
		in("Packages"): {mode: 0o644, content: packages},
		in("Release"):  {mode: 0o644, content: release},
		in("sources.list"): {mode: 0o644, content: fmt.Appendf(nil, "deb [trusted=yes] file:%s ./\n",
			bundle.PackagesDir)},
		in("apt.conf"):                    {mode: 0o644, content: fmt.Appendf(nil, hostConfig, bundle.PackagesDir)},
		in("lists/partial"):               {dir: true, mode: 0o755},
		in("no-start/invoke-rc.d"):        {mode: 0o755, content: []byte(noStart)},
		in("no-start/deb-systemd-invoke"): {mode: 0o755, content: []byte(noStart)},
		in("no-start/deb-systemd-helper"): {mode: 0o755, content: []byte(noStart)},
		in("no-start/update-rc.d"):        {mode: 0o755, content: []byte(noStart)},
	})
}
