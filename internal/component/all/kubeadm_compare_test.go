package all_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// difference is one difference between a cluster built by kubeadm and one built by Kubewright. Each entry in the table
// of differences has a reason.
type difference struct {
	// The field "of" names a file or an object, such as "ConfigMap kube-system/coredns". In the table of expected
	// differences it may also be a file pattern (path.Match), or everyObject, which covers every object that both
	// clusters have.
	of string
	// field is the location within the file or object: "spec.replicas", "metadata.labels[k8s-app]", or a flag such as
	// "--quota-backend-bytes". It is empty for the whole file or object.
	field string
	// These fields hold the value in kubeadm's cluster and in Kubewright's: strings verbatim, anything else as JSON,
	// and empty if absent. In the table of expected differences, anyValue matches any non-empty value.
	kubeadm, ours string
	why           string
}

const (
	// everyObject matches the objects that come from manifests.
	everyObject = "every object except Nodes and Secrets"
	// anyValue is a wildcard in the table of expected differences, for a value that is too long or that varies.
	anyValue = "…"
	// whole is the value shown for a file or object that exists in only one of the two compared clusters.
	whole = "present"
)

// differences returns all differences between two clusters, sorted by file or object.
func differences(kubeadms, ours clusterContents) []difference {
	var all []difference
	for _, of := range union(kubeadms, ours) {
		k, inKubeadms := kubeadms[of]
		o, inOurs := ours[of]
		switch {
		case !inKubeadms:
			all = append(all, difference{of: of, ours: whole})
		case !inOurs:
			all = append(all, difference{of: of, kubeadm: whole})
		default:
			compare("", k, o, func(field, k, o string) {
				all = append(all, difference{of: of, field: field, kubeadm: k, ours: o})
			})
		}
	}
	return all
}

func union[M ~map[string]V, V any](a, b M) []string {
	both := map[string]V{}
	maps.Copy(both, a)
	maps.Copy(both, b)
	return slices.Sorted(maps.Keys(both))
}

// compare finds the fields that differ between kubeadm's value and Kubewright's. A subtree that only one value has
// counts as one difference, except for labels and annotations.
func compare(field string, kubeadms, ours any, found func(field, kubeadms, ours string)) {
	if isEmpty(kubeadms) && isEmpty(ours) {
		return
	}

	k, isMap := byName(kubeadms)
	o, areMaps := byName(ours)
	apart := strings.HasSuffix(field, "metadata.labels") || strings.HasSuffix(field, "metadata.annotations")
	if (!isMap || !areMaps) && !apart {
		if k, o := asText(kubeadms), asText(ours); k != o {
			found(field, k, o)
		}
		return
	}

	for _, name := range union(k, o) {
		compare(within(field, name), k[name], o[name], found)
	}
}

// isEmpty reports whether a value is nil or an empty map or list. Such values count as absent.
func isEmpty(value any) bool {
	switch v := value.(type) {
	case nil:
		return true
	case map[string]any:
		return len(v) == 0
	case []any:
		return len(v) == 0
	}
	return false
}

// simple matches the field names that can appear in a field path without brackets.
var simple = regexp.MustCompile(`^[a-zA-Z0-9_-]+$`)

// within returns the path of a nested field. Flags are named without their parent.
func within(field, name string) string {
	switch {
	case strings.HasPrefix(name, "--"):
		return name
	case strings.HasPrefix(name, "["):
		return field + name
	case !simple.MatchString(name):
		return field + "[" + name + "]"
	case field == "":
		return name
	}
	return field + "." + name
}

// byName returns a map unchanged, and converts a list to a map: named items by name, flags ("--name=value") by flag
// name, and other items by index. It returns false for a plain list of strings, which is compared as a whole.
func byName(value any) (map[string]any, bool) {
	list, isList := value.([]any)
	if !isList {
		m, isMap := value.(map[string]any)
		return m, isMap
	}

	m := map[string]any{}
	flags := slices.ContainsFunc(list, isFlag)
	for i, item := range list {
		place := fmt.Sprintf("[%d]", i)
		switch v := item.(type) {
		case map[string]any:
			if name, ok := v["name"].(string); ok {
				place = "[" + name + "]"
			}
			m[place] = v
		case string:
			switch {
			case isFlag(v):
				name, argument, _ := strings.Cut(v, "=")
				m[name] = argument
			case flags:
				m[place] = v
			}
		}
	}
	return m, len(m) == len(list)
}

func isFlag(item any) bool {
	s, ok := item.(string)
	return ok && strings.HasPrefix(s, "--")
}

// asText formats a value as it appears in the table of differences from kubeadm.
func asText(value any) string {
	if isEmpty(value) {
		return ""
	}
	if s, ok := value.(string); ok && s != "" {
		return s
	}
	b, _ := json.Marshal(value) // the value was decoded from JSON
	return string(b)
}

