package ospackage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

const systemPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// installDebs completes an interrupted dpkg run, and installs the missing packages: first Kubewright's own, from the
// bundle and without starting their services, then the user's.
func (j *job) installDebs(ctx context.Context) error {
	// The bundle provides stubs for the commands with which packages start their services.
	noStartPath := path.Join(j.Dir, "no-start") + ":" + systemPath
	// If all of Kubewright's own packages are installed, the interrupted run was installing the user's packages, whose
	// services may start. Names is empty during Undo, when no service should start.
	recoveryPath := noStartPath
	ownMissing := without(j.missing(), j.Requested)
	if len(j.Names) > 0 && len(ownMissing) == 0 {
		recoveryPath = systemPath
	}
	if err := j.recoverDpkg(ctx, recoveryPath); err != nil {
		return err
	}

	var bundle *Source // nil stands for the bundle
	bundled := without(j.missing(), j.Requested)
	if err := j.aptInstall(ctx, bundled, bundle, noStartPath); err != nil {
		return bundle.wrapError(bundled, err)
	}
	requested := j.missing() // only the user's packages are still missing
	return j.Source.wrapError(requested, j.aptInstall(ctx, requested, j.Source, systemPath))
}

// recoverDpkg completes an interrupted dpkg run, because apt refuses to work until then. Packages that Kubewright
// installed and that cannot be configured are removed, and are installed again if they are still wanted. apt reports
// other broken packages if they matter. scriptPath is the PATH for maintainer scripts.
func (j *job) recoverDpkg(ctx context.Context, scriptPath string) error {
	configure := program{env: j.env, name: "dpkg", vars: []string{"PATH=" + scriptPath}}
	if _, err := configure.run(ctx, "--force-confdef", "--force-confold", "--configure", "-a"); isTransient(err) {
		return err
	}
	if err := j.refresh(ctx); err != nil {
		return err
	}

	partlyInstalled := filter(slices.Sorted(maps.Keys(j.record.Brought)),
		func(name string) bool { return j.states[name].present() && !j.states[name].installed() })
	broken, err := j.removable(ctx, partlyInstalled)
	if err != nil || len(broken) == 0 {
		return err
	}
	return errors.Join(j.db.remove(ctx, broken, purgeNone), j.refresh(ctx))
}

// aptGet returns an apt-get that uses the machine's package sources. It keeps its list of automatically installed
// packages separate from the machine's, so that autoremove does not remove them. scriptPath is the PATH for maintainer
// scripts.
func (j *job) aptGet(scriptPath string) program {
	return program{env: j.env, name: "apt-get", args: []string{"--quiet", "--yes",
		"-oAPT::Install-Recommends=false", "-oAPT::Get::AutomaticRemove=false", "-oDPkg::Path=" + scriptPath,
		"-oDPkg::Options::=--force-confdef", "-oDPkg::Options::=--force-confold",
		"-oDir::State::extended_states=" + path.Join(j.Dir, "extended_states")}}
}

// aptFrom is like aptGet but uses the given source, and writes the files that apt needs for it.
func (j *job) aptFrom(ctx context.Context, source *Source, scriptPath string) (program, error) {
	apt := j.aptGet(scriptPath)
	switch {
	case source == nil: // the bundle
		apt.vars = []string{"APT_CONFIG=" + path.Join(j.Dir, "apt.conf")}
		return apt, j.unpackRepository(ctx)
	case source.URL == "": // the machine's own sources
		return apt, j.env.Files.Mkdir(j.Dir, resource.Attributes{Mode: 0o755})
	}

	apt.args = append(apt.args, "-oDir::Etc::SourceList="+j.sourceFile("sources.list"),
		"-oDir::Etc::SourceParts=/dev/null", "-oDir::State::Lists="+j.sourceFile("cache"),
		"-oDir::Cache::pkgcache=", "-oDir::Cache::srcpkgcache=", "-oAcquire::Languages=none",
		"-oAcquire::AllowInsecureRepositories=false", "-oAPT::Get::AllowUnauthenticated=false")
	return apt, j.writeSource("sources.list",
		fmt.Sprintf("deb [signed-by=%s] %s %s\n", j.sourceFile(keyFile), source.URL, cmp.Or(source.Suite, "./")))
}

// simulate updates apt's package lists and returns what installing names would do. A failing source matters only if the
// other sources lack a package.
func simulate(ctx context.Context, apt program, names ...string) (transaction, error) {
	update, err := apt.run(ctx, "update")
	if isTransient(err) {
		return transaction{}, err
	}
	out, err := apt.run(ctx, append([]string{"install", "--simulate"}, names...)...)
	if err != nil && update.Stderr != "" {
		err = fmt.Errorf("%w (apt-get update: %s)", err, failureReason(update))
	}
	return parseApt(out.Stdout), err
}

// parseApt parses lines such as "Inst NAME (VERSION …)" and "Remv NAME [VERSION]".
func parseApt(out string) (t transaction) {
	for line := range strings.Lines(out) {
		switch f := strings.Fields(line); {
		case len(f) < 2:
		case f[0] == "Inst" || (f[0] == "Conf" && !slices.Contains(t.installs, withoutArch(f[1]))):
			t.installs = append(t.installs, withoutArch(f[1]))
		case f[0] == "Remv" || f[0] == "Purg":
			t.removals = append(t.removals, withoutArch(f[1]))
		}
	}
	return t
}

// aptInstall installs packages from a source, or from the bundle if source is nil. It simulates the installation first,
// to check and record its effects, and removes the packages that the new ones replace. scriptPath is the PATH for
// maintainer scripts.
func (j *job) aptInstall(ctx context.Context, names []string, source *Source, scriptPath string) error {
	if len(names) == 0 {
		return nil
	}

	apt, err := j.aptFrom(ctx, source, scriptPath)
	if err != nil {
		return err
	}
	planned, err := simulate(ctx, apt, names...)
	if err != nil {
		return err
	}

	replacedBy := j.replacements(names)
	if err := j.admit(names, planned, slices.Collect(maps.Keys(replacedBy))); err != nil {
		return err
	}

	apt.args = slices.Concat(apt.args, []string{"install"}, names)
	if source == nil {
		err = j.fetch(ctx, planned.installs)
	} else if len(planned.removals) > 0 { // download the replacements before removing anything
		_, err = apt.run(ctx, "--download-only")
	}
	if err != nil {
		return err
	}
	if err := j.replace(ctx, planned.removals, replacedBy); err != nil {
		return err
	}
	_, err = apt.run(ctx, "--no-remove")
	return errors.Join(err, j.refresh(ctx))
}
