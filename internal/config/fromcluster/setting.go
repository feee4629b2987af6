package fromcluster

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/extraargs"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// The areas of settings, as messages name them. Each API object is an area too.
const (
	etcd              = "etcd"
	apiServer         = "kube-apiserver"
	controllerManager = "kube-controller-manager"
	scheduler         = "kube-scheduler"
	kubeletUnit       = "kubelet.service"
	containerdUnit    = "containerd.service"
	kubeletConfig     = "kubelet configuration"
	proxyConfig       = "kube-proxy configuration"
	containerdConfig  = "containerd configuration"
	registry          = "registry"
	authentication    = "API authentication"
	auditPolicy       = "audit"
	apiCertificate    = "API server certificate"
	etcdCertificate   = "etcd server certificate"
	preparation       = "host preparation"
)

// setting is one value in a configuration.
type setting struct {
	area string
	// path is never empty. A flag's path is its name with the leading dashes.
	path  []string
	value any
}

// settings holds settings by their area and path.
type settings map[string]setting

func keyOf(area string, path ...string) string { return area + "\x00" + strings.Join(path, "\x00") }

func (s setting) key() string { return keyOf(s.area, s.path...) }

// field returns the path with dots, and leaf its last element.
func (s setting) field() string { return dotted(s.path) }
func (s setting) leaf() string  { return s.path[len(s.path)-1] }

// flag returns the name of the flag without dashes, or "" if the setting is not a flag.
func (s setting) flag() string {
	if name, is := strings.CutPrefix(s.path[0], "--"); is && len(s.path) == 1 {
		return name
	}
	return ""
}

func (all settings) set(area string, value any, path ...string) {
	all[keyOf(area, path...)] = setting{area, path, value}
}

func (all settings) has(area string, path ...string) bool {
	return all[keyOf(area, path...)].path != nil
}

func (all settings) setDefault(area string, value any, path ...string) {
	if !all.has(area, path...) {
		all.set(area, value, path...)
	}
}

// text returns the value of a setting, or "" if it is missing or not a string.
func (all settings) text(area string, path ...string) string {
	text, _ := all[keyOf(area, path...)].value.(string)
	return text
}

// take is like text, but also removes the setting.
func (all settings) take(area string, path ...string) string {
	defer delete(all, keyOf(area, path...))
	return all.text(area, path...)
}

func (all settings) remove(area string, matches func(setting) bool) {
	maps.DeleteFunc(all, func(_ string, s setting) bool { return s.area == area && matches(s) })
}

func (all settings) sorted() (list []setting) {
	for _, key := range slices.Sorted(maps.Keys(all)) {
		list = append(list, all[key])
	}
	return list
}

// mergeKeys names the field that identifies the entries of a list in a Pod. Other lists are single values.
var mergeKeys = map[string]string{"containers": "name", "initContainers": "name", "volumes": "name", "env": "name",
	"volumeMounts": "mountPath"}

// flatten adds each leaf of a decoded document as a setting below path. It skips nulls and empty objects, except for
// emptyDir, which selects a type of volume even if it is empty. A list is a single value, unless mergeKeys names the
// field that identifies its entries: then each entry is flattened separately.
func (all settings) flatten(area string, fields map[string]any, path ...string) {
	for name, value := range fields {
		fieldPath := append(slices.Clone(path), name)
		entries, _ := value.([]any)
		switch nested, isObject := value.(map[string]any); {
		case isObject && name != "emptyDir":
			all.flatten(area, nested, fieldPath...)
		case mergeKeys[name] != "" && len(entries) > 0 && objectAt(entries[0]) != nil:
			for _, e := range entries {
				rest := maps.Clone(objectAt(e))
				key := mergeKeys[name]
				delete(rest, key)
				all.flatten(area, rest, append(fieldPath, entryWith(key, objectAt(e)[key]))...)
			}
		case value != nil:
			all.set(area, value, fieldPath...)
		}
	}
}

// objectAt returns the object at a path in a decoded document, or nil.
func objectAt(value any, path ...string) map[string]any {
	fields, _ := value.(map[string]any)
	if len(path) == 0 {
		return fields
	}
	return objectAt(fields[path[0]], path[1:]...)
}

// addFlags adds the arguments of a command. If a flag has several values, the last one is the flag's setting. The
// others become separate settings, because some programs use all of them.
func (all settings) addFlags(area string, args []string) {
	for i := 0; i < len(args); i++ {
		name, value, hasValue := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		switch {
		case !strings.HasPrefix(args[i], "-"): // a positional argument
			all.set(area, args[i], "argument", fmt.Sprint(i+1))
			continue
		case !hasValue && i+1 < len(args) && !strings.HasPrefix(args[i+1], "-"): // "--name value"
			i++
			value = args[i]
		case !hasValue:
			value = "true"
		}

		name = strings.ReplaceAll(name, "_", "-")
		earlier := all.text(area, "--"+name)
		if extraargs.Lookup(name).List { // the values of a list flag add up
			value = strings.Join(extraargs.Entries(earlier+","+value), ",")
		} else if earlier != "" && earlier != value {
			all.set(area, earlier, "repeated", "--"+name)
		}
		all.set(area, value, "--"+name)
	}
}

// lostIn returns the settings that another configuration lacks or changes, in a stable order.
func (all settings) lostIn(after settings) []setting {
	return slices.DeleteFunc(all.sorted(), after.keeps)
}

func (all settings) keeps(s setting) bool {
	if m, isMount := s.value.(mount); isMount {
		return all.mounts(s.area, s.leaf(), m)
	}
	other, exists := all[s.key()]
	if exists && extraargs.Lookup(s.flag()).List { // Kubewright appends its own entries
		return strings.HasPrefix(fmt.Sprint(other.value, ","), fmt.Sprint(s.value, ",")) || s.value == ""
	}
	return exists && encode(other.value) == encode(s.value)
}

// encode returns a value as JSON, in which numbers of different Go types are equal.
func encode(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		return fmt.Sprint(value) // TOML has numbers that JSON lacks
	}
	return string(text)
}

func isZero(value any) bool { return oneOf(encode(value), `"" 0 false [] "0" "0s"`) }

// oneOf reports whether a word is in a space-separated list.
func oneOf(word, list string) bool { return slices.Contains(strings.Fields(list), word) }

// mayBeSecret reports whether the value must stay out of messages and cluster files.
func (s setting) mayBeSecret() bool {
	switch s.value.(type) {
	case bool, int, int64, float64, mount:
		return false
	}
	below := func(names string) bool {
		return slices.ContainsFunc(s.path, func(name string) bool { return oneOf(name, names) })
	}
	if flag := extraargs.Lookup(s.flag()); flag.List || flag.Files != nil || below("tolerations affinity") {
		return false // these have words such as "token" and "value", but no secrets
	}
	line := s.leaf() + ": " + encode(s.value)
	return resource.Mask(line) != line || below("Environment header headers auth argument")
}

// maxShown is the length of the longest value that messages show.
const maxShown = 120

// String describes the setting, with its value if that is short and not secret.
func (s setting) String() string {
	text, isText := s.value.(string)
	if !isText {
		text = encode(s.value)
	}
	if s.mayBeSecret() || len(text) > maxShown || strings.Contains(text, "\n") {
		text = ""
	}
	return kube.OneLineOf(s.area+": "+strings.TrimSuffix(s.field()+"="+text, "="), 3*maxShown)
}
