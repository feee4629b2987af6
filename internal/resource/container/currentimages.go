package container

import (
	"context"
	"fmt"
	"slices"
	"strings"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// CurrentImages restarts the containers of add-ons that run another image than their Pod's resource.ImageMarks state.
// A node that misses a patch gets the new Pods from Kubernetes, and starts them from its old images of the same names.
//
// It leaves Pods with other marks alone, because their workload replaces them without an interruption.
type CurrentImages struct {
	// Images holds this host's images by their marks.
	Images map[string]MarkedImage `json:"images"`
}

// MarkedImage is an image of the bundle.
type MarkedImage struct {
	Name string `json:"name"`
	ID   string `json:"id"`
}

// ID returns the same ID on every host.
func (CurrentImages) ID() resource.ID { return resource.ID{Kind: "current-images", Name: "add-ons"} }

// outdated returns the running containers whose image is not the marked one. It ignores errors, so that a broken
// runtime does not block the step.
func (r CurrentImages) outdated(ctx context.Context, env *resource.Env) (outdated []*cri.Container) {
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	pods, _ := env.CRI.Pods(ctx, nil)
	for _, pod := range pods {
		marks := resource.ParseImageMarks(pod.GetAnnotations()[resource.ImagesAnnotation])
		if len(marks) == 0 {
			continue
		}
		containers, _ := env.CRI.Containers(ctx, pod.GetId())
		for _, c := range containers {
			wanted := r.Images[marks[c.GetMetadata().GetName()]]
			if c.GetState() != cri.ContainerState_CONTAINER_RUNNING || !imagesDiffer(c.GetImageId(), wanted.ID) {
				continue
			}
			// A webhook may have given the Pod another image, which a restart would not change.
			if imageName(ctx, env, c) == wanted.Name {
				outdated = append(outdated, c)
			}
		}
	}
	return outdated
}

// imageName returns the image that a container's Pod asks for, or "" if it is unknown. CRI-O has it only in the status.
func imageName(ctx context.Context, env *resource.Env, c *cri.Container) string {
	if name := c.GetImage().GetUserSpecifiedImage(); name != "" {
		return name
	}
	status, _ := env.CRI.Container(ctx, c.GetId())
	return status.GetImage().GetImage()
}

// imagesDiffer reports whether two image IDs are known and different. CRI-O writes them without the algorithm.
func imagesDiffer(a, b string) bool {
	return a != "" && b != "" && strings.TrimPrefix(a, "sha256:") != strings.TrimPrefix(b, "sha256:")
}

// Observe lists the names of the outdated containers in the value "outdated".
func (r CurrentImages) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	var names []string
	for _, c := range r.outdated(ctx, env) {
		names = append(names, c.GetMetadata().GetName())
	}
	if len(names) == 0 {
		return resource.Observed{State: resource.Present}, nil
	}
	slices.Sort(names)
	return resource.Observed{State: resource.Present,
		Values: map[string]string{"outdated": strings.Join(slices.Compact(names), ", ")}}, nil
}

// Diff reports the restart.
func (CurrentImages) Diff(o resource.Observed) []resource.Change {
	names := o.Value("outdated")
	return resource.ChangeIf(names != "", resource.Change{What: resource.WhatRestart,
		Why: names + " started before this host had the bundle's image", Disturbs: true})
}

// Apply stops the outdated containers. The kubelet starts them again, from the image that now has the name.
func (r CurrentImages) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	for _, c := range r.outdated(ctx, env) {
		if err := env.CRI.StopContainer(ctx, c.GetId(), resource.StopTime); err != nil {
			return resource.TransientError{
				Err: fmt.Errorf("stopping %s, which runs an outdated image: %w", c.GetMetadata().GetName(), err)}
		}
	}
	return nil
}
