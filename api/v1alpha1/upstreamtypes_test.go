package v1alpha1

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubeproxy "k8s.io/kube-proxy/config/v1alpha1"
	kubelet "k8s.io/kubelet/config/v1beta1"
)

// upstreamtypes.json has the fields of the Kubernetes types in go.mod, and those that any supported version accepts.
// A field that upstream has removed keeps its type from the existing file until no supported version accepts it.
func TestUpstreamTypes(t *testing.T) {
	types := map[string]any{
		"KubeletConfiguration":   upstreamType(t, reflect.TypeFor[kubelet.KubeletConfiguration]()),
		"KubeProxyConfiguration": upstreamType(t, reflect.TypeFor[kubeproxy.KubeProxyConfiguration]()),
	}
	for version, accepted := range acceptedFields(t) {
		for kind := range types {
			for _, field := range keepAccepted(kind, types[kind], upstreamTypes()[kind], accepted[kind]) {
				t.Errorf("Kubernetes %s accepts %s: add the field and its type to upstreamtypes.json", version, field)
			}
		}
	}

	var made bytes.Buffer
	encoder := json.NewEncoder(&made)
	encoder.SetIndent("", " ")
	if err := encoder.Encode(types); err != nil {
		t.Fatal(err)
	}

	const file = "upstreamtypes.json"
	if *update {
		if err := os.WriteFile(file, made.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if has, err := os.ReadFile(file); err != nil || !bytes.Equal(has, made.Bytes()) {
		t.Errorf("%s does not match the Kubernetes types (%v): regenerate it with -update", file, err)
	}
}

func TestRemovedFieldsStayWhileAVersionAcceptsThem(t *testing.T) {
	type object = map[string]any
	current := object{"new": "bool", "list": []any{object{"name": "string"}}}
	previous := object{"removed": "int32", "obsolete": "bool", "list": []any{object{"removed": "duration"}}}
	accepted := object{"removed": nil, "unknown": nil, "list": object{"name": nil, "removed": nil}}

	missing := keepAccepted("Kind", current, previous, accepted)
	want := object{"new": "bool", "removed": "int32", "list": []any{object{"name": "string", "removed": "duration"}}}
	if !reflect.DeepEqual(current, want) || !slices.Equal(missing, []string{"Kind.unknown"}) {
		t.Errorf("keepAccepted() made %v and returned %q; want %v and Kind.unknown", current, missing, want)
	}
}

// acceptedFields returns the fields that the programs of each supported minor version have reported, by version and
// kind. A struct is an object with its fields, a list is described like its items, and a scalar is nil.
func acceptedFields(t *testing.T) map[string]map[string]any {
	const pattern = "../../internal/component/upgrade/testdata/settings/*.json"
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("Glob(%q) = %q, %v; want a file for each supported version", pattern, files, err)
	}

	accepted := map[string]map[string]any{}
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var settings struct {
			Kubernetes struct{ Configurations map[string]any }
		}
		if err := json.Unmarshal(content, &settings); err != nil || len(settings.Kubernetes.Configurations) == 0 {
			t.Fatalf("%s has no configurations: %v", file, err)
		}
		accepted[strings.TrimSuffix(filepath.Base(file), ".json")] = settings.Kubernetes.Configurations
	}
	return accepted
}

// keepAccepted adds the accepted fields that the type current lacks, recursively, and takes their types from previous.
// It returns the paths of the accepted fields that neither type has.
func keepAccepted(path string, current, previous, accepted any) (missing []string) {
	if item := itemType(current); item != nil {
		return keepAccepted(path, item, itemType(previous), accepted)
	}
	fields, isObject := current.(map[string]any)
	if !isObject {
		return nil
	}

	acceptedByName, _ := accepted.(map[string]any)
	for name, nested := range acceptedByName {
		previousType := fieldType(previous, name)
		switch {
		case fields[name] != nil:
			missing = append(missing, keepAccepted(join(path, name), fields[name], previousType, nested)...)
		case previousType != nil:
			fields[name] = previousType
		default:
			missing = append(missing, join(path, name))
		}
	}
	return missing
}

// Every scalar type in upstreamtypes.json has a check.
func TestScalarTypes(t *testing.T) {
	var look func(field string, of any)
	look = func(field string, of any) {
		switch of := of.(type) {
		case map[string]any:
			for name, one := range of {
				look(join(field, name), one)
			}
		case []any:
			look(field, of[0])
		default:
			if name, ok := of.(string); !ok || scalarTypes[name].fits == nil {
				t.Errorf("%s has the unknown type %v", field, of)
			}
		}
	}
	look("", upstreamTypes())
}

// upstreamType converts a Go type to its representation in upstreamtypes.json.
func upstreamType(t *testing.T, of reflect.Type) any {
	switch of {
	case reflect.TypeFor[metav1.Duration]():
		return "duration"
	case reflect.TypeFor[resource.Quantity](), reflect.TypeFor[resource.QuantityValue]():
		return "quantity"
	case reflect.TypeFor[metav1.Time]():
		return "time"
	}

	if of.Name() == "TimeOrMetaDuration" { // from k8s.io/component-base/logs/api/v1
		return "duration or nanoseconds"
	}
	if reflect.PointerTo(of).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		t.Errorf("%s has a custom unmarshaler: add a case for it", of)
	}

	switch of.Kind() {
	case reflect.Pointer:
		return upstreamType(t, of.Elem())
	case reflect.Slice:
		return []any{upstreamType(t, of.Elem())}
	case reflect.Map:
		return map[string]any{"*": upstreamType(t, of.Elem())}
	case reflect.Struct:
		fields := map[string]any{}
		addUpstreamFields(t, fields, of)
		return fields
	case reflect.String, reflect.Bool, reflect.Int32, reflect.Int64, reflect.Uint32:
		return of.Kind().String()
	case reflect.Float32, reflect.Float64:
		return "number"
	}
	t.Errorf("%s has an unsupported kind", of)
	return nil
}

// addUpstreamFields adds the fields of a struct, including those of embedded structs.
func addUpstreamFields(t *testing.T, fields map[string]any, of reflect.Type) {
	for f := range of.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case name != "" && name != "-":
			fields[name] = upstreamType(t, f.Type)
		case name == "" && f.Anonymous:
			addUpstreamFields(t, fields, f.Type)
		}
	}
}
