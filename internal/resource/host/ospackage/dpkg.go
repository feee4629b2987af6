package ospackage

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// dpkg is the package database of Debian and its derivatives.
type dpkg struct{ env *resource.Env }

// list reads dpkg's status file, which is much cheaper than running dpkg-query. dpkg first writes changes to the
// "updates" directory, where they remain if it is killed. Only in that case is dpkg-query needed.
func (d dpkg) list(ctx context.Context) (map[string]packageState, error) {
	if updates, err := d.env.Files.List("/var/lib/dpkg/updates"); err == nil && len(updates) == 0 {
		b, err := resource.ReadUpTo(d.env, "/var/lib/dpkg/status", maxList)
		return parseDpkgStatus(string(b)), err
	}
	out, err := run(ctx, d.env, "dpkg-query", "--show", "--showformat",
		`Package: ${Package}\nStatus: ${Status}\nVersion: ${Version}\n\n`)
	return parseDpkgStatus(out.Stdout), err
}

// parseDpkgStatus returns the packages in dpkg's status file, by name. A package has one stanza for each architecture,
// and counts as installed if any of them says so.
func parseDpkgStatus(list string) map[string]packageState {
	all := map[string]packageState{}
	for stanza := range strings.SplitSeq(list, "\n\n") {
		name := field(stanza, "Package")
		status := strings.Fields(field(stanza, "Status")) // selection, flag and state: "install ok installed"
		if len(status) != 3 || status[2] == "not-installed" {
			continue
		}

		state, listedTwice := all[name]
		if !state.installed() {
			state.version = field(stanza, "Version")
			state.status = status[2]
		}
		// Kubewright never removes a package that is on hold or is installed for a second architecture.
		state.pinned = listedTwice || status[0] == "hold"
		all[name] = state
	}
	return all
}

// field returns the first line of a field's value in a stanza (deb822(5)).
func field(stanza, name string) string {
	for line := range strings.Lines(stanza) {
		if key, value, _ := strings.Cut(line, ":"); key == name {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// withoutArch strips the architecture from a name such as "libc6:amd64".
func withoutArch(name string) string {
	name, _, _ = strings.Cut(name, ":")
	return name
}

// removal returns a dpkg command that can also remove packages whose unpacking was interrupted.
func (d dpkg) removal(how ...string) program {
	return program{env: d.env, name: "dpkg", args: append([]string{"--force-remove-reinstreq"}, how...)}
}

// unremovable simulates removing the named packages, and returns those that dpkg lists as failed.
func (d dpkg) unremovable(ctx context.Context, names []string) ([]string, error) {
	out, err := d.removal("--no-act", "--log=/dev/null", "--abort-after=100000", "--remove").run(ctx, names...)
	_, list, _ := strings.Cut(out.Stderr, "Errors were encountered while processing:\n")
	var refused []string
	for name := range strings.FieldsSeq(list) {
		if slices.Contains(names, withoutArch(name)) {
			refused = append(refused, withoutArch(name))
			err = nil // the refusal explains the exit code
		}
	}
	return refused, err
}

// remove removes the named packages, and then the configuration files of those in purge.
func (d dpkg) remove(ctx context.Context, names, purge []string) error {
	if len(purge) > 0 {
		// Disable the units first: a package removes only the unit symlinks that it created itself.
		out, err := run(ctx, d.env, "dpkg-query", append([]string{"--listfiles"}, purge...)...)
		if err := errors.Join(err, eachEnabled(ctx, d.env, out.Stdout, "", d.env.Systemd.Disable)); err != nil {
			return err
		}
	}
	_, err := d.removal("--remove").run(ctx, names...)
	if err == nil && len(purge) > 0 {
		_, err = d.removal("--purge").run(ctx, purge...)
	}
	return err
}
