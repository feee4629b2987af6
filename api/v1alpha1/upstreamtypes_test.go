package v1alpha1

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubeproxy "k8s.io/kube-proxy/config/v1alpha1"
	kubelet "k8s.io/kubelet/config/v1beta1"
)

// upstreamtypes.json matches the types of the newest supported Kubernetes version. The types of 1.36 have the same
// fields, except for one that was added in 1.37.
func TestUpstreamTypes(t *testing.T) {
	var made bytes.Buffer
	encoder := json.NewEncoder(&made)
	encoder.SetIndent("", " ")
	if err := encoder.Encode(map[string]any{
		"KubeletConfiguration":   upstreamType(t, reflect.TypeFor[kubelet.KubeletConfiguration]()),
		"KubeProxyConfiguration": upstreamType(t, reflect.TypeFor[kubeproxy.KubeProxyConfiguration]()),
	}); err != nil {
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
	for i := range of.NumField() {
		f := of.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case name != "" && name != "-":
			fields[name] = upstreamType(t, f.Type)
		case name == "" && f.Anonymous:
			addUpstreamFields(t, fields, f.Type)
		}
	}
}
