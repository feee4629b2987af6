package v1alpha1

import (
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/internal/base/kubeyaml"
)

// combinedLists has the lists to which every file can add entries, with the field by which entries are merged. Hosts
// are never merged: two generated lists that share a name must be an error, and not one host less.
var combinedLists = map[string]string{
	"hosts": "", "files": "", "pools[].files": "", "patches": "",
	"pools": "name", "manifests": "name", "charts": "name", "registries": "host",
}

// merge returns the value of a field that an earlier file sets to base, which may be nil, and a later file to override.
// Maps are merged, and so are the lists in combinedLists; other values are replaced. An explicit null removes the
// field, for which merge returns nil. It changes neither node, because aliases may refer to them.
func (d *document) merge(base, override *yaml.Node, field string) *yaml.Node {
	if base == nil {
		return override
	}

	earlier := kubeyaml.Dereference(base)
	later := kubeyaml.Dereference(override)
	nameKey, isCombinedList := combinedLists[field]
	merged := *later
	switch {
	case later.Tag == "!!null" && later.Value == "":
		// A key without a value, such as a section whose lines are all commented out, changes nothing.
		return base
	case later.Tag == "!!null" && !strings.HasPrefix(field, "charts[].values."):
		// In chart values, the null is kept instead, because Helm needs it to remove a default of the chart.
		return nil
	case earlier.Kind == yaml.MappingNode && later.Kind == yaml.MappingNode:
		merged.Content = d.mergeFields(earlier, later, field)
	case isCombinedList && earlier.Kind == yaml.SequenceNode && later.Kind == yaml.SequenceNode:
		merged.Content = d.mergeEntries(earlier.Content, later.Content, field, nameKey)
	default:
		d.warnAboutReplacedList(earlier, later, field)
		return override
	}
	return &merged
}

// mergeFields merges two mappings field by field, and returns the alternating keys and values of the result. It omits
// the fields that the later mapping removes.
func (d *document) mergeFields(earlier, later *yaml.Node, field string) (content []*yaml.Node) {
	keys, values := d.pairs(earlier, field)
	laterKeys, laterValues := d.pairs(later, field)
	for _, k := range laterKeys {
		if values[k.Value] == nil { // only the later mapping has this field
			keys = append(keys, k)
		}
		values[k.Value] = d.merge(values[k.Value], laterValues[k.Value], join(field, k.Value))
	}

	for _, k := range keys {
		if value := values[k.Value]; value != nil { // merge returns nil for a removed field
			content = append(content, k, value)
		}
	}
	return content
}

// mergeEntries appends the later entries to the earlier ones, and merges those that have the same value for key. If key
// is empty, no entries are merged.
func (d *document) mergeEntries(earlier, later []*yaml.Node, field, key string) []*yaml.Node {
	if key == "" {
		return slices.Concat(earlier, later)
	}
	nameOf := func(entry *yaml.Node) string {
		if _, values := d.pairs(kubeyaml.Dereference(entry), field); values[key] != nil {
			return kubeyaml.Dereference(values[key]).Value
		}
		return ""
	}

	merged := slices.Clone(earlier)
	index := map[string]int{}
	for i, entry := range earlier {
		index[nameOf(entry)] = i
	}

	for _, entry := range later {
		name := nameOf(entry)
		if i, found := index[name]; found && name != "" {
			merged[i] = d.merge(merged[i], entry, field+"[]")
			// Merge only once. If the later file repeats the name, validation must still see the duplicate.
			delete(index, name)
		} else {
			merged = append(merged, entry)
		}
	}
	return merged
}

// warnAboutReplacedList warns if a later file replaces the packages or kernel modules of an earlier one, although the
// user probably meant to add to them, as a pool does. A list that is empty or repeats an earlier entry is taken as a
// deliberate replacement.
func (d *document) warnAboutReplacedList(earlier, later *yaml.Node, field string) {
	name := strings.TrimPrefix(field, parent(field)+".")
	if section(withoutPool(field)) != "hostPreparation" || (name != "packages" && name != "kernelModules") {
		return
	}
	earlierEntries := map[string]bool{}
	for _, entry := range earlier.Content {
		earlierEntries[kubeyaml.Dereference(entry).Value] = true
	}

	repeatsEarlier := func(entry *yaml.Node) bool { return earlierEntries[kubeyaml.Dereference(entry).Value] }
	if len(earlierEntries) > 0 && len(later.Content) > 0 && !slices.ContainsFunc(later.Content, repeatsEarlier) {
		dropped := strings.Join(slices.Sorted(maps.Keys(earlierEntries)), ", ")
		d.warnAt(later, parent(field), "a list that repeats the entries to keep",
			name+" replaces the list of an included file, and drops "+dropped)
	}
}
