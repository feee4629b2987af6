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
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
)

// asked are the binaries whose settings a bundle records, by component. Of each component there is a file in ask.
var asked = map[string][]string{
	"etcd":       {"etcd"},
	"kubernetes": {"kube-apiserver", "kube-controller-manager", "kube-proxy", "kube-scheduler", "kubelet"},
}

//go:embed ask
var ask embed.FS

// settingsNote is where the settings of a component are. They have a note of their own, so that a component which was
// built before is not built again for them.
type settingsNote struct {
	Digest v1.Hash `json:"digest"`
	Size   int64   `json:"size"`
}

func (n settingsNote) blobs() map[v1.Hash]int64 { return map[v1.Hash]int64{n.Digest: n.Size} }

// settings are the configuration of a component's artifact: the settings that its binaries accept. They are nil
// of components that nobody gives settings, and where binaries cannot run.
func (b *builder) settings(ctx context.Context, c Component, built record) (*v1.Descriptor, error) {
	if asked[c.name] == nil || b.tools.goos != runtime.GOOS || b.tools.goarch != runtime.GOARCH {
		return nil, nil
	}
	source, err := ask.ReadFile("ask/" + c.name + ".go")
	if err != nil {
		return nil, err
	}
	key, err := c.key(b.tools, "go")
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(append(source, key+settingsVersion...))
	name, key := c.name+"-settings", hex.EncodeToString(sum[:])[:16]
	var n settingsNote
	if there, err := recall(b.store, name, key, &n); err != nil {
		return nil, err
	} else if !there {
		b.say(Progress{
			Component: c.name, Number: len(b.built), Total: b.total, Step: "asking its binaries for their flags",
		})
		dir, err := b.store.TempDir()
		if err != nil {
			return nil, err
		}
		s, err := b.ask(ctx, c, built, source, dir)
		if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
			return nil, err
		}
		content, err := json.Marshal(s)
		if err != nil {
			return nil, err
		}
		if n.Digest, n.Size, err = b.store.Put(bytes.NewReader(content)); err != nil {
			return nil, err
		}
		if err := remember(b.store, name, key, n); err != nil {
			return nil, err
		}
	}
	return &v1.Descriptor{MediaType: bundle.SettingsConfig, Digest: n.Digest, Size: n.Size}, nil
}

// settingsVersion changes when this file reads something else out of what binaries say.
const settingsVersion = "1"

// ask asks the modules of a component for feature gates and configurations, and its binaries for their flags.
func (b *builder) ask(
	ctx context.Context, c Component, built record, source []byte, dir string,
) (*bundle.Settings, error) {
	tools := b.tools
	tools.temp = dir
	main, program := filepath.Join(dir, "main.go"), filepath.Join(dir, "ask")
	if err := os.WriteFile(main, source, 0o600); err != nil {
		return nil, err
	}
	// By the flags of the component's own build, so that all that it needs is compiled already.
	flags := slices.Concat(compileFlags, []string{
		"-modfile=" + c.pin.mod, "-tags=" + strings.Join(c.Build.Tags, ","), "-ldflags=" + linkFlags,
	})
	args := slices.Concat([]string{"build"}, flags, []string{"-o", program, main})
	if err := tools.run(ctx, c.pin.dir, c.Build.Cgo, nil, nil, "go", args...); err != nil {
		return nil, err
	}
	said, err := tools.output(ctx, dir, program, "settings")
	if err != nil {
		return nil, err
	}
	s := &bundle.Settings{Flags: map[string]map[string]bundle.Flag{}}
	if err := json.Unmarshal(said, s); err != nil {
		return nil, err
	}
	deprecated, err := tools.hiddenFlags(ctx, c, flags)
	if err != nil {
		return nil, err
	}
	binaries := &bundle.Bundle{Parts: []bundle.Part{c.askedPart(built)}}
	if err := b.store.Unpack(ctx, binaries, bundle.Programs, dir); err != nil {
		return nil, err
	}
	for _, p := range c.Programs {
		for _, name := range append(p.commands(), p.Name) {
			if !slices.Contains(asked[c.name], name) {
				continue
			}
			help, err := answerOf(ctx, filepath.Join(dir, filepath.Dir(p.Path), name), "--help", dir)
			if err != nil {
				return nil, err
			}
			if err := addHelp(s, name, help, deprecated[name]); err != nil {
				return nil, err
			}
		}
	}
	return s, nil
}

// addHelp adds what the help text of a program says, and the flags that it leaves out, with why they are deprecated.
func addHelp(s *bundle.Settings, program, help string, hidden map[string]string) error {
	flags := flagsIn(help)
	if len(flags) == 0 {
		return fmt.Errorf("%s --help names no flags: %s", program, lastLine([]byte(help)))
	}
	for name, why := range hidden {
		if _, shown := flags[name]; !shown {
			flags[name] = bundle.Flag{Deprecated: why}
		}
	}
	s.Flags[program] = flags
	for name, gate := range gatesIn(help) {
		if _, known := s.Gates[name]; !known { // its own, or one that stands for others
			s.Gates[name] = gate
		}
	}
	return nil
}

// askedPart is a part of a bundle with those binaries of a component that are asked.
func (c Component) askedPart(built record) bundle.Part {
	part := bundle.Part{Kind: bundle.Programs, Name: c.name}
	isAsked := func(name string) bool { return slices.Contains(asked[c.name], name) }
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

// answerOf is what a program says to a flag; etcd says some of it on standard error.
func answerOf(ctx context.Context, program, flag, dir string) (string, error) {
	run := exec.CommandContext(ctx, program, flag)
	run.Dir, run.Env = dir, []string{"HOME=" + dir, "PATH=/usr/bin:/bin", "LC_ALL=C"}
	run.WaitDelay = time.Second
	out, err := run.CombinedOutput()
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", filepath.Base(program), flag, err, lastLine(out))
	}
	return string(out), nil
}

