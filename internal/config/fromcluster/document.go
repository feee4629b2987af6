package fromcluster

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// edit sets one field of a cluster file.
type edit struct {
	// path holds the names of fields, and the results of entryWith and entryOf for the entries of lists.
	path  []string
	value any
}

// id is equal for equal edits.
func (e edit) id() string { return encode([]any{e.path, e.value}) }

// perPool reports whether pools can differ in the field.
func (e edit) perPool() bool {
	return oneOf(e.path[0], "kubelet runtime hostPreparation files") && dotted(e.path) != "kubelet.clusterDNS"
}

// attachment is the value of a field that names a file next to the cluster file.
type attachment struct{ Name, Content string }

// setField returns an edit for a field that is written with dots, followed by further path elements.
func setField(field string, value any, more ...string) edit {
	return edit{append(strings.Split(field, "."), more...), value}
}

// entryMark starts a path element that selects the entry of a list. The entry's identity follows as JSON.
const entryMark = "\x01"

// entryOf returns the path element for a value in a list, and entryWith for the object that has a field.
func entryOf(value any) string                 { return entryMark + encode(value) }
func entryWith(field string, value any) string { return entryOf(map[string]any{field: value}) }

// identityOf returns the argument of entryOf, or nil for the name of a field.
func identityOf(element string) (identity any) {
	if text, isEntry := strings.CutPrefix(element, entryMark); isEntry {
		_ = json.Unmarshal([]byte(text), &identity) // anything else is an unusual field name
	}
	return identity
}

// dotted formats a path, such as containers[etcd].env. A field follows a dot. A list entry is written in brackets, with
// the value that identifies it if that value is a string.
func dotted(path []string) string {
	var b strings.Builder
	for _, element := range path {
		identity := identityOf(element)
		// An identity such as {"name": "etcd"} has a single field. Show only its value.
		for _, value := range objectAt(identity) {
			identity = value
		}
		if identity == nil { // the element names a field
			b.WriteString("." + element)
		} else if _, isText := identity.(string); isText {
			fmt.Fprintf(&b, "[%s]", identity)
		} else {
			b.WriteString("[]")
		}
	}
	return strings.TrimPrefix(b.String(), ".")
}

// put returns a copy of a document with a value at a path. It creates the objects and list entries on the way.
func put(document any, path []string, value any) any {
	if len(path) == 0 {
		return value
	}
	identity := identityOf(path[0])
	if identity == nil { // path[0] names a field of an object
		fields := map[string]any{}
		maps.Copy(fields, objectAt(document))
		fields[path[0]] = put(fields[path[0]], path[1:], value)
		return fields
	}

	// path[0] selects the list entry that matches identity, a plain value or an object such as {"name": "etcd"}.
	list, _ := document.([]any)
	list = slices.Clone(list)
	i := slices.IndexFunc(list, func(entry any) bool {
		// If identity is an object, reduce the entry to that object's single field before the comparison.
		for field := range objectAt(identity) {
			entry = map[string]any{field: objectAt(entry)[field]}
		}
		return reflect.DeepEqual(entry, identity)
	})
	if i < 0 {
		i = len(list)
		list = append(list, identity)
	}
	list[i] = put(list[i], path[1:], value)
	return list
}

// draft is a cluster file under construction. Its methods do not modify it.
type draft struct {
	fields any
	// attachments holds the contents of the attached files, by their paths. These are in dir.
	attachments map[string]string
	dir         string
}

func newDraft(name, dir string) draft {
	return draft{dir: dir, attachments: map[string]string{},
		fields: map[string]any{"apiVersion": v1alpha1.APIVersion, "kind": v1alpha1.Kind, "name": name}}
}

// noPool is the pool of edits that apply to the top level of the cluster file.
const noPool = ""

// with returns the draft after edits, which apply to the named pool, or to the top level for noPool.
func (d draft) with(pool string, edits ...edit) draft {
	d.attachments = maps.Clone(d.attachments)
	for _, e := range edits {
		// An attachment becomes the file DIR/NAME or DIR/POOL-NAME, and the field gets the path of that file.
		if a, attached := e.value.(attachment); attached {
			source := d.dir + "/" + strings.TrimPrefix(pool+"-"+a.Name, "-")
			e.value = source
			d.attachments[source] = a.Content
		}
		if pool != noPool {
			e.path = append([]string{"pools", entryWith("name", pool)}, e.path...)
		}
		d.fields = put(d.fields, e.path, e.value)
	}
	return d
}

// parse validates the draft, and returns its text with the sections in the order of the reference.
func (d draft) parse(file string) (text string, _ *v1alpha1.Cluster, _ error) {
	var b strings.Builder
	b.WriteString("# Imported from a running kubeadm cluster. Review this file, and then run \"kubewright adopt\".\n")
	for _, field := range reflect.VisibleFields(reflect.TypeFor[v1alpha1.Cluster]()) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if value, set := objectAt(d.fields)[name]; set {
			section, err := yaml.Marshal(map[string]any{name: value})
			if err != nil {
				return "", nil, fmt.Errorf("cannot encode %s: %w", name, err)
			}
			b.Write(section)
		}
	}
	spec, err := v1alpha1.ParseObserved(file, []byte(b.String()))
	return b.String(), spec, err
}

func (d draft) valid() bool {
	_, _, err := d.parse("")
	return err == nil
}
