// Package settings reads and merges the configuration files of container runtimes, to which other installers write
// too. Kubewright owns only its own settings in such a file. The package defines no resources.
package settings

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// Format names the runtime that reads a file. Its values are stored on hosts.
type Format string

// The formats, which are named like the runtimes in the cluster file.
const (
	Containerd Format = "containerd"
	CRIO       Format = "cri-o"
	Docker     Format = "docker"
)

// HandlerMark precedes the name of each handler that Kubewright writes to a runtime's configuration, on its own line.
const HandlerMark = "# From runtime.handlers: "

// ContainerdVersion is the version of containerd's format that Kubewright writes.
const ContainerdVersion = 4

const criPlugin = "io.containerd.cri.v1.runtime"

// layout describes where a format keeps the settings that need special treatment.
type layout struct {
	// handlers is the table that has a table for each runtime handler.
	handlers key
	// defaultHandler names the handler of Pods without a RuntimeClass.
	defaultHandler key
	// version is the version of the format that Kubewright writes, or nil if the format has none.
	version any
	// signs lists settings whose values only Kubewright chooses. They identify its file after the comments are lost.
	signs []sign
	// conditional lists the settings that releases without a record of their keys wrote only on some hosts.
	conditional []key
	// additive lists the lists to which others may add entries.
	additive []key
}

type sign struct {
	key   key
	value any
}

func (f Format) layout() layout {
	switch f {
	case Containerd:
		cri := key{"plugins", criPlugin}
		return layout{handlers: cri.with("containerd", "runtimes"), additive: []key{{"imports"}},
			defaultHandler: cri.with("containerd", "default_runtime_name"), version: int64(ContainerdVersion),
			signs:       []sign{{key{"disabled_plugins"}, []any{"io.containerd.internal.v1.opt"}}},
			conditional: []key{cri.with("enable_selinux"), cri.with("restrict_oom_score_adj")}}
	case CRIO:
		handlers := key{"crio", "runtime", "runtimes"}
		return layout{handlers: handlers, defaultHandler: key{"crio", "runtime", "default_runtime"},
			signs: []sign{{handlers.with("runc", "monitor_path"), "/opt/kubewright/conmon/conmon"}}}
	}
	return layout{handlers: key{"runtimes"}, defaultHandler: key{"default-runtime"},
		signs:       []sign{{key{"containerd"}, "/run/docker/containerd/containerd.sock"}},
		conditional: []key{{"log-opts", "max-size"}, {"log-opts", "max-file"}, {"default-runtime"}}}
}

// parse returns the settings in a file, or nil if it is invalid. It returns no error, which could quote a secret.
func (f Format) parse(content []byte) tree {
	t := tree{}
	if f != Docker {
		if toml.Unmarshal(content, &t) != nil {
			return nil
		}
		return t
	}

	decoder := json.NewDecoder(bytes.NewReader(content))
	decoder.UseNumber() // keeps large integers exact
	if !json.Valid(content) || decoder.Decode(&t) != nil {
		return nil
	}
	return t
}

func (f Format) encode(t tree) ([]byte, error) {
	if f != Docker {
		return toml.Marshal(t)
	}
	content, err := json.MarshalIndent(t, "", "  ")
	return append(content, '\n'), err
}

// Equal reports whether two files are valid and have the same settings.
func (f Format) Equal(a, b []byte) bool {
	first := f.parse(a)
	return first != nil && reflect.DeepEqual(first, f.parse(b))
}

// IsKubewrights reports whether the values in a file show that Kubewright once wrote it.
func (f Format) IsKubewrights(content []byte) bool {
	t := f.parse(content)
	return slices.ContainsFunc(f.layout().signs, func(s sign) bool { return reflect.DeepEqual(get(t, s.key), s.value) })
}

// Handlers returns the sorted names of the runtime handlers that a file defines.
func (f Format) Handlers(content []byte) []string { return f.handlersIn(f.parseDropIn(content)) }

func (f Format) handlersIn(t tree) []string {
	table, _ := get(t, f.layout().handlers).(tree)
	return slices.Sorted(maps.Keys(table))
}

// parseDropIn is like parse, but also accepts version 2 of containerd's format, which containerd migrates.
func (f Format) parseDropIn(content []byte) tree {
	t := f.parse(content)
	if old := get(t, key{"plugins", "io.containerd.grpc.v1.cri"}); old != nil && t["version"] == int64(2) {
		set(t, key{"plugins", criPlugin}, old)
	}
	return t
}

// unrecordedKeys returns the keys that a release without a record may have written to a file, and that this release
// may not want.
func (f Format) unrecordedKeys(content []byte) []key {
	keys := f.layout().conditional
	for line := range strings.Lines(string(content)) {
		if name, isMarked := strings.CutPrefix(line, HandlerMark); isMarked {
			keys = append(keys, f.layout().handlers.with(strings.TrimSpace(name)))
		}
	}
	return keys
}
