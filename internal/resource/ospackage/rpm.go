package ospackage

import (
	"context"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// rpm is the database of hosts with dnf or zypper.
type rpm struct{ env *resource.Env }

// rpmKey is the name under which rpm lists each key that it trusts.
const rpmKey = "gpg-pubkey"

func isKey(name string) bool { return strings.HasPrefix(name, rpmKey) }

// list has keys by name and version, as they are removed.
func (r rpm) list(ctx context.Context) (map[string]packageState, error) {
	out, err := run(ctx, r.env, "rpm", "--query", "--all", "--nodigest", "--nosignature", "--queryformat",
		`%{NAME} %{VERSION}-%{RELEASE}\n`)
	all := map[string]packageState{}
	for line := range strings.Lines(out.Stdout) {
		name, version, _ := strings.Cut(strings.TrimSpace(line), " ")
		if name == rpmKey {
			name += "-" + version
		}
		all[name] = packageState{version: version, status: "installed", pinned: all[name].present()}
	}
	return all, err
}

func (r rpm) refuses(ctx context.Context, names []string) ([]string, error) {
	out, failed := run(ctx, r.env, "rpm", append([]string{"--erase", "--test"}, names...)...)
	needed := neededCapabilities(out.Stderr)
	if len(needed) == 0 {
		return nil, failed
	}
	// This fails for words that nothing provides, and still answers for the others.
	out, _ = run(ctx, r.env, "rpm",
		append([]string{"--query", "--queryformat", `%{NAME}\n`, "--whatprovides"}, needed...)...)
	providers := strings.Split(out.Stdout, "\n")
	if refused := only(names, func(name string) bool { return slices.Contains(providers, name) }); len(refused) > 0 {
		return refused, nil
	}
	return nil, failed
}

// neededCapabilities are the words in lines such as "(libx.so.1()(64bit) or y >= 2) is needed by (installed) z".
func neededCapabilities(stderr string) []string {
	var words []string
	for line := range strings.Lines(stderr) {
		if need, _, ok := strings.Cut(line, " is needed by "); ok {
			for word := range strings.FieldsSeq(need) {
				word = strings.TrimLeft(word, "(")
				words = append(words, word[:len(word)-max(0, strings.Count(word, ")")-strings.Count(word, "("))])
			}
		}
	}
	return words
}

// remove leaves it to rpm which configuration stays: changed files do, as NAME.rpmsave.
func (r rpm) remove(ctx context.Context, names, _ []string) error {
	_, err := run(ctx, r.env, "rpm", append([]string{"--erase"}, names...)...)
	return err
}
