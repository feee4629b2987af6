package build

import (
	"bytes"
	"context"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
)

// queriedBinaries lists, by component, the binaries whose settings a bundle records. Each of these components has a
// query program in the directory ask.
var queriedBinaries = map[string][]string{
	"etcd":       {"etcd"},
	"kubernetes": {"kube-apiserver", "kube-controller-manager", "kube-proxy", "kube-scheduler", "kubelet"},
}

//go:embed ask
var ask embed.FS

// settingsRecord is the build record that points to a component's settings blob. It is separate from the component's
// record so that adding settings does not force a rebuild.
type settingsRecord struct {
	Digest v1.Hash `json:"digest"`
	Size   int64   `json:"size"`
}

func (n settingsRecord) blobs() map[v1.Hash]int64 { return map[v1.Hash]int64{n.Digest: n.Size} }

// settings returns the descriptor of a blob that lists the flags, feature gates and configuration fields of a
// component's binaries. Unless the blob is cached, it runs the binaries and a query program to create it. It returns
// nil if the component has no user-configurable settings.
func (b *builder) settings(ctx context.Context, c Component, built record,
	reportStep func(string)) (*v1.Descriptor, error) {
	if queriedBinaries[c.name] == nil {
		return nil, nil
	}
	querySource, err := ask.ReadFile("ask/" + c.name + ".go")
	if err != nil {
		return nil, err
	}

	componentKey, err := c.key(b.tools)
	if err != nil {
		return nil, err
	}

	// The settings depend on the component's inputs, on the query program and on how its output is parsed.
	sum := sha256.Sum256(append(querySource, componentKey+settingsVersion...))
	name := c.name + "-settings"
	key := hex.EncodeToString(sum[:])[:16]

	var stored settingsRecord
	cached, err := loadRecord(b.store, name, key, &stored)
	if err != nil {
		return nil, err
	}
	if !cached {
		reportStep("querying the flags of its binaries")
		dir, err := b.store.TempDir()
		if err != nil {
			return nil, err
		}
		settings, err := b.querySettings(ctx, c, built, querySource, dir)
		if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
			return nil, err
		}

		content, err := json.Marshal(settings)
		if err != nil {
			return nil, err
		}
		if stored.Digest, stored.Size, err = b.store.Put(bytes.NewReader(content)); err != nil {
			return nil, err
		}
		if err := saveRecord(b.store, name, key, stored); err != nil {
			return nil, err
		}
	}
	return &v1.Descriptor{MediaType: bundle.SettingsConfig, Digest: stored.Digest, Size: stored.Size}, nil
}

// settingsVersion is part of the cache key for settings. Increment it when this file parses the binaries' output
// differently.
const settingsVersion = "1"

// querySettings gets the feature gates and configuration fields from a component's Go modules, and the flags from its
// binaries. source is the Go source of the query program, which is compiled against those modules. dir is a work
// directory.
func (b *builder) querySettings(
	ctx context.Context, c Component, built record, source []byte, dir string,
) (*bundle.Settings, error) {
	tools := b.tools
	tools.temp = dir
	main := filepath.Join(dir, "main.go")
	program := filepath.Join(dir, "ask")
	if err := os.WriteFile(main, source, 0o600); err != nil {
		return nil, err
	}

	// Use the component's own build flags so that all dependencies are already in the build cache.
	buildFlags := slices.Concat(compileFlags, []string{
		"-modfile=" + c.pin.mod, "-tags=" + strings.Join(c.Build.Tags, ","), "-ldflags=" + linkFlags,
	})
	args := slices.Concat([]string{"build"}, buildFlags, []string{"-o", program, main})
	var discardStdout io.Writer // exec.Cmd connects a nil writer to the null device
	if err := tools.run(ctx, c.pin.dir, c.Build.Cgo, discardStdout, noStderrCallback, "go", args...); err != nil {
		return nil, err
	}

	command := tools.commandLine(program, "settings")
	output, err := tools.output(ctx, dir, command[0], command[1:]...)
	if err != nil {
		return nil, err
	}
	settings := &bundle.Settings{Flags: map[string]map[string]bundle.Flag{}}
	if err := json.Unmarshal(output, settings); err != nil {
		return nil, err
	}

	// Read the flags from the --help output of the binaries, and from their source for those that --help omits.
	hiddenByCommand, err := tools.hiddenFlags(ctx, c, buildFlags)
	if err != nil {
		return nil, err
	}
	binaries := &bundle.Bundle{Parts: []bundle.Part{c.queriedPart(built)}}
	if err := b.store.Unpack(ctx, binaries, bundle.Programs, dir); err != nil {
		return nil, err
	}

	for _, p := range c.Programs {
		for _, name := range append(p.commands(), p.Name) {
			if !slices.Contains(queriedBinaries[c.name], name) {
				continue
			}
			help, err := tools.runWithFlag(ctx, filepath.Join(dir, filepath.Dir(p.Path), name), "--help", dir)
			if err != nil {
				return nil, err
			}
			if err := addHelp(settings, name, help, hiddenByCommand[name]); err != nil {
				return nil, err
			}
		}
	}
	return settings, nil
}

