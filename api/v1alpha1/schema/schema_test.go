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

// schema.json matches the Go types.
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
		t.Error("api/v1alpha1/schema.json is out of date; regenerate it with go test ./api/v1alpha1/schema -update")
	}
}

// defaults returns the default values that several different sample clusters have in common.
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
	return commonValue(all).(map[string]any)
}

// without deletes the fields that the file sets from values, and returns values.
func without(values, inFile map[string]any) map[string]any {
	for name, v := range inFile {
		of, nested := v.(map[string]any)
		if inner, also := values[name].(map[string]any); nested && also {
			without(inner, of)
		} else {
			delete(values, name)
		}
	}
	return values
}

// commonValue returns the value that all values share, or nil if they differ. Objects are compared field by field,
// ignoring objects that lack the field.
func commonValue(values []any) any {
	if _, objects := values[0].(map[string]any); !objects {
		if slices.ContainsFunc(values, func(v any) bool { return !reflect.DeepEqual(v, values[0]) }) {
			return nil
		}
		return values[0]
	}

	fields := map[string][]any{}
	object := map[string]any{}
	for _, v := range values {
		for name, value := range v.(map[string]any) {
			fields[name] = append(fields[name], value)
		}
	}

	for name, of := range fields {
		object[name] = commonValue(of)
	}
	return object
}

// A third-party validator that uses the schema agrees with Parse, for the rules that a schema can express.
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
			continue // a schema cannot detect every error
		}
		taken++
		if err := validate(content); err != nil {
			t.Errorf("%s is valid, but the schema rejects it: %v", file, err)
		}
	}

	if taken == 0 {
		t.Error("no cluster file is valid")
	}

	const minimal = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: c\n" +
		"hosts: [{name: m1, address: 10.0.0.1, roles: [control-plane]}]\n"
	for name, more := range map[string]string{
		"an unknown field":                      "colour: blue\n",
		"an unknown nested field":               "network: {colour: blue}\n",
		"the wrong type":                        "network: {nodeMask: wide}\n",
		"a string instead of a list":            "network: {podRanges: 10.244.0.0/16}\n",
		"an unknown value":                      "network: {plugin: other}\n",
		"an unknown mode":                       "kubeProxy: {mode: userspace}\n",
		"an unknown algorithm":                  "certificates: {algorithm: dsa}\n",
		"a list instead of a string":            "hostPreparation: {sysctls: {vm.swappiness: [1]}}\n",
		"a boolean instead of a name":           "ssh: {bastion: false}\n",
		"a value that belongs to another field": "hostPreparation: {firewall: permissive}\n",
		"too large a number":                    "apiServer: {port: 65536}\n",
		"too small a number":                    "hostPreparation: {openFiles: 1023}\n",
	} {
		if err := validate([]byte(minimal + more)); err == nil {
			t.Errorf("the schema accepts %s", name)
		}
		if _, err := v1alpha1.Parse("cluster.yaml", []byte(minimal+more)); err == nil {
			t.Errorf("Parse accepts %s", name)
		}
	}

	if err := validate([]byte(minimal)); err != nil {
		t.Errorf("the schema rejects a minimal file: %v", err)
	}
	if err := validate([]byte(minimal + "include: a.yaml\npools: [{name: a, taints: ['a=b:NoSchedule']}]\n" +
		"patches: [{target: {kind: a, name: b}, patch: 'a: b'}]")); err != nil {
		t.Errorf("the schema rejects shorthands: %v", err)
	}

	for from, to := range map[string]string{"name: c\n": "", "[control-plane]": "[]",
		"roles:": "taints: [{key: a, effect: Never}], roles:", "hosts: [": "hosts: []\nfiles: ["} {
		if err := validate([]byte(strings.Replace(minimal, from, to, 1))); err == nil {
			t.Errorf("the schema accepts a file with %q instead of %q", to, from)
		}
	}

	if err := json.Unmarshal(v1alpha1.Schema(), &schema.Node{}); err != nil {
		t.Error(err)
	}
}

// withoutEmpty removes fields with null values. Parse treats them as unset, but it is acceptable for editors to flag
// them.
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
