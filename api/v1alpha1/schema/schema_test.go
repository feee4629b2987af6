package schema_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/api/v1alpha1/schema"
)

var update = flag.Bool("update", false, "regenerate schema.json")

// The schema is that of the types.
func TestSchemaIsCurrent(t *testing.T) {
	made, err := schema.Generate("..", "Cluster", defaults(t))
	if err != nil {
		t.Fatal(err)
	}
	if *update {
		if err := os.WriteFile("../schema.json", made, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(made, v1alpha1.Schema()) && !*update {
		t.Error("api/v1alpha1/schema.json is not that of the types; go test ./api/v1alpha1/schema -update rewrites it")
	}
}

// defaults are what clusters have that say nothing of it: where several have a field, all have the same.
func defaults(t *testing.T) map[string]any {
	t.Helper()
	var all []any
	for _, file := range []string{
		"name: a\nhosts: [{name: m1, address: 10.0.0.1, roles: [control-plane]}]",
		"name: b\nhosts: [{name: m1, address: 10.0.0.1, roles: [control-plane]}, {name: m2, address: 10.0.0.2, roles: " +
			"[worker]}]\ntimeSync: {servers: [10.0.0.9]}",
		"name: c\nhosts: [{name: m1, address: 10.0.0.1, roles: [control-plane]}]\netcd: {events: {hosts: [m1]}}\n" +
			"endpoint: {kind: keepalived, address: 10.0.0.8, keepalived: {statistics: {credentials: {username: a, " +
			"passwordFile: b}}}}",
		"name: d\nhosts: [{name: m1, address: 10.0.0.1, roles: [control-plane]}, {name: m2, address: 10.0.0.2, roles: " +
			"[loadbalancer]}]\n" +
			"etcd: {external: {endpoints: [\"https://10.0.0.7:2379\"], ca: a, certificate: b, key: c}}\n" +
			"endpoint: {kind: keepalived, address: 10.0.0.9}",
	} {
		file = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\n" + file + "\n"
		c, err := v1alpha1.Parse("cluster.yaml", []byte(file))
		if err != nil {
			t.Fatal(err)
		}
		content, err := json.Marshal(c)
		if err != nil {
			t.Fatal(err)
		}
		var values, said map[string]any
		if err := errors.Join(json.Unmarshal(content, &values), yaml.Unmarshal([]byte(file), &said)); err != nil {
			t.Fatal(err)
		}
		all = append(all, without(values, said))
	}
	return agreed(all).(map[string]any)
}

// without is an object without the fields that another says.
func without(values, said map[string]any) map[string]any {
	for name, v := range said {
		of, nested := v.(map[string]any)
		if inner, also := values[name].(map[string]any); nested && also {
			without(inner, of)
		} else {
			delete(values, name)
		}
	}
	return values
}

// agreed is what all values are; nil if they differ. Of objects it is what their fields are, each where it is there.
func agreed(values []any) any {
	if _, objects := values[0].(map[string]any); !objects {
		if slices.ContainsFunc(values, func(v any) bool { return !reflect.DeepEqual(v, values[0]) }) {
			return nil
		}
		return values[0]
	}
	fields, object := map[string][]any{}, map[string]any{}
	for _, v := range values {
		for name, value := range v.(map[string]any) {
			fields[name] = append(fields[name], value)
		}
	}
	for name, of := range fields {
		object[name] = agreed(of)
	}
	return object
}

// A third-party validator accepts and rejects files by it as Parse does, as far as a schema can say it.
func TestSchemaValidates(t *testing.T) {
	document, err := jsonschema.UnmarshalJSON(bytes.NewReader(v1alpha1.Schema()))
	if err != nil {
		t.Fatal(err)
	}
	c := jsonschema.NewCompiler()
	if err := c.AddResource("cluster.json", document); err != nil {
		t.Fatal(err)
	}
	compiled, err := c.Compile("cluster.json")
	if err != nil {
		t.Fatal(err)
	}
	validate := func(content []byte) error {
		b, err := yaml.YAMLToJSON(content)
		if err != nil {
			t.Fatal(err)
		}
		v, err := jsonschema.UnmarshalJSON(bytes.NewReader(b))
		if err != nil {
			t.Fatal(err)
		}
		return compiled.Validate(withoutEmpty(v))
	}
	files, err := filepath.Glob("../testdata/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no cluster files: %v", err)
	}
	taken := 0
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := v1alpha1.Parse(file, content); err != nil {
			continue // what else is wrong with it a schema cannot know
		}
		taken++
		if err := validate(content); err != nil {
			t.Errorf("%s is valid, and the schema does not take it: %v", file, err)
		}
	}
	if taken == 0 {
		t.Error("no cluster file is valid")
	}
	const minimal = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: c\n" +
		"hosts: [{name: m1, address: 10.0.0.1, roles: [control-plane]}]\n"
	for name, more := range map[string]string{
		"an unknown field":       "colour: blue\n",
		"an unknown field below": "network: {colour: blue}\n",
		"another type":           "network: {nodeMask: wide}\n",
		"text for a list":        "network: {podRanges: 10.244.0.0/16}\n",
		"an unknown value":       "network: {plugin: other}\n",
		"an unknown mode":        "kubeProxy: {mode: userspace}\n",
		"an unknown algorithm":   "certificates: {algorithm: dsa}\n",
		"a number as text":       "hostPreparation: {sysctls: {vm.swappiness: 1}}\n",
		"a value of another":     "hostPreparation: {firewall: permissive}\n",
		"too large a number":     "apiServer: {port: 65536}\n",
		"too small a number":     "hostPreparation: {openFiles: 1023}\n",
	} {
		if err := validate([]byte(minimal + more)); err == nil {
			t.Errorf("the schema takes %s", name)
		}
		if _, err := v1alpha1.Parse("cluster.yaml", []byte(minimal+more)); err == nil {
			t.Errorf("Parse takes %s", name)
		}
	}
	if err := validate([]byte(minimal)); err != nil {
		t.Errorf("the schema does not take a minimal file: %v", err)
	}
	for from, to := range map[string]string{"name: c\n": "", "[control-plane]": "[]",
		"roles:": "taints: [{key: a, effect: Never}], roles:", "hosts: [": "hosts: []\nfiles: ["} {
		if err := validate([]byte(strings.Replace(minimal, from, to, 1))); err == nil {
			t.Errorf("the schema takes a file with %q for %q", to, from)
		}
	}
	if err := json.Unmarshal(v1alpha1.Schema(), &schema.Node{}); err != nil {
		t.Error(err)
	}
}

// withoutEmpty leaves out fields whose value is left empty: they are as if they were not there, and editors may well
// say that something is missing.
func withoutEmpty(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for key, value := range v {
			if value == nil {
				delete(v, key)
			} else {
				v[key] = withoutEmpty(value)
			}
		}
	case []any:
		for i := range v {
			v[i] = withoutEmpty(v[i])
		}
	}
	return v
}