// addHelp adds the flags and feature gates in a program's help text to s. hidden maps the flags that the help text
// omits to their deprecation messages.
func addHelp(s *bundle.Settings, program, help string, hidden map[string]string) error {
	flags := parseFlags(help)
	if len(flags) == 0 {
		return fmt.Errorf("%s --help lists no flags: %s", program, lastLine([]byte(help)))
	}

	for name, deprecation := range hidden {
		if _, shown := flags[name]; !shown {
			flags[name] = bundle.Flag{Deprecated: deprecation}
		}
	}

	s.Flags[program] = flags
	for name, gate := range parseGates(help) {
		// Keep the gates that s already has. A new one is specific to this program, or is a group such as AllAlpha.
		if _, known := s.Gates[name]; !known {
			s.Gates[name] = gate
		}
	}
	return nil
}

// queriedPart returns a bundle part that contains only the component's binaries listed in queriedBinaries.
func (c Component) queriedPart(built record) bundle.Part {
	part := bundle.Part{Kind: bundle.Programs, Name: c.name}
	isAsked := func(name string) bool { return slices.Contains(queriedBinaries[c.name], name) }
	for _, p := range c.Programs {
		if !slices.ContainsFunc(append(p.commands(), p.Name), isAsked) {
			continue
		}
		l := built.Programs[p.Name]
		part.Blobs = append(part.Blobs, bundle.Blob{
			Title: p.Name, Digest: l.Digest, Size: l.Size, MediaType: bundle.ProgramLayer, Commands: p.commands(),
		})
	}
	return part
}

// runWithFlag runs a program with one flag and returns its combined output, because etcd writes part of it to standard
// error.
func (t toolchain) runWithFlag(ctx context.Context, program, flag, dir string) (string, error) {
	out, err := t.query(ctx, dir, program, flag)
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", filepath.Base(program), flag, err, lastLine(out))
	}
	return string(out), nil
}

// flagLine matches the first line of a flag in pflag or etcd help output. It captures the name and the remainder, which
// parseFlag reads.
var flagLine = regexp.MustCompile(`^(?:  -\w, |      |  |  etcd )--([\w.-]+)([ \[].*)?$`)

// parseFlags returns the flags described in a help text. A flag's description continues until the next flag or an empty
// line.
func parseFlags(help string) map[string]bundle.Flag {
	flags := map[string]bundle.Flag{}
	name := ""
	text := ""
	finishFlag := func() {
		if name != "" {
			flags[name] = parseFlag(text)
		}
		name = ""
		text = ""
	}

	for line := range strings.Lines(help) {
		line = strings.TrimRight(line, " \n")
		if m := flagLine.FindStringSubmatch(line); m != nil {
			finishFlag()
			name = m[1]
			text = m[2]
		} else if line == "" {
			finishFlag()
		} else {
			text += "\n" + strings.TrimSpace(line)
		}
	}
	finishFlag()
	return flags
}

// parseFlag parses the help text that follows a flag name. pflag prints ` string   Description. (default "x")
// (DEPRECATED: why)`. etcd prints ` 'x'`, with the description on the next line.
func parseFlag(text string) bundle.Flag {
	var f bundle.Flag
	if value, rest, multiline := strings.Cut(text, "\n"); multiline && !strings.Contains(value, "  ") {
		// etcd's format: the first line has only the default.
		f.Default = strings.Trim(value, " '")
		text = rest
	} else {
		// pflag's format: two spaces end the type, which may have a suffix such as [="x"].
		value, text, _ = strings.Cut(text, "  ")
		f.Type, _, _ = strings.Cut(strings.TrimSpace(value), "[")
	}

	text = strings.TrimSpace(text)

	// A deprecation notice is either pflag's suffix, or the start or the last sentences of the description.
	if usage, notice, found := strings.CutLast(text, "(DEPRECATED: "); found {
		f.Deprecated = strings.TrimSuffix(notice, ")")
		text = strings.TrimSpace(usage)
	} else if message, hasPrefix := strings.CutPrefix(text, "DEPRECATED: "); hasPrefix {
		f.Deprecated = message
	} else if i := strings.Index(text, ". Deprecated "); i >= 0 {
		f.Deprecated = text[i+len(". "):]
	}
	f.Deprecated = strings.Join(strings.Fields(f.Deprecated), " ") // join wrapped lines

	if i := strings.LastIndex(text, "(default "); i >= 0 && strings.HasSuffix(text, ")") {
		f.Default = strings.Trim(text[i+len("(default "):len(text)-1], `"`)
	}
	return f
}

