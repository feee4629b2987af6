package ospackage

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// dpkg is the database of Debian and its relatives.
type dpkg struct{ env *resource.Env }

// list reads dpkg's file, which costs much less than to start dpkg-query. What changes while dpkg works is in
// "updates" first, and stays there if it is killed; only then dpkg-query knows more.
func (d dpkg) list(ctx context.Context) (map[string]packageState, error) {
	if updates, err := d.env.Files.List("/var/lib/dpkg/updates"); err == nil && len(updates) == 0 {
		b, err := resource.ReadUpTo(d.env, "/var/lib/dpkg/status", maxList)
		return parseDpkgStatus(string(b)), err
	}
	out, err := run(ctx, d.env, "dpkg-query", "--show", "--showformat",
		`Package: ${Package}\nStatus: ${Status}\nVersion: ${Version}\n\n`)
	return parseDpkgStatus(out.Stdout), err
}

func parseDpkgStatus(list string) map[string]packageState {
	all := map[string]packageState{}
	for stanza := range strings.SplitSeq(list, "\n\n") {
		name, status := field(stanza, "Package"), strings.Fields(field(stanza, "Status")) // "install ok installed"
		if len(status) != 3 || status[2] == "not-installed" {
			continue
		}
		s, second := all[name]
		if !s.installed() {
			s.version, s.status = field(stanza, "Version"), status[2]
		}
		s.pinned = second || status[0] == "hold"
		all[name] = s
	}
	return all
}

// field is the first line of a value in a stanza (deb822(5)).
func field(stanza, name string) string {
	for line := range strings.Lines(stanza) {
		if key, value, _ := strings.Cut(line, ":"); key == name {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// withoutArch is the name in "libc6:amd64".
func withoutArch(name string) string {
	name, _, _ = strings.Cut(name, ":")
	return name
}

// removal also removes packages whose unpacking was interrupted.
func (d dpkg) removal(how ...string) program {
	return program{env: d.env, name: "dpkg", args: append([]string{"--force-remove-reinstreq"}, how...)}
}

func (d dpkg) refuses(ctx context.Context, names []string) ([]string, error) {
	out, err := d.removal("--no-act", "--log=/dev/null", "--abort-after=100000", "--remove").run(ctx, names...)
	_, list, _ := strings.Cut(out.Stderr, "Errors were encountered while processing:\n")
	var refused []string
	for name := range strings.FieldsSeq(list) {
		if slices.Contains(names, withoutArch(name)) {
			refused, err = append(refused, withoutArch(name)), nil
		}
	}
	return refused, err
}

func (d dpkg) remove(ctx context.Context, names, purge []string) error {
	if len(purge) > 0 {
		// Packages remove only those links to their units that they made themselves.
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