// unexplained compares the table of expected differences with the actual differences between two clusters. It returns
// the differences that the table lacks, and the table rows that do not match reality.
func unexplained(kubeadms, ours clusterContents, table []difference) []string {
	var wrong []string
	so := make([]map[string]bool, len(table)) // for each table row, the files and objects that match it
	for _, d := range differences(kubeadms, ours) {
		at := slices.IndexFunc(table, func(row difference) bool { return row.field == d.field && row.covers(d.of) })
		if at < 0 {
			wrong = append(wrong, fmt.Sprintf("%s differs, and the table has no reason for it", d))
			continue
		}
		if row := table[at]; !fits(row.kubeadm, d.kubeadm) || !fits(row.ours, d.ours) {
			wrong = append(wrong, fmt.Sprintf("%s is listed in the table as %s", d, row))
		}
		if so[at] == nil {
			so[at] = map[string]bool{}
		}
		so[at][d.of] = true
	}

	for i, row := range table {
		if row.why == "" {
			wrong = append(wrong, fmt.Sprintf("%s is listed in the table without a reason", row))
		}
		if len(so[i]) == 0 {
			wrong = append(wrong, fmt.Sprintf("%s is in the table, but is not true", row))
			continue
		}
		for of := range kubeadms {
			if _, both := ours[of]; both && row.covers(of) && !so[i][of] {
				wrong = append(wrong, fmt.Sprintf("%s is in the table, but is not true for %s", row, of))
			}
		}
	}
	slices.Sort(wrong)
	return wrong
}

// covers reports whether a row in the table of expected differences applies to the named file or object.
func (d difference) covers(name string) bool {
	if d.of == everyObject {
		return !strings.HasPrefix(name, "/") && !strings.HasPrefix(name, "Node ") && !strings.HasPrefix(name, "Secret ")
	}
	matches, err := path.Match(d.of, name)
	return d.of == name || (err == nil && matches && strings.HasPrefix(name, "/"))
}

func fits(row, is string) bool { return row == is || (row == anyValue && is != "") }

func (d difference) String() string {
	name := d.of
	if d.field != "" {
		name += " " + d.field
	}
	return fmt.Sprintf("%s (kubeadm: %q, ours: %q)", name, d.kubeadm, d.ours)
}

func TestUnexplained(t *testing.T) {
	object := func(fields string) map[string]any {
		var m map[string]any
		if err := json.Unmarshal([]byte(fields), &m); err != nil {
			t.Fatal(err)
		}
		return m
	}

	kubeadms := clusterContents{
		"/a":     object(`{"command": ["a", "--x=1", "--y"], "same": [1, {"b": 2}], "none": {}}`),
		"/b":     object(`{"command": ["b", "--x=1"]}`),
		"Role r": object(`{"metadata": {"name": "r"}, "rules": [{"verbs": ["get", "list"]}, {"verbs": ["watch"]}]}`),
		"Role s": object(
			`{"metadata": {"name": "s"}, "subjects": [{"name": "u", "kind": "User"}, {"name": "v", "kind": "User"}]}`),
		"Secret t": object(`{"type": ""}`),
		"theirs":   object(`{}`),
	}

	ours := clusterContents{
		"/a": object(`{"command": ["a", "--y", "--x=2"], "same": [1, {"b": 2}]}`),
		"/b": object(`{"command": ["b", "--x=3", "--z"]}`),
		"Role r": object(
			`{"metadata": {"name": "r", "labels": {"l.io/k": "v"}}, "rules": [{"verbs": ["get"]}, {"verbs": ["watch"]}]}`),
		"Role s": object(
			`{"metadata": {"name": "s", "labels": {"l.io/k": "w"}}, "subjects": [{"name": "v", "kind": "User"}, {"name": "u", "kind": "Group"}]}`),
		"Secret t": object(`{}`),
		"ours":     object(`{}`),
	}

	table := []difference{
		{"/b", "--z", "", `""`, "why"},
		{"/?", "--x", "1", anyValue, "why"},
		{everyObject, "metadata.labels[l.io/k]", "", anyValue, "why"},
		{"Role r", "rules[0].verbs", `["get","list"]`, `["get"]`, "why"},
		{"Role s", "subjects[u].kind", "User", "Group", "why"},
		{"Secret t", "type", `""`, "", "why"},
		{"theirs", "", whole, "", "why"},
		{"ours", "", "", whole, "why"},
	}
	if wrong := unexplained(kubeadms, ours, table); len(wrong) > 0 {
		t.Errorf("a correct table is reported as wrong:\n%s", strings.Join(wrong, "\n"))
	}

	for i, row := range table { // removing a table row, or changing its values, must be reported
		if len(unexplained(kubeadms, ours, slices.Delete(slices.Clone(table), i, i+1))) == 0 {
			t.Errorf("removing %s is not reported", row)
		}
		other := slices.Clone(table)
		other[i].ours += "x"
		if len(unexplained(kubeadms, ours, other)) == 0 {
			t.Errorf("changing the value of %s is not reported", row)
		}

		other[i] = row
		other[i].why = ""
		if len(unexplained(kubeadms, ours, other)) == 0 {
			t.Errorf("removing the reason of %s is not reported", row)
		}
	}

	for _, tt := range []struct {
		row  difference
		want string
	}{
		{difference{"/a", "--y", "1", "2", "why"},
			`/a --y (kubeadm: "1", ours: "2") is in the table, but is not true`},
		{difference{"gone", "", whole, "", "why"},
			`gone (kubeadm: "present", ours: "") is in the table, but is not true`},
	} {
		if wrong := unexplained(kubeadms, ours, append(slices.Clone(table), tt.row)); !slices.Equal(wrong,
			[]string{tt.want}) {
			t.Errorf("got %q, want %q", wrong, tt.want)
		}
	}

	ours["/b"] = kubeadms["/b"] // the table row that covers all files no longer matches this file
	if wrong, want := unexplained(kubeadms, ours, table[1:]),
		`/? --x (kubeadm: "1", ours: "…") is in the table, but is not true for /b`; !slices.Equal(wrong,
		[]string{want}) {
		t.Errorf("got %q, want %q", wrong, want)
	}
}