// flagLine is the first line of a flag as pflag writes it, or as etcd does: its name, and what flagOf reads.
var flagLine = regexp.MustCompile(`^(?:  -\w, |      |  |  etcd )--([\w.-]+)([ \[].*)?$`)

// flagsIn are the flags that a help text describes.
func flagsIn(help string) map[string]bundle.Flag {
	flags := map[string]bundle.Flag{}
	name, text := "", ""
	end := func() {
		if name != "" {
			flags[name] = flagOf(text)
		}
		name, text = "", ""
	}
	for line := range strings.Lines(help) {
		line = strings.TrimRight(line, " \n")
		if m := flagLine.FindStringSubmatch(line); m != nil {
			end()
			name, text = m[1], m[2]
		} else if line == "" {
			end()
		} else {
			text += "\n" + strings.TrimSpace(line)
		}
	}
	end()
	return flags
}

// flagOf is a flag by what stands behind its name: " string   What it is. (default "x") (DEPRECATED: why)" of pflag;
// " 'x'" of etcd, and what it is in the next line.
func flagOf(text string) bundle.Flag {
	var f bundle.Flag
	if value, rest, more := strings.Cut(text, "\n"); more && !strings.Contains(value, "  ") {
		f.Default, text = strings.Trim(value, " '"), rest
	} else {
		value, text, _ = strings.Cut(text, "  ")
		f.Type, _, _ = strings.Cut(strings.TrimSpace(value), "[")
	}
	text = strings.TrimSpace(text)
	if i := strings.LastIndex(text, "(DEPRECATED: "); i >= 0 {
		text, f.Deprecated = strings.TrimSpace(text[:i]), strings.TrimSuffix(text[i+len("(DEPRECATED: "):], ")")
	} else if why, is := strings.CutPrefix(text, "DEPRECATED: "); is {
		f.Deprecated = why
	} else if i := strings.Index(text, ". Deprecated "); i >= 0 {
		f.Deprecated = text[i+2:]
	}
	f.Deprecated = strings.Join(strings.Fields(f.Deprecated), " ")
	if i := strings.LastIndex(text, "(default "); i >= 0 && strings.HasSuffix(text, ")") {
		f.Default = strings.Trim(text[i+len("(default "):len(text)-1], `"`)
	}
	return f
}

// gateText is a feature gate in a help text. Those that are stable or deprecated are not there.
var gateText = regexp.MustCompile(`([A-Za-z0-9]+)=true\|false \(([A-Z]+) - default=(true|false)\)`)

// gatesIn are the feature gates that a help text names.
func gatesIn(help string) map[string]bundle.Gate {
	gates := map[string]bundle.Gate{}
	for _, m := range gateText.FindAllStringSubmatch(help, -1) {
		if _, again := gates[m[1]]; !again { // under another condition
			gates[m[1]] = bundle.Gate{Stage: m[2], Default: m[3] == "true"}
		}
	}
	return gates
}

// marking is where a program hides a flag from its help text, and why. It still takes it.
var marking = regexp.MustCompile(`\.Mark(?:Deprecated|Hidden)\(\s*"([\w.-]+)"(?:,\s*"((?:[^"\\]|\\.)*)")?`)

// hidden are flags that binaries take and leave out of their help text, by program and name, with why.
type hidden map[string]map[string]string

// hiddenFlags are those that the sources of a component's binaries mark as deprecated or hidden.
func (t toolchain) hiddenFlags(ctx context.Context, c Component, flags []string) (hidden, error) {
	var packages []string
	commands := map[string]string{}
	for _, p := range c.Programs {
		for _, cmd := range p.Commands {
			if slices.Contains(asked[c.name], cmd.Name) {
				packages, commands[cmd.Package] = append(packages, cmd.Package), cmd.Name
			}
		}
	}
	if len(packages) == 0 {
		return nil, nil
	}
	var out strings.Builder
	const format = `-f={{.ImportPath}}|{{.Dir}}|{{join .GoFiles " "}}|{{if eq .Name "main"}}{{join .Deps " "}}{{end}}`
	args := slices.Concat([]string{"list", "-deps", format}, flags, packages)
	if err := t.run(ctx, c.pin.dir, c.Build.Cgo, &out, nil, "go", args...); err != nil {
		return nil, err
	}
	marked := map[string][][]string{} // by package
	found := hidden{}
	for line := range strings.Lines(out.String()) {
		f := strings.Split(strings.TrimSpace(line), "|")
		if len(f) != 4 || !strings.HasPrefix(f[0], "k8s.io/") {
			continue
		}
		for name := range strings.FieldsSeq(f[2]) {
			source, err := os.ReadFile(filepath.Join(f[1], name))
			if err != nil {
				return nil, err
			}
			marked[f[0]] = append(marked[f[0]], marking.FindAllStringSubmatch(string(source), -1)...)
		}
		// What a package needs is listed before it.
		if program := commands[f[0]]; program != "" {
			found[program] = map[string]string{}
			for dep := range strings.FieldsSeq(f[3]) {
				for _, m := range marked[dep] {
					found[program][m[1]] = m[2]
				}
			}
		}
	}
	return found, nil
}
