package clusterfile

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/kubeyaml"
)

// splitOwn returns a packed cluster file without its included files, and a function that adds them to an edited text.
// Included files are never edited, because other clusters may share them, or a program may write them.
func splitOwn(content []byte) (own []byte, repack func([]byte) []byte) {
	parts := v1alpha1.SplitParts(content)
	return parts[0].Content, func(edited []byte) []byte {
		parts[0].Content = edited
		return v1alpha1.JoinParts(parts)
	}
}

// OnDisk returns the content to write to a cluster file whose packed form was edited. raw is the file's current
// content. The result keeps its encoding, and omits the included files unless raw has them too.
func OnDisk(raw, edited []byte) []byte {
	content, _ := splitOwn(edited)
	if bytes.Equal(content, edited) {
		return edited // there are no included files
	}
	if len(v1alpha1.SplitParts(raw)) > 1 {
		content = edited
	}
	return encodeLike(raw, string(content))
}

// refuseIncluded returns an error if an included file lists a host whose name matches.
func refuseIncluded(content []byte, matches func(name string) bool) error {
	for _, p := range v1alpha1.SplitParts(content)[1:] {
		var listed struct{ Hosts []struct{ Name string } }
		_ = yaml.Unmarshal(p.Content, &listed) // the file is valid
		for _, h := range listed.Hosts {
			names, _ := v1alpha1.Names(h.Name)
			if i := slices.IndexFunc(names, matches); i >= 0 {
				return fmt.Errorf("%s is listed in the included file %q, which this command does not edit; change "+
					`that file, or the program that writes it, and run "kubewright apply"`, names[i], p.Path)
			}
		}
	}
	return nil
}

// IsFragment reports whether a text looks like a file for include: at least half of its top-level keys are settings of
// a cluster file.
func IsFragment(text string) bool {
	documents, _ := kubeyaml.Documents(text) // other files need not be YAML
	if len(documents) != 1 || documents[0].Kind != yaml.MappingNode {
		return false
	}
	isSetting := map[string]bool{}
	for field := range reflect.TypeFor[v1alpha1.Cluster]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		isSetting[name] = name != "apiVersion" && name != "kind"
	}

	settingCount := 0
	keyCount := len(documents[0].Content) / 2
	for i := range keyCount {
		if isSetting[documents[0].Content[2*i].Value] {
			settingCount++
		}
	}
	return settingCount > 0 && 2*settingCount >= keyCount
}
