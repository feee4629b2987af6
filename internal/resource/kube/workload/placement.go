package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// PlacementReport finds the workloads that an edit keeps from running where Kubewright put them. Their rollouts look
// complete, because the controllers no longer want the missing Pods. Its result is a list of Misplaced.
//
// The field managers tell an edit from Kubewright's own restrictions and from the patches of the cluster file, so the
// report needs no manifest. It lists the nodes only if it finds an edit.
type PlacementReport struct {
	API       kubeapi.API `json:"api"`
	Workloads []Placed    `json:"workloads"`
}

// Placed names a Deployment or DaemonSet of Kubewright.
type Placed struct {
	Ref kube.Ref `json:"ref"`
	// ToleratesAll is true for a DaemonSet that must also run on tainted nodes.
	ToleratesAll bool `json:"toleratesAll,omitempty"`
	// Ignored lists the fields that the cluster file leaves to other managers, as JSON pointers.
	Ignored []string `json:"ignored,omitempty"`
}

// Misplaced is a Deployment that was scaled to zero, or a DaemonSet that was edited to exclude nodes.
type Misplaced struct {
	Ref kube.Ref `json:"ref"`
	// Fields lists a DaemonSet's edited fields of the Pod template that exclude nodes, and Nodes lists these nodes.
	Fields []string `json:"fields,omitempty"`
	Nodes  []string `json:"nodes,omitempty"`
}

// ID is the same for every cluster.
func (PlacementReport) ID() resource.ID { return resource.ID{Kind: "placement", Name: "cluster"} }

// Look reads the workloads. It skips missing ones, which Rollout reports.
func (r PlacementReport) Look(ctx context.Context, env *resource.Env) ([]Misplaced, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	nodes := sync.OnceValues(func() ([]*corev1.Node, error) { return c.Nodes(ctx, kube.Cached) })

	var list []Misplaced
	for _, w := range r.Workloads {
		live, err := c.GetCached(ctx, w.Ref)
		if kube.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", w.Ref, err)
		}

		if w.isScaledToZero(live) {
			list = append(list, Misplaced{Ref: w.Ref})
		}
		edited := w.editedFields(live)
		if len(edited) == 0 {
			continue
		}
		all, err := nodes()
		if err != nil {
			return nil, fmt.Errorf("listing nodes: %w", err)
		}
		if m := w.excludedBy(edited, live, all); len(m.Nodes) > 0 {
			list = append(list, m)
		}
	}
	return list, nil
}

func (w Placed) isScaledToZero(live *unstructured.Unstructured) bool {
	replicas, isSet, _ := unstructured.NestedInt64(live.Object, "spec", "replicas")
	return isSet && replicas == 0 && !w.ignores("spec.replicas") && kubeapi.IsEdited(live, "spec.replicas")
}

// ignores reports whether the cluster file leaves a field, or a part of it, to other managers.
func (w Placed) ignores(field string) bool {
	pointer := "/" + strings.ReplaceAll(field, ".", "/") + "/"
	return slices.ContainsFunc(w.Ignored, func(ignored string) bool {
		return strings.HasPrefix(pointer, ignored+"/") || strings.HasPrefix(ignored, pointer)
	})
}

// The fields of a Pod that select its nodes.
const nodeSelector, affinity, tolerations = "nodeSelector", "affinity", "tolerations"

// editedFields returns the fields that select a DaemonSet's nodes, and that another manager has changed.
func (w Placed) editedFields(live *unstructured.Unstructured) []string {
	if w.Ref.Kind != "DaemonSet" {
		return nil
	}
	return lists.Filter([]string{nodeSelector, affinity, tolerations}, func(field string) bool {
		path := "spec.template.spec." + field
		_, exists, _ := unstructured.NestedFieldNoCopy(live.Object, strings.Split(path, ".")...)
		switch {
		case w.ignores(path), field == tolerations && !w.ToleratesAll:
			return false
		case !exists: // a deleted field has no manager, and only deleted tolerations exclude nodes
			return field == tolerations
		}
		return kubeapi.IsEdited(live, path)
	})
}

// excludedBy returns the nodes that the given fields of a DaemonSet exclude, and those of the fields that exclude any.
func (w Placed) excludedBy(fields []string, live *unstructured.Unstructured, nodes []*corev1.Node) Misplaced {
	m := Misplaced{Ref: w.Ref}
	for _, field := range fields {
		selected := map[string]bool{}
		for _, n := range nodesOf(restrictedOnlyBy(field, live), nodes) {
			selected[n.Name] = true
		}
		for _, n := range nodes {
			if !selected[n.Name] {
				m.Fields = lists.AppendNew(m.Fields, field)
				m.Nodes = append(m.Nodes, n.Name)
			}
		}
	}
	slices.Sort(m.Nodes)
	m.Nodes = slices.Compact(m.Nodes)
	return m
}

// restrictedOnlyBy returns a DaemonSet that would run on all nodes, except for one field of the given DaemonSet.
func restrictedOnlyBy(field string, set *unstructured.Unstructured) *unstructured.Unstructured {
	pod := map[string]any{tolerations: []any{map[string]any{"operator": "Exists"}}}
	for _, name := range []string{field, "hostNetwork"} { // the host's network implies a toleration
		pod[name], _, _ = unstructured.NestedFieldNoCopy(set.Object, "spec", "template", "spec", name)
	}
	spec := map[string]any{"template": map[string]any{"spec": pod}}
	return &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
}
