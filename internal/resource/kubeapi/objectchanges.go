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
	// lastApplied is the annotation in which kubectl keeps a copy of the whole object.
	lastApplied = "kubectl.kubernetes.io/last-applied-configuration"
)

// serverMetadata lists the fields of metadata that the server sets.
var serverMetadata = []string{"managedFields", "resourceVersion", "generation", "uid", "creationTimestamp", "selfLink"}

// objectChanges returns the fields that differ between two versions of an object, sorted by path.
func objectChanges(live, trial *unstructured.Unstructured) []fieldDiff {
	is := userFields(live)
	becomes := userFields(trial)
	d := fieldDiffs{secrets: secrets(live.GetKind())}
	d.compare("", is, becomes, true, true)
	changed := d.found
	hidden := slices.DeleteFunc(slices.Clone(changed), func(f fieldDiff) bool { return !f.secret })
	if len(changed)-len(hidden) > maxFields {
		changed = append(hidden, fieldDiff{Path: wholeObject, Old: yamlOf(d.secrets.masked("", is)),
			New: yamlOf(d.secrets.masked("", becomes)), InOld: true, InNew: true})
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
	secrets secrets
	found   []fieldDiff
}

// compare records the differences at and below a path.
func (d *fieldDiffs) compare(path string, is, becomes any, inIs, inBecomes bool) {
	if inIs == inBecomes && reflect.DeepEqual(is, becomes) {
		return
	}

	isMap, ok1 := is.(map[string]any)
	becomesMap, ok2 := becomes.(map[string]any)
	if (ok1 || !inIs) && (ok2 || !inBecomes) && len(isMap)+len(becomesMap) > 0 {
		for _, key := range keysOfBoth(isMap, becomesMap) {
			a, inA := isMap[key]
			b, inB := becomesMap[key]
			d.compare(childPath(path, key), a, b, inA, inB)
		}
		return
	}

	isList, ok1 := is.([]any)
	becomesList, ok2 := becomes.([]any)
	if ok1 && ok2 && d.compareLists(path, isList, becomesList) {
		return
	}
	d.add(path, is, becomes, inIs, inBecomes)
}

// add records a value that differs as a whole.
func (d *fieldDiffs) add(path string, is, becomes any, inIs, inBecomes bool) {
	a := d.secrets.masked(path, is)
	b := d.secrets.masked(path, becomes)
	f := fieldDiff{Path: path, InOld: inIs, InNew: inBecomes}
	if inIs {
		f.Old = formatValue(a)
	}
	if inBecomes {
		f.New = formatValue(b)
	}

	f.secret = !reflect.DeepEqual(a, is) || !reflect.DeepEqual(b, becomes)
	if f.secret && f.Old == f.New {
		f.New = hiddenChanged
	}
	d.found = append(d.found, f)
}

// compareLists compares two lists item by item, and reports whether their items could be matched by name or by index.
func (d *fieldDiffs) compareLists(path string, is, becomes []any) bool {
	isItems := namedItems(is)
	becomesItems := namedItems(becomes)
	if isItems != nil && becomesItems != nil {
		before := len(d.found)
		for _, name := range keysOfBoth(isItems, becomesItems) {
			a, inA := isItems[name]
			b, inB := becomesItems[name]
			if inA && inB {
				d.compare(path+"["+name+"]", a, b, true, true)
			} else {
				d.add(path+"["+name+"]", a, b, inA, inB)
			}
		}
		return len(d.found) > before // otherwise only the order differs
	}
	if len(is) != len(becomes) || !onlyMaps(is) || !onlyMaps(becomes) {
		return false
	}

	for i := range is {
		d.compare(path+"["+strconv.Itoa(i)+"]", is[i], becomes[i], true, true)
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
		if slices.ContainsFunc(v, func(item any) bool {
			switch item.(type) {
			case map[string]any, []any:
				return true
			}
			return false
		}) {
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

// secrets decides which values are hidden for a kind of object.
type secrets string

// hide reports whether a value must be hidden: Secret data, values with secret-like names ("token", "DB_PASSWORD"),
// private keys, and flags and URLs that contain a secret.
func (s secrets) hide(path, value string) bool {
	if (s == secretKind && (strings.HasPrefix(path, "data.") || strings.HasPrefix(path, "stringData."))) ||
		strings.Contains(value, "PRIVATE KEY-----") ||
		embedsSecret(value) {
		return true
	}
	// Like kubectl, other tools keep a JSON copy of the object in an annotation.
	if s == secretKind && strings.HasPrefix(path, "metadata.annotations") && strings.Contains(value, "{") {
		return true
	}

	// The value of an environment variable is judged by the variable's name: env[DB_PASSWORD].value.
	name := strings.ToLower(strings.TrimSuffix(strings.TrimSuffix(path, ".value"), "]"))
	name = strings.NewReplacer("_", "", "-", "").Replace(name[strings.LastIndexAny(name, ".[")+1:])
	// Users name variables and the keys of ConfigMaps. The same test would hide API fields such as secretName.
	if (strings.HasSuffix(path, "].value") || strings.HasPrefix(path, "data.")) && resource.NamesSecret(name) {
		return true
	}

	return slices.ContainsFunc([]string{"token", "password", "passwd", "passphrase", "secret", "apikey", "accesskey",
		"privatekey", "secretkey", "credentials"}, func(like string) bool {
		return strings.HasSuffix(name, like)
	})
}

// embedsSecret reports whether a one-line value is a flag such as --password=…, or has a URL with credentials.
func embedsSecret(value string) bool {
	flag, _, hasValue := strings.Cut(value, "=")
	secretFlag := hasValue && strings.HasPrefix(flag, "-") && resource.NamesSecret(flag)
	return (secretFlag || strings.Contains(value, "://")) && !strings.Contains(value, "\n") &&
		resource.Mask(value) != value
}

// masked returns a copy of part of an object with secret values hidden.
func (s secrets) masked(path string, v any) any {
	switch v := v.(type) {
	case string:
		if s.hide(path, v) {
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

// change describes the difference. A change to a Pod template is disruptive.
func (f fieldDiff) change() resource.Change {
	c := resource.Change{What: f.Path, Disturbs: f.inPodTemplate(), Reverts: f.Reverts}
	c.NewImage = c.Disturbs && f.addsImage()
	switch {
	case strings.Contains(f.Old+f.New, "\n") || len(f.Old) > maxValue || len(f.New) > maxValue:
		c.Lines = resource.DiffLines(f.Old, f.New)
		if f.InOld != f.InNew {
			c.Old = resource.Presence("", f.InOld)
			c.New = resource.Presence("", f.InNew)
		}
	default:
		c.Old = quoteEmpty(f.Old, f.InOld)
		c.New = quoteEmpty(f.New, f.InNew)
	}
	return c
}

// addsImage reports whether the new value names an image that the old one lacks.
func (f fieldDiff) addsImage() bool {
	if strings.HasSuffix(f.Path, ".image") {
		return f.InNew
	}
	return !imagesIn(f.Old).IsSuperset(imagesIn(f.New))
}

// imagesIn returns the values of the image fields in a text from yamlOf.
func imagesIn(text string) sets.Set[string] {
	images := sets.New[string]()
	for line := range strings.Lines(text) {
		if image, ok := strings.CutPrefix(strings.Trim(line, " -\n"), "image: "); ok {
			images.Insert(image)
		}
	}
	return images
}

// quoteEmpty distinguishes an empty value from a missing one.
func quoteEmpty(value string, there bool) string {
	if value == "" && there {
		return `""`
	}
	return value
}

// inPodTemplate reports whether a changed field belongs to the Pod template of a DaemonSet or Deployment. If the object
// is shown as text, it compares the templates in both versions.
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
