package settings

import (
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/resource"
)

// The directories in which users and installers add to the configuration of a container runtime.
const (
	ContainerdDropIns = "/etc/containerd/conf.d"
	CRIODropIns       = "/etc/crio/crio.conf.d"
)

const (
	maxDropIns   = 100 // the number of drop-ins that are read
	maxKeysShown = 3   // the number of settings that a message names for one drop-in
)

type dropIn struct {
	path     string
	settings tree
}

// dropIns returns the files that a runtime reads after its main file, in that order. Unreadable and invalid files have
// no settings: the runtime itself reports them when it starts.
func (f Format) dropIns(env *resource.Env, file string, main tree) (found []dropIn) {
	queue := f.imports(env, file, main)
	if f == CRIO {
		queue = glob(env, CRIODropIns+"/*")
	}
	for i := 0; i < min(len(queue), maxDropIns); i++ {
		if queue[i] == file {
			continue
		}
		content, _ := resource.ReadFile(env, queue[i])
		d := dropIn{path: queue[i], settings: f.parseDropIn(content)}
		found = append(found, d)
		queue = lists.AppendNew(queue, f.imports(env, d.path, d.settings)...)
	}
	return found
}

// imports returns the files that a configuration file of containerd imports.
func (f Format) imports(env *resource.Env, file string, t tree) (files []string) {
	if f != Containerd {
		return nil
	}
	patterns, _ := t["imports"].([]any)
	for _, entry := range patterns {
		pattern := fmt.Sprint(entry)
		if !path.IsAbs(pattern) {
			pattern = path.Join(path.Dir(file), pattern)
		}
		files = lists.AppendNew(files, glob(env, path.Clean(pattern))...)
	}
	return files
}

// glob returns the paths that match an absolute pattern.
func glob(env *resource.Env, pattern string) (matches []string) {
	if !strings.Contains(pattern, "*") {
		return []string{pattern}
	}
	for _, dir := range glob(env, path.Dir(pattern)) {
		names, _ := env.Files.List(dir) // most hosts have no drop-ins
		for _, name := range names {
			if isMatch, _ := path.Match(path.Base(pattern), name); isMatch {
				matches = append(matches, path.Join(dir, name))
			}
		}
	}
	return matches
}

// overrides returns a warning about the drop-ins of other programs that give a wanted setting another value, or still
// have a dropped one. It names no values, which may be secret.
func (s Shared) overrides(dropIns []dropIn, wanted tree, dropped []key) (warning, remedy string) {
	overridden := map[string][]string{}
	for _, k := range slices.Concat(s.exclusiveKeys(wanted), dropped) {
		if s.Format == Containerd && k.isIn([]key{{"version"}, {"disabled_plugins"}}) {
			continue // each file has its own version, and containerd joins these lists
		}
		setters := lists.Filter(dropIns, func(d dropIn) bool { return get(d.settings, k) != nil })
		if len(setters) == 0 {
			continue
		}
		last := setters[len(setters)-1]
		if !slices.Contains(s.DropIns, last.path) && !reflect.DeepEqual(get(last.settings, k), get(wanted, k)) {
			overridden[last.path] = append(overridden[last.path], k.String())
		}
	}

	var messages []string
	for _, d := range dropIns {
		if keys := overridden[d.path]; len(keys) > 0 {
			messages = append(messages, fmt.Sprintf("%s%s overrides %s", d.path, s.Format.likelyAuthor(d),
				words.Join(keys, maxKeysShown)))
		}
	}
	if len(messages) == 0 {
		return "", ""
	}
	return "settings of " + string(s.Format) + " have no effect: " + strings.Join(messages, "; "),
		"Remove these settings from the drop-in, or delete it and run its installer again. To keep an override, " +
			"list the drop-in under files in the cluster file"
}

// likelyAuthor returns a remark on the program that wrote a drop-in, judged by its name and its handlers, or "".
func (f Format) likelyAuthor(d dropIn) string {
	for _, clue := range append([]string{d.path}, f.handlersIn(d.settings)...) {
		switch {
		case strings.Contains(clue, "nvidia"):
			return " (probably from NVIDIA's container toolkit or GPU operator)"
		case strings.Contains(clue, "kata"):
			return " (probably from kata-deploy)"
		}
	}
	return ""
}
