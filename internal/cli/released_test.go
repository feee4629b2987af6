package cli

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kubewright/kubewright/internal/backup"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/converge"
	"github.com/kubewright/kubewright/internal/event"
	"github.com/kubewright/kubewright/internal/importer"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/run"
)

// What was released keeps working: testdata/released has what commands, flags, fields of cluster files and of JSON
// output there were. The files were written by this test with -update in the source of the release; a later release
// adds its own lines there.

// commandLine are all commands, each with its flags.
func commandLine(c *cobra.Command) []string {
	all := []string{c.CommandPath()}
	add := func(f *pflag.Flag) {
		all = append(all, c.CommandPath()+" --"+f.Name)
		if f.Shorthand != "" {
			all = append(all, c.CommandPath()+" -"+f.Shorthand)
		}
	}
	c.LocalFlags().VisitAll(add)
	c.InheritedFlags().VisitAll(add)
	for _, name := range c.Aliases {
		all = append(all, strings.TrimSuffix(c.CommandPath(), c.Name())+name)
	}
	for _, sub := range c.Commands() {
		all = append(all, commandLine(sub)...)
	}
	return all
}

// fileFields are the fields that a JSON schema has, by their paths.
func fileFields(t *testing.T) []string {
	t.Helper()
	b, err := os.ReadFile("../../api/v1alpha1/schema.json")
	if err != nil {
		t.Fatal(err)
	}
	var root map[string]any
	if err := json.Unmarshal(b, &root); err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	var walk func(path string, node any, within []string)
	walk = func(path string, node any, within []string) {
		switch node := node.(type) {
		case []any:
			for _, n := range node {
				walk(path, n, within)
			}
		case map[string]any:
			for key, n := range node {
				switch key {
				case "$ref":
					name := strings.TrimPrefix(n.(string), "#/$defs/")
					if !slices.Contains(within, name) {
						walk(path, root["$defs"].(map[string]any)[name], append(slices.Clone(within), name))
					}
				case "properties":
					for field, of := range n.(map[string]any) {
						found[path+"."+field] = true
						walk(path+"."+field, of, within)
					}
				case "items", "additionalProperties", "anyOf", "oneOf", "allOf":
					walk(path, n, within)
				}
			}
		}
	}
	walk("", root, nil)
	return slices.Sorted(maps.Keys(found))
}

// printed are the values that commands print as JSON, by command.
func printed() map[string]any {
	return map[string]any{
		"apply": event.Event{}, "plan": planJSON(&plan.Plan{}), "status": converge.Status{}, "check": converge.Checks{},
		"doctor":    converge.Diagnosis{},
		"runs show": run.Report{}, "bundle build": build.Result{}, "bundle show": bundle.Bundle{},
		"authorize": authorization{}, "backup list": converge.KeptBackup{}, "bundle prune": bundle.Unneeded{},
		"certificates": converge.CertificateList{}, "explain": explained{}, "import": importer.Report{},
		"join-command": converge.Joining{}, "node add": edited{}, "node list": kubeapi.NodeFound{},
		"backup now": backup.Info{}, "bundle verify": bundle.Verification{}, "version": programVersion{},
	}
}

// fields are those of a type in JSON, by their paths. One that writes itself has none.
func fields(path string, t reflect.Type, within []reflect.Type) (all []string) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	writer := reflect.TypeFor[json.Marshaler]()
	if t.Kind() != reflect.Struct || t.Implements(writer) || reflect.PointerTo(t).Implements(writer) ||
		slices.Contains(within, t) {
		return nil
	}
	within = append(slices.Clone(within), t)
	for i := range t.NumField() {
		f := t.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case name == "-" || !f.IsExported() && !f.Anonymous:
		case f.Anonymous && name == "":
			all = append(all, fields(path, f.Type, within)...)
		default:
			if name == "" {
				name = f.Name
			}
			all = append(append(all, path+"."+name), fields(path+"."+name, f.Type, within)...)
		}
	}
	return all
}

func TestReleasedInterfaces(t *testing.T) {
	var outputs []string
	for command, value := range printed() {
		outputs = append(outputs, fields(command+" ", reflect.TypeOf(value), nil)...)
	}
	for name, has := range map[string][]string{"commands": commandLine(newRoot(nil)), "cluster-file": fileFields(t),
		"output": outputs} {
		file := filepath.Join("testdata", "released", name+".txt")
		slices.Sort(has)
		has = slices.Compact(has)
		if _, err := os.Stat(file); *update && os.IsNotExist(err) {
			if err := os.WriteFile(file, []byte(strings.Join(has, "\n")+"\n"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(b)) {
			if line = strings.TrimSpace(line); !slices.Contains(has, line) {
				t.Errorf("%s: %q was released, and is not there any more", name, line)
			}
		}
	}
}
