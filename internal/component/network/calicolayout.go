package network

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// errUnknownLayout marks a manifest whose images or objects do not fit Kubewright's own workloads for Calico.
var errUnknownLayout = errors.New("unknown layout")

// calicoPrograms holds the programs that Kubewright expects in each container's image. An empty command is the image's
// entry point, and an empty probe uses HTTP.
var calicoPrograms = map[string]struct{ command, probe string }{
	"install-cni":             {command: "install"},
	"calico-node":             {probe: "calico-node"},
	"calico-kube-controllers": {probe: "check-status"},
	"calico-typha":            {},
}

// checkContainerLayout returns an error if a container in a Calico manifest starts or is probed with another program
// than Kubewright's own workloads use. An example is a subcommand of the combined image calico/calico.
func checkContainerLayout(name string, container map[string]any) error {
	expected, deployed := calicoPrograms[name]
	if !deployed {
		return nil
	}

	for _, field := range []struct {
		path    []string
		program string // the expected first word of the field, or "" if the field must be absent
	}{
		{[]string{"command"}, expected.command},
		{[]string{"args"}, ""},
		{[]string{"livenessProbe", "exec", "command"}, expected.probe},
		{[]string{"readinessProbe", "exec", "command"}, expected.probe},
	} {
		arguments, _, _ := unstructured.NestedStringSlice(container, field.path...)
		if len(arguments) > 0 && path.Base(arguments[0]) != field.program {
			return fmt.Errorf("%w: container %s has %.60q in its %s, which Kubewright does not run", errUnknownLayout,
				name, arguments[0], field.path[0])
		}
	}
	return nil
}

// checkObjectLayout requires the definition and the role that Kubewright's own objects refer to.
func (r calicoRelease) checkObjectLayout() error {
	for _, name := range []string{"ippools.crd.projectcalico.org", "calico-node"} {
		if !slices.ContainsFunc(slices.Concat(r.definitions, r.roles), func(object map[string]any) bool {
			return (&unstructured.Unstructured{Object: object}).GetName() == name
		}) {
			return fmt.Errorf("%w: no CRD or ClusterRole is named %s", errUnknownLayout, name)
		}
	}
	return nil
}
