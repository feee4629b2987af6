package kubeapi

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	secretKind = "Secret"
	// maxFields is the number of changed fields that are listed individually. If more change, the object is shown as a
	// text diff.
	maxFields = 20
	// maxValue is the size limit in bytes for a value that is shown inline.
	maxValue = 120
	// hiddenChanged is the placeholder for a hidden value that differs from the old hidden value.
	hiddenChanged = "(changed, not shown)"
	// wholeObject is the field name under which the whole object is shown as text.
	wholeObject = "content"
	// rootPath is the field path of the object itself.
	rootPath = ""
	// lastApplied is the annotation in which kubectl keeps a copy of the whole object.
	lastApplied = "kubectl.kubernetes.io/last-applied-configuration"
)

// serverMetadata lists the fields of metadata that the server sets.
var serverMetadata = []string{"managedFields", "resourceVersion", "generation", "uid", "creationTimestamp", "selfLink"}

// objectChanges returns the fields that differ between two versions of an object, sorted by path. If more than
// maxFields differ, one text diff of the whole object replaces them. Secret fields stay listed, because the masked text
// would not show their changes.
func objectChanges(live, trial *unstructured.Unstructured) []fieldDiff {
	oldFields := userFields(live)
	newFields := userFields(trial)
	d := fieldDiffs{masker: secretMasker{kind: live.GetKind()}}
	d.compareExisting(rootPath, oldFields, newFields)
	changed := d.found
	secretChanges := slices.DeleteFunc(slices.Clone(changed), func(f fieldDiff) bool { return !f.secret })
	if len(changed)-len(secretChanges) > maxFields {
		changed = append(secretChanges, fieldDiff{Path: wholeObject, Old: yamlOf(d.masker.masked(rootPath, oldFields)),
			New: yamlOf(d.masker.masked(rootPath, newFields)), InOld: true, InNew: true})
	}
	slices.SortStableFunc(changed, func(a, b fieldDiff) int { return strings.Compare(a.Path, b.Path) })
	markReverts(changed, live, trial)
	return changed
}

// userFields returns an object without the fields that the server updates on each change, and without kubectl's copy of
// the last applied configuration.
func userFields(u *unstructured.Unstructured) map[string]any {
	o := u.DeepCopy().Object
	delete(o, "status")
	for _, name := range serverMetadata {
		unstructured.RemoveNestedField(o, "metadata", name)
	}
	for _, name := range []string{lastApplied, "deprecated.daemonset.template.generation"} {
		unstructured.RemoveNestedField(o, "metadata", "annotations", name)
	}
	return o
}

// fieldDiff is a field that differs.
type fieldDiff struct {
	Path string `json:"path"`
	// Old and New are the formatted values, with secrets hidden.
	Old string `json:"old,omitempty"`
	New string `json:"new,omitempty"`
	// InOld and InNew tell whether the field exists in each version.
	InOld bool `json:"inOld,omitempty"`
	InNew bool `json:"inNew,omitempty"`
	// Reverts lists the other field managers that had set the old value.
	Reverts []string `json:"reverts,omitempty"`

	secret bool
}

// fieldDiffs collects the differing fields of an object.
type fieldDiffs struct {
	masker secretMasker
	found  []fieldDiff
}

// compareExisting is compare for a field that exists in both versions.
func (d *fieldDiffs) compareExisting(path string, oldValue, newValue any) {
	d.compare(path, oldValue, newValue, true, true)
}

// compare records the differences at and below a path. inOld and inNew tell whether the field exists in each version.
func (d *fieldDiffs) compare(path string, oldValue, newValue any, inOld, inNew bool) {
	if inOld == inNew && reflect.DeepEqual(oldValue, newValue) {
		return
	}

	// A missing map counts as an empty one, so that added and removed fields are listed individually.
	oldMap, oldIsMap := oldValue.(map[string]any)
	newMap, newIsMap := newValue.(map[string]any)
	bothAreMaps := (oldIsMap || !inOld) && (newIsMap || !inNew)
	if bothAreMaps && len(oldMap)+len(newMap) > 0 {
		for _, key := range keysOfBoth(oldMap, newMap) {
			oldChild, childInOld := oldMap[key]
			newChild, childInNew := newMap[key]
			d.compare(childPath(path, key), oldChild, newChild, childInOld, childInNew)
		}
		return
	}

	oldList, oldIsList := oldValue.([]any)
	newList, newIsList := newValue.([]any)
	if oldIsList && newIsList && d.compareLists(path, oldList, newList) {
		return
	}
	d.add(path, oldValue, newValue, inOld, inNew)
}