// gateText matches a feature gate in a help text. Stable and deprecated gates are not listed there.
var gateText = regexp.MustCompile(`([A-Za-z0-9]+)=true\|false \(([A-Z]+) - default=(true|false)\)`)

// parseGates returns the feature gates listed in a help text.
func parseGates(help string) map[string]bundle.Gate {
	gates := map[string]bundle.Gate{}
	for _, m := range gateText.FindAllStringSubmatch(help, -1) {
		if _, again := gates[m[1]]; !again { // a gate may be listed again for another condition
			gates[m[1]] = bundle.Gate{Stage: m[2], Default: m[3] == "true"}
		}
	}
	return gates
}

// markHiddenCall matches a MarkDeprecated or MarkHidden call and captures the flag name and message. Such flags are
// still accepted but are omitted from the help text.
var markHiddenCall = regexp.MustCompile(`\.Mark(?:Deprecated|Hidden)\(\s*"([\w.-]+)"(?:,\s*"((?:[^"\\]|\\.)*)")?`)

// hidden maps a program name and the name of a flag that its help text omits to the deprecation message.
type hidden map[string]map[string]string

// hiddenFlags scans the source of a component's binaries for flags that are marked as deprecated or hidden. It returns
// their deprecation messages by command and flag name. buildFlags are passed to "go list".
func (t toolchain) hiddenFlags(ctx context.Context, c Component, buildFlags []string) (hidden, error) {
	var packages []string
	commands := map[string]string{} // by main package
	for _, p := range c.Programs {
		for _, cmd := range p.Commands {
			if slices.Contains(queriedBinaries[c.name], cmd.Name) {
				packages = append(packages, cmd.Package)
				commands[cmd.Package] = cmd.Name
			}
		}
	}
	if len(packages) == 0 {
		return nil, nil
	}

	var listing strings.Builder
	args := slices.Concat([]string{"list", "-deps", "-f=" + listingFormat}, buildFlags, packages)
	if err := t.run(ctx, c.pin.dir, c.Build.Cgo, &listing, noStderrCallback, "go", args...); err != nil {
		return nil, err
	}
	return scanListedPackages(listing.String(), commands)
}

// listingFormat makes "go list" print a package's import path, directory, files and, for a command, dependencies.
const listingFormat = `{{.ImportPath}}|{{.Dir}}|{{join .GoFiles " "}}|{{if eq .Name "main"}}{{join .Deps " "}}{{end}}`

// scanListedPackages returns, for each command, the flags that its dependencies below k8s.io hide from --help, with
// their deprecation messages. commands maps main packages to command names. listing is the output of "go list -deps"
// in listingFormat: one line for each package, of the form IMPORTPATH|DIRECTORY|FILES|DEPENDENCIES.
func scanListedPackages(listing string, commands map[string]string) (hidden, error) {
	byPackage := map[string]map[string]string{}
	byCommand := hidden{}
	for line := range strings.Lines(listing) {
		fields := strings.Split(strings.TrimSpace(line), "|")
		if len(fields) != 4 || !strings.HasPrefix(fields[0], "k8s.io/") {
			continue
		}

		importPath := fields[0]
		dir := fields[1]
		files := strings.Fields(fields[2])
		dependencies := fields[3]
		flags, err := flagsHiddenIn(dir, files)
		if err != nil {
			return nil, err
		}
		byPackage[importPath] = flags

		// go list prints dependencies before the packages that import them.
		if command := commands[importPath]; command != "" {
			byCommand[command] = map[string]string{}
			for dependency := range strings.FieldsSeq(dependencies) {
				maps.Copy(byCommand[command], byPackage[dependency])
			}
		}
	}
	return byCommand, nil
}

// flagsHiddenIn returns the flags that source files in dir mark as deprecated or hidden, with their messages.
func flagsHiddenIn(dir string, files []string) (map[string]string, error) {
	flags := map[string]string{}
	for _, name := range files {
		source, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		for _, call := range markHiddenCall.FindAllStringSubmatch(string(source), -1) {
			flags[call[1]] = call[2]
		}
	}
	return flags, nil
}
