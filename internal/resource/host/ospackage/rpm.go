package ospackage

import (
	"context"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// rpm is the package database of hosts with dnf or zypper.
type rpm struct{ env *resource.Env }

// rpmKey is the package name under which rpm lists every trusted key.
const rpmKey = "gpg-pubkey"

func isKey(name string) bool { return strings.HasPrefix(name, rpmKey) }

// list returns the installed packages. Keys are listed by name and version, the form needed to remove them.
func (r rpm) list(ctx context.Context) (map[string]packageState, error) {
	out, err := run(ctx, r.env, "rpm", "--query", "--all", "--nodigest", "--nosignature", "--queryformat",
		`%{NAME} %{VERSION}-%{RELEASE}\n`)
	all := map[string]packageState{}
	for line := range strings.Lines(out.Stdout) {
		name, version, _ := strings.Cut(strings.TrimSpace(line), " ")
		if name == rpmKey {
			name += "-" + version
		}
		listedTwice := all[name].present() // in another version or for another architecture
		all[name] = packageState{version: version, status: "installed", pinned: listedTwice}
	}
	return all, err
}

// unremovable simulates removing the named packages, and returns those that other packages need. rpm names only the
// needed capabilities, so a second query finds their providers.
func (r rpm) unremovable(ctx context.Context, names []string) ([]string, error) {
	out, eraseErr := run(ctx, r.env, "rpm", append([]string{"--erase", "--test"}, names...)...)
	needed := neededCapabilities(out.Stderr)
	if len(needed) == 0 {
		return nil, eraseErr
	}

	// Ignore the error: the query fails for words that no package provides, but still prints the other providers.
	out, _ = run(ctx, r.env, "rpm",
		append([]string{"--query", "--queryformat", `%{NAME}\n`, "--whatprovides"}, needed...)...)
	providers := strings.Split(out.Stdout, "\n")
	if refused := filter(names, func(name string) bool { return slices.Contains(providers, name) }); len(refused) > 0 {
		return refused, nil
	}
	return nil, eraseErr
}

// neededCapabilities returns the words before "is needed by" in lines such as "(libx.so.1()(64bit) or y >= 2) is needed
// by (installed) z".
func neededCapabilities(stderr string) []string {
	var words []string
	for line := range strings.Lines(stderr) {
		if need, _, ok := strings.Cut(line, " is needed by "); ok {
			for word := range strings.FieldsSeq(need) {
				word = strings.TrimLeft(word, "(")
				unmatchedClosing := max(0, strings.Count(word, ")")-strings.Count(word, "("))
				words = append(words, word[:len(word)-unmatchedClosing])
			}
		}
	}
	return words
}

// remove lets rpm decide which configuration files to keep. It keeps modified files as NAME.rpmsave.
func (r rpm) remove(ctx context.Context, names, _ []string) error {
	_, err := run(ctx, r.env, "rpm", append([]string{"--erase"}, names...)...)
	return err
}
