package ospackage

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

// installRPMs installs the missing packages with dnf or zypper.
func (j *job) installRPMs(ctx context.Context) error {
	names := j.missing()
	if len(names) == 0 {
		return nil
	}

	j.Source = cmp.Or(j.Source, &Source{}) // bundles have no RPMs, so the default is the machine's repositories
	install := j.dnfInstall
	if j.Manager == "zypper" {
		install = j.zypperInstall
	}
	var t transaction
	err := j.writeRepo(ctx)
	if err == nil {
		t, err = install(ctx, names)
	}

	// Remove the key that writeRepo imported, whether or not the installation succeeded, so that rpm does not keep
	// trusting it.
	if err := cmp.Or(err, j.remove(ctx, filter(j.leftovers(), isKey))); err != nil {
		return j.Source.wrapError(names, err)
	}

	// Start the enabled sockets of the new packages, such as iscsid's. systemd presets enable them only for the next
	// boot. j.states still describes the machine before the installation.
	added := filter(t.installs, func(name string) bool { return !j.states[name].present() })
	out, err := run(ctx, j.env, "rpm", append([]string{"--query", "--list"}, added...)...)
	return errors.Join(err, eachEnabled(ctx, j.env, out.Stdout, ".socket", j.env.Systemd.Start))
}

// writeRepo writes a .repo file for the source URL, which both dnf and zypper read, and imports its key into rpm. The
// key is recorded as an installed package, so it is removed even after an interruption.
func (j *job) writeRepo(ctx context.Context) error {
	if j.Source.URL == "" {
		return nil
	}
	if err := j.writeSource("repos/kubewright.repo", fmt.Sprintf("[kubewright]\nname=kubewright\nbaseurl=%s\n"+
		"enabled=1\nskip_if_unavailable=0\ngpgcheck=1\npkg_gpgcheck=1\nrepo_gpgcheck=0\ngpgkey=file://%s\n",
		j.Source.URL, j.sourceFile(keyFile))); err != nil {
		return err
	}

	_, importErr := run(ctx, j.env, "rpm", "--import", j.sourceFile(keyFile))
	// Record any new key, even if the import failed.
	current, err := j.db.list(ctx)
	for name := range current {
		if isKey(name) && !j.states[name].present() {
			j.record.Brought[name] = false // it had no configuration files before
			j.states[name] = current[name]
		}
	}
	return errors.Join(importErr, err, j.save())
}

// dnfInstall checks and records the effects of a dry run, and then installs the packages. It returns the transaction of
// the dry run.
func (j *job) dnfInstall(ctx context.Context, names []string) (transaction, error) {
	dnf := program{env: j.env, name: "dnf", args: append([]string{"install", "--setopt=install_weak_deps=0",
		"--setopt=exit_on_lock=1", "--setopt=color=never", "--setopt=debuglevel=2"}, names...)}
	if j.Source.URL != "" {
		dnf.args = append(dnf.args, "--setopt=reposdir="+j.sourceFile("repos"), "--repo=kubewright",
			"--setopt=cachedir="+j.sourceFile("cache"))
	}

	// With --assumeno, dnf prints the transaction, and then fails with "Operation aborted".
	out, err := dnf.run(ctx, "--assumeno")
	t := parseDnf(out.Stdout)
	if err != nil && !strings.Contains(out.Stderr, "Operation aborted") {
		return t, err
	}
	var replaceable []string // none: only apt replaces packages
	if err := j.admit(names, t, replaceable); err != nil {
		return t, err
	}
	_, err = dnf.run(ctx, "--assumeyes")
	return t, err
}

// parseDnf parses dnf's transaction table. Below each heading, a package's row is indented by one space. Replaced
// packages and wrapped columns are indented further.
func parseDnf(out string) (t transaction) {
	listByHeading := map[string]*[]string{"Installing": &t.installs, "Upgrading": &t.installs,
		"Downgrading": &t.installs, "Removing": &t.removals}
	var section *[]string // the list that receives the packages below the current heading
	for line := range strings.Lines(out) {
		switch fields := strings.Fields(line); {
		case len(fields) == 0: // a blank line
		case line[0] != ' ': // a heading
			section = listByHeading[strings.TrimSuffix(fields[0], ":")]
		case section == nil: // below an irrelevant heading
		case line[1] != ' ': // a package's row
			*section = append(*section, fields[0])
		case fields[0] == "replacing" && len(fields) > 1:
			t.removals = append(t.removals, replacedName(fields[1:]))
		}
	}
	t.removals = without(t.removals, t.installs) // a package that replaces its own older version stays
	return t
}

// replacedName returns the package name in the columns after "replacing". dnf 4 prints NAME.ARCH and the version. dnf 5
// prints a whole row, in which the architecture has its own column.
func replacedName(columns []string) string {
	if len(columns) > 2 {
		return columns[0]
	}
	return strings.TrimSuffix(columns[0], path.Ext(columns[0]))
}

// zypperInstall checks and records the effects of a dry run, and then installs the packages. It returns the transaction
// of the dry run.
func (j *job) zypperInstall(ctx context.Context, names []string) (t transaction, err error) {
	zypper := program{env: j.env, name: "zypper", args: []string{"--non-interactive"}}
	install := []string{"install", "--no-recommends", "--no-force-resolution"}
	if j.Source.URL != "" {
		zypper.args = append(zypper.args, "--reposd-dir", j.sourceFile("repos"), "--cache-dir", j.sourceFile("cache"))
		install = append(install, "--repo", "kubewright")
	}

	dryRun := slices.Concat(install, []string{"--dry-run"}, names)
	out, err := zypper.run(ctx, append([]string{"--xmlout"}, dryRun...)...)
	if err != nil {
		// Repeat the dry run without XML, to get a message that users can read.
		_, readableErr := zypper.run(ctx, dryRun...)
		return t, cmp.Or(readableErr, err)
	}
	if t, err = parseZypper(out.Stdout); err != nil {
		return t, fmt.Errorf("parsing zypper's dry run: %w", err)
	}
	var replaceable []string // none: only apt replaces packages
	if err := j.admit(names, t, replaceable); err != nil {
		return t, err
	}
	_, err = zypper.run(ctx, slices.Concat(install, names)...)
	return t, err
}

// parseZypper returns the transaction in the output of "zypper --xmlout install --dry-run".
func parseZypper(out string) (t transaction, err error) {
	type solvable struct {
		Name string `xml:"name,attr"`
		Type string `xml:"type,attr"`
	}
	var summary struct {
		ToInstall []solvable `xml:"install-summary>to-install>solvable"`
		ToRemove  []solvable `xml:"install-summary>to-remove>solvable"`
	}

	err = xml.Unmarshal([]byte(out), &summary)
	for _, s := range summary.ToInstall {
		if s.Type == "package" {
			t.installs = append(t.installs, s.Name)
		}
	}

	for _, s := range summary.ToRemove {
		t.removals = append(t.removals, s.Name)
	}
	return t, err
}