// add records a value that differs as a whole, with secrets masked. inOld and inNew tell whether the field exists in
// each version.
func (d *fieldDiffs) add(path string, oldValue, newValue any, inOld, inNew bool) {
	maskedOld := d.masker.masked(path, oldValue)
	maskedNew := d.masker.masked(path, newValue)
	f := fieldDiff{Path: path, InOld: inOld, InNew: inNew}
	if inOld {
		f.Old = formatValue(maskedOld)
	}
	if inNew {
		f.New = formatValue(maskedNew)
	}

	// The field is secret if masking altered either value. Two masked values can look the same although they differ.
	f.secret = !reflect.DeepEqual(maskedOld, oldValue) || !reflect.DeepEqual(maskedNew, newValue)
	if f.secret && f.Old == f.New {
		f.New = hiddenChanged
	}
	d.found = append(d.found, f)
}

// compareLists records the differences between two lists item by item. It pairs the items by name or, for equally long
// lists of maps, by index. It returns false, and records nothing, if the items cannot be paired or only their order
// differs. The caller must then record the lists as a whole.
func (d *fieldDiffs) compareLists(path string, oldList, newList []any) bool {
	oldByName := namedItems(oldList)
	newByName := namedItems(newList)
	if oldByName != nil && newByName != nil {
		diffsBefore := len(d.found)
		for _, name := range keysOfBoth(oldByName, newByName) {
			oldItem, inOld := oldByName[name]
			newItem, inNew := newByName[name]
			if inOld && inNew {
				d.compareExisting(path+"["+name+"]", oldItem, newItem)
			} else {
				d.add(path+"["+name+"]", oldItem, newItem, inOld, inNew)
			}
		}
		return len(d.found) > diffsBefore // otherwise only the order differs
	}
	if len(oldList) != len(newList) || !onlyMaps(oldList) || !onlyMaps(newList) {
		return false
	}

	for i := range oldList {
		d.compareExisting(path+"["+strconv.Itoa(i)+"]", oldList[i], newList[i])
	}
	return true
}

// namedItems indexes the items of a list by name. It returns nil unless every item has a unique name.
func namedItems(list []any) map[string]any {
	items := map[string]any{}
	for _, item := range list {
		m, _ := item.(map[string]any)
		name, _ := m["name"].(string)
		if _, twice := items[name]; name == "" || twice {
			return nil
		}
		items[name] = item
	}
	return items
}

func onlyMaps(list []any) bool {
	return !slices.ContainsFunc(list, func(item any) bool { _, ok := item.(map[string]any); return !ok })
}

// keysOfBoth returns the sorted keys that are in a or b.
func keysOfBoth(a, b map[string]any) []string { return sets.List(sets.KeySet(a).Union(sets.KeySet(b))) }

// childPath appends a key to a field path. Keys that contain dots are written in brackets.
func childPath(path, key string) string {
	switch {
	case path == "":
		return key
	case strings.ContainsAny(key, "./") && path != "data":
		return path + "[" + key + "]"
	}
	return path + "." + key
}

// formatValue formats a value for display: a list of scalars as one item per line, and nested values as YAML.
func formatValue(v any) string {
	switch v := v.(type) {
	case string:
		return v
	case []any:
		if len(v) == 0 {
			return "[]"
		}
		isNested := func(item any) bool {
			switch item.(type) {
			case map[string]any, []any:
				return true
			}
			return false
		}
		if slices.ContainsFunc(v, isNested) {
			return yamlOf(v)
		}

		var s strings.Builder
		for _, item := range v {
			fmt.Fprintln(&s, item)
		}
		return s.String()
	case map[string]any:
		return yamlOf(v)
	}
	return fmt.Sprint(v)
}

func yamlOf(v any) string {
	b, err := yaml.Marshal(v)
	if err != nil {
		return fmt.Sprint(v) // unreachable: the value was decoded from JSON
	}
	return string(b)
}

// secretMasker decides which values are hidden for a kind of object.
type secretMasker struct{ kind string }

