package addons

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/addon"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// Content holds the objects of an add-on.
type Content struct {
	// Upstream holds the YAML documents that were copied from the add-on's release. They are applied first.
	Upstream string
	// Manifest is a template for kubeapi.ObjectsOf, and Values fills it in.
	Manifest string
	Values   map[string]any
	// Parts follow the objects of Manifest.
	Parts []Part
	// Guards lists resources that change nothing, and block the step before it applies any object.
	Guards []resource.Resource
	// Versions maps the names of CustomResourceDefinitions to the API version that the add-on reads.
	Versions map[string]string
	// SecretKey names the random value in each Secret, and SecretReader the DaemonSet that reads it.
	SecretKey, SecretReader string
	// Conflicts lists objects that exist only if the user has installed the same software.
	Conflicts []kube.Ref
	// Controllers lists the names by which the add-on's classes select it.
	Controllers []string
	// Needs lists the goals that the Pods need, besides those of every add-on.
	Needs []plan.Goal
	// After lists the resources that follow the objects.
	After    []resource.Resource
	Rollouts []workload.Rollout
}

// Part is a template for objects that only some clusters have. Its Secrets have their own data.
type Part struct {
	Manifest string
	Values   map[string]any
	// Ignored is kubeapi.Object.Ignored.
	Ignored []string
}

// Steps returns the step that deploys the add-on, or the findings that block it. It returns neither if the add-on is
// off, and then does not call content.
func (a Addon) Steps(in component.Context, content func(component.Context) Content) ([]plan.Step, []plan.Finding) {
	if !a.Enabled(in.Cluster.Addons) {
		return nil, nil
	}
	if findings := a.lacking(in.Cluster, in.Bundle); len(findings) > 0 {
		return nil, findings
	}

	c := content(in)
	resources, err := a.resources(in, c)
	if err != nil {
		return nil, []plan.Finding{{Severity: plan.Error, Message: err.Error()}}
	}

	needs := append([]plan.Goal{component.Access, component.NodeImages, component.Networked}, c.Needs...)
	return []plan.Step{{StepID: plan.StepID{Host: in.Executor, Name: a.Name},
		Order:     plan.Order{Needs: needs, Provides: []plan.Goal{component.AddonsReady}},
		Resources: resources, Health: plan.Health{Ensures: component.AsProbes(c.Rollouts)}}}, nil
}

// resources returns the check for other installations, the objects in order, and the resource that prunes all others.
func (a Addon) resources(in component.Context, c Content) ([]resource.Resource, error) {
	api := in.API
	upstream, err := a.upstreamObjects(api, c.Upstream)
	if err != nil {
		return nil, err
	}
	templated, err := kubeapi.ObjectsOf(api, a.Component, c.Manifest, c.Values)
	if err != nil {
		return nil, err
	}

	// The claim checks for another installation. It does not list Namespaces and CRDs among its objects.
	var namespaces, others []resource.Resource
	var claimed []kube.Ref
	objects := slices.Concat(upstream, templated)
	for _, object := range objects {
		ref := object.Ref()
		switch ref.Kind {
		case "Namespace": // it may exist already, with the user's objects
			namespaces = append(namespaces, object)
			continue
		case definitionKind:
			others = append(others, addon.Definition{Object: object, Version: c.Versions[ref.Name]})
			continue
		case "Secret":
			others = append(others, addon.RandomSecret{Object: object, Key: c.SecretKey, DaemonSet: c.SecretReader})
		case "StorageClass":
			others = append(others, addon.Class{Object: object, Annotations: []string{
				"storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class"}})
		case "IngressClass":
			others = append(others, addon.Class{Object: object,
				Annotations: []string{"ingressclass.kubernetes.io/is-default-class"}})
		default:
			others = append(others, object)
		}
		claimed = append(claimed, ref)
	}

	parts, err := a.partObjects(api, c.Parts)
	if err != nil {
		return nil, err
	}
	for _, object := range parts {
		objects = append(objects, object)
		others = append(others, object)
		claimed = append(claimed, object.Ref())
	}

	claim := addon.Claim{API: api, Component: a.Component, Field: a.Field, Namespace: a.Namespace,
		Image: path.Base(a.Images[0]), Objects: claimed, Conflicts: c.Conflicts, Controllers: c.Controllers}
	set := in.ObjectSet(a.Component, objects).Around(api, slices.Concat(namespaces, others, c.After)...)
	return slices.Concat([]resource.Resource{claim}, c.Guards, set), nil
}

func (a Addon) partObjects(api kubeapi.API, parts []Part) ([]kubeapi.Object, error) {
	var all []kubeapi.Object
	for _, part := range parts {
		objects, err := kubeapi.ObjectsOf(api, a.Component, part.Manifest, part.Values)
		if err != nil {
			return nil, err
		}
		for _, object := range objects {
			object.Ignored = part.Ignored
			all = append(all, object)
		}
	}
	return all, nil
}

const definitionKind = "CustomResourceDefinition"

// upstreamObjects parses and labels YAML documents. They are not templates, because schemas contain dollar signs.
func (a Addon) upstreamObjects(api kubeapi.API, text string) ([]kubeapi.Object, error) {
	var objects []kubeapi.Object
	for document := range strings.SplitSeq(text, "\n---\n") {
		var object map[string]any
		if err := yaml.Unmarshal([]byte(document), &object); err != nil {
			return nil, fmt.Errorf("reading the upstream objects of %s: %w", a.Name, err)
		}
		metadata, ok := object["metadata"].(map[string]any)
		if !ok { // the licence comment
			continue
		}

		owner := a.Component
		if object["kind"] == definitionKind {
			owner = objectset.DefinitionsComponent(owner)
		}
		metadata["labels"] = map[string]string{kubeapi.ManagedByLabel: kubeapi.ManagedBy, kubeapi.ComponentLabel: owner}
		o, err := kubeapi.NewObject(api, object)
		if err != nil {
			return nil, err
		}
		objects = append(objects, o)
	}
	return objects, nil
}
