package clusterfile

import (
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// CommandFields returns the paths of the fields that are set to a command which runs on the workstation.
func CommandFields(spec *v1alpha1.Cluster) (paths []string) {
	visitSources("", reflect.ValueOf(spec), func(path string, v reflect.Value) {
		if v.Kind() == reflect.Slice {
			paths = append(paths, path)
		}
	})
	return paths
}

// SecretSources maps each command and environment variable with which a file reads or decrypts secrets on the
// workstation to a field that has it.
func SecretSources(spec *v1alpha1.Cluster) map[string]string {
	fields := map[string]string{}
	visitSources("", reflect.ValueOf(spec), func(path string, v reflect.Value) {
		if !strings.Contains(path, "rollout.") {
			fields[fmt.Sprintf("%s %q", filepath.Ext(path), v)] = path
		}
	})
	return fields
}

// visitSources visits the fields that are set to a command or to the name of an environment variable. path is the JSON
// path of v with a leading dot, or "" for the root.
func visitSources(path string, v reflect.Value, visit func(path string, v reflect.Value)) {
	name := path[strings.LastIndex(path, ".")+1:]
	v = reflect.Indirect(v)
	switch v.Kind() {
	case reflect.String:
		if v.Len() > 0 && (name == "env" || name == "passwordEnv") {
			visit(path[1:], v)
		}
	case reflect.Slice:
		if v.Len() > 0 && slices.Contains([]string{"command", "passwordCommand", "beforeDrain", "afterReady"}, name) {
			visit(path[1:], v)
		}
		for i := range v.Len() {
			visitSources(fmt.Sprintf("%s[%d]", path, i), v.Index(i), visit)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
			visitSources(path+"."+name, v.Field(i), visit)
		}
	}
}