// mustHide reports whether the value at a field path must be hidden: Secret data, values with secret-like names
// ("token", "DB_PASSWORD"), private keys, and flags and URLs that contain a secret.
func (s secretMasker) mustHide(path, value string) bool {
	isSecretData := s.kind == secretKind && (strings.HasPrefix(path, "data.") || strings.HasPrefix(path, "stringData."))
	if isSecretData || strings.Contains(value, "PRIVATE KEY-----") || embedsSecret(value) {
		return true
	}
	// Like kubectl, other tools keep a JSON copy of the object in an annotation.
	if s.kind == secretKind && strings.HasPrefix(path, "metadata.annotations") && strings.Contains(value, "{") {
		return true
	}

	// Reduce the path to its last name, in lower case and without separators. The value of an environment variable is
	// judged by the variable's name: env[DB_PASSWORD].value becomes "dbpassword".
	name := strings.ToLower(strings.TrimSuffix(strings.TrimSuffix(path, ".value"), "]"))
	name = strings.NewReplacer("_", "", "-", "").Replace(name[strings.LastIndexAny(name, ".[")+1:])

	// NamesSecret matches many names, so it is used only for those that users choose: environment variables and the
	// keys of ConfigMaps. It would also hide API fields such as secretName, which get the stricter suffix test below.
	namedByUser := strings.HasSuffix(path, "].value") || strings.HasPrefix(path, "data.")
	if namedByUser && redact.NamesSecret(name) {
		return true
	}

	return slices.ContainsFunc([]string{"token", "password", "passwd", "passphrase", "secret", "apikey", "accesskey",
		"privatekey", "secretkey", "credentials"}, func(suffix string) bool {
		return strings.HasSuffix(name, suffix)
	})
}

// embedsSecret reports whether a one-line value is a flag such as --password=…, or has a URL with credentials.
func embedsSecret(value string) bool {
	flag, _, hasValue := strings.Cut(value, "=")
	secretFlag := hasValue && strings.HasPrefix(flag, "-") && redact.NamesSecret(flag)
	return (secretFlag || strings.Contains(value, "://")) && !strings.Contains(value, "\n") &&
		resource.Mask(value) != value
}

// masked returns a copy of part of an object with secret values hidden.
func (s secretMasker) masked(path string, v any) any {
	switch v := v.(type) {
	case string:
		if s.mustHide(path, v) {
			return resource.Hidden
		}
	case map[string]any:
		m := map[string]any{}
		for key, item := range v {
			m[key] = s.masked(childPath(path, key), item)
		}
		return m
	case []any:
		list := make([]any, len(v))
		for i, item := range v {
			m, _ := item.(map[string]any)
			name, _ := m["name"].(string)
			list[i] = s.masked(path+"["+name+"]", item)
		}
		return list
	}
	return v
}

// change describes the difference for a plan, as a line diff if a value is long or has several lines. A change to a Pod
// template is disruptive.
func (f fieldDiff) change() resource.Change {
	c := resource.Change{What: f.Path, Disturbs: f.inPodTemplate(), Reverts: f.Reverts}
	c.NewImage = c.Disturbs && f.addsImage()
	switch {
	case strings.Contains(f.Old+f.New, "\n") || len(f.Old) > maxValue || len(f.New) > maxValue:
		c.Lines = resource.DiffLines(f.Old, f.New)
		if f.InOld != f.InNew { // also say that the field goes from "absent" to "present", or the reverse
			c.Old = resource.Presence("", f.InOld)
			c.New = resource.Presence("", f.InNew)
		}
	default:
		c.Old = quoteEmpty(f.Old, f.InOld)
		c.New = quoteEmpty(f.New, f.InNew)
	}
	return c
}

// addsImage reports whether the new value names an image that the old one lacks, or other content for an image.
func (f fieldDiff) addsImage() bool {
	if strings.HasSuffix(f.Path, ".image") || strings.Contains(f.Path, resource.ImagesAnnotation) {
		return f.InNew
	}
	return !imagesIn(f.Old).IsSuperset(imagesIn(f.New))
}

// imagesIn returns the values of the image fields and of resource.ImagesAnnotation in a text from yamlOf.
func imagesIn(text string) sets.Set[string] {
	images := sets.New[string]()
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.Trim(line, " -\n"), ": ")
		if key == "image" || key == resource.ImagesAnnotation {
			images.Insert(value)
		}
	}
	return images
}

// quoteEmpty distinguishes an empty value from a missing one.
func quoteEmpty(value string, exists bool) string {
	if value == "" && exists {
		return `""`
	}
	return value
}

// inPodTemplate reports whether a changed field belongs to the Pod template of a DaemonSet or Deployment. If f stands
// for the whole object, its values are YAML texts, and inPodTemplate reports whether their templates differ.
func (f fieldDiff) inPodTemplate() bool {
	if f.Path != wholeObject {
		return strings.HasPrefix(f.Path, "spec.template.")
	}

	template := func(text string) any {
		var o struct {
			Spec struct {
				Template any `json:"template"`
			} `json:"spec"`
		}
		_ = yaml.Unmarshal([]byte(text), &o) // the text is valid YAML from yamlOf
		return o.Spec.Template
	}
	return !reflect.DeepEqual(template(f.Old), template(f.New))
}
