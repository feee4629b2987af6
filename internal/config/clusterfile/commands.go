package clusterfile

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// CommandFields returns the paths of the fields that are set to a command which runs on the workstation.
func CommandFields(spec *v1alpha1.Cluster) []string { return commandFields("", reflect.ValueOf(spec)) }

func commandFields(path string, v reflect.Value) (paths []string) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Slice:
		name := path[strings.LastIndex(path, ".")+1:]
		if v.Len() > 0 && slices.Contains([]string{"command", "passwordCommand", "beforeDrain", "afterReady"}, name) {
			return []string{strings.TrimPrefix(path, ".")}
		}
		for i := range v.Len() {
			paths = append(paths, commandFields(fmt.Sprintf("%s[%d]", path, i), v.Index(i))...)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
			paths = append(paths, commandFields(path+"."+name, v.Field(i))...)
		}
	}
	return paths
}
