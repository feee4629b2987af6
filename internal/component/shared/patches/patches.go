// Package patches applies the cluster file's patches to the objects of built-in add-ons. It performs no I/O, and runs
// only on the workstation: agents receive the patched objects.
package patches

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/addon"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// target is an object that patches may change.
type target struct {
	kubeapi.Object
	ref       kube.Ref
	unpatched []byte
	// slot is the object's place in its step.
	slot *resource.Resource
}

// Apply patches the objects in the steps, in place, and returns a blocking finding for each patch that fails.
// componentFindings holds the findings that came with the steps.
func Apply(c *cluster.Cluster, steps []plan.Step, componentFindings []plan.Finding) (failures []plan.Finding) {
	if len(c.Patches) == 0 {
		return nil
	}

	// A component that blocks the cluster may have omitted its objects.
	objectsMayBeMissing := slices.ContainsFunc(componentFindings, func(f plan.Finding) bool {
		concernsWholeCluster := f.Host == "" && f.Application == ""
		return f.Blocks() && concernsWholeCluster && !f.Overridable()
	})
	targets := targetsIn(steps)
	for i, p := range c.Patches {
		t, err := find(targets, p.Target)
		if err != nil && objectsMayBeMissing {
			continue // the target may be among the omitted objects
		}
		if err == nil {
			err = t.patch(p, c.PatchName(i))
		}
		if err != nil {
			failures = append(failures, plan.Finding{Severity: plan.Error, Reason: condition.InvalidPatch,
				Message: c.PatchName(i) + ": " + kube.OneLine(err.Error()), Remedy: "Correct or remove the patch"})
		}
	}

	markConfiguration(targets)
	for _, t := range targets {
		t.store() // write the patched object back to its step
	}
	return failures
}

func targetsIn(steps []plan.Step) (targets []*target) {
	for _, s := range steps {
		for i, r := range s.Resources {
			if class, ok := r.(addon.Class); ok {
				r = class.Object
			}
			if o, ok := r.(kubeapi.Object); ok && o.Patchable() {
				targets = append(targets, &target{Object: o, ref: o.Ref(), unpatched: o.Object, slot: &s.Resources[i]})
			}
		}
	}
	return targets
}

// store writes the object back to its step.
func (t *target) store() {
	if class, ok := (*t.slot).(addon.Class); ok {
		class.Object = t.Object
		*t.slot = class
		return
	}
	*t.slot = t.Object
}

// find returns the only target that matches. Its error lists the alternatives.
func find(targets []*target, want v1alpha1.PatchTarget) (*target, error) {
	ofKind := lists.Filter(targets, func(t *target) bool { return t.ref.Kind == want.Kind })
	matches := lists.Filter(ofKind, func(t *target) bool {
		return t.ref.Name == want.Name && (want.Namespace == "" || t.ref.Namespace == want.Namespace)
	})
	ref := kube.Ref{Kind: want.Kind, Namespace: want.Namespace, Name: want.Name}
	switch {
	case len(matches) == 1:
		return matches[0], nil
	case len(matches) > 1:
		return nil, fmt.Errorf("%s exists in %d namespaces; set target.namespace", ref, len(matches))
	}

	choices := lists.Map(ofKind, func(t *target) string { return strings.TrimPrefix(t.ref.String(), want.Kind+" ") })
	if len(choices) == 0 {
		choices = lists.Map(targets, func(t *target) string { return t.ref.Kind })
	}
	slices.Sort(choices)
	return nil, fmt.Errorf("no enabled add-on has a patchable %s; the choices are %s", ref,
		words.Join(slices.Compact(choices), 20))
}

func (t *target) patch(p v1alpha1.Patch, name string) error {
	content, err := patched(t.ref.Kind, t.Object.Object, p)
	if err != nil {
		return fmt.Errorf("cannot patch %s: %s", t.ref,
			kubeapi.SafeMessage(err, &unstructured.Unstructured{Object: p.Patch}))
	}
	t.Object.Object = content
	t.Ignored = append(t.Ignored, p.Ignore...)
	t.Patches = append(t.Patches, name)
	return nil
}

// configurationAnnotation holds the digest of an add-on's patched ConfigMaps.
const configurationAnnotation = "kubewright.dev/patched-config"

// markConfiguration annotates the Pod templates of add-ons with a patched ConfigMap. The rolling restart makes the
// patch take effect, and exposes an invalid one while other Pods still run.
func markConfiguration(targets []*target) {
	patchedDataByComponent := map[string][]byte{}
	for _, t := range targets {
		if t.ref.Kind != "ConfigMap" {
			continue
		}
		before, _ := decode(t.unpatched)["data"].(map[string]any)
		after, _ := decode(t.Object.Object)["data"].(map[string]any)
		if !reflect.DeepEqual(before, after) {
			patchedDataByComponent[t.Component()] = fmt.Appendf(patchedDataByComponent[t.Component()], "%q", after)
		}
	}

	for _, t := range targets {
		if data := patchedDataByComponent[t.Component()]; data != nil {
			t.Object, _ = t.WithPodAnnotation(configurationAnnotation, resource.DigestOf(data))
		}
	}
}
