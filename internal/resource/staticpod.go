package resource

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// StaticPod identifies a static Pod on a host.
type StaticPod struct {
	Name string `json:"name"` // without the node name suffix: "kube-apiserver"
}

// ManifestAnnotation is the annotation that identifies the manifest from which a static Pod was created.
const ManifestAnnotation = "kubewright.dev/manifest"

// StaticPods returns the sandboxes of a static Pod, given its name without the node name suffix. It ignores Pods with
// the same prefix that were created through the API.
func StaticPods(ctx context.Context, env *Env, name string) ([]*cri.PodSandbox, error) {
	pods, err := env.CRI.Pods(ctx, map[string]string{"io.kubernetes.pod.namespace": "kube-system"})
	return slices.DeleteFunc(pods, func(s *cri.PodSandbox) bool {
		// distinguishes etcd from etcd-events, since a node may have any name
		component := s.GetLabels()["component"]
		return s.GetAnnotations()["kubernetes.io/config.source"] != "file" ||
			!strings.HasPrefix(s.GetMetadata().GetName(), name+"-") ||
			(component != "" && component != name)
	}), err
}

// StopStaticPod stops the running containers of a static Pod. The kubelet restarts them immediately.
func StopStaticPod(ctx context.Context, env *Env, p StaticPod) error {
	pods, err := StaticPods(ctx, env, p.Name)
	if err != nil {
		return TransientError{err}
	}
	if err := StopContainers(ctx, env, pods, StopTime); err != nil {
		return TransientError{fmt.Errorf("stopping %s so that the kubelet restarts it: %w", p.Name, err)}
	}
	return nil
}

// StopTime is a container's grace period, equal to the default terminationGracePeriodSeconds.
const StopTime = 30 * time.Second

// StopContainers stops the running containers of the given sandboxes. The runtime kills any container that has not
// exited within the given time.
func StopContainers(ctx context.Context, env *Env, sandboxes []*cri.PodSandbox, within time.Duration) error {
	for _, pod := range sandboxes {
		list, err := env.CRI.Containers(ctx, pod.GetId())
		if err != nil {
			return err
		}
		for _, c := range list {
			if c.GetState() != cri.ContainerState_CONTAINER_RUNNING {
				continue
			}
			if err := env.CRI.StopContainer(ctx, c.GetId(), within); err != nil {
				return err
			}
		}
	}
	return nil
}
