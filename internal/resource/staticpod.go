package resource

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// StaticPod names one on a machine.
type StaticPod struct {
	Name string `json:"name"` // without the node's: "kube-apiserver"
}

// ManifestAnnotation is the annotation of static Pods that says which manifest they come from.
const ManifestAnnotation = "kubewright.dev/manifest"

// StaticPods are the sandboxes of a static Pod, by its name without the node's. Pods of the same beginning that came by
// the API are others'.
func StaticPods(ctx context.Context, env *Env, name string) ([]*cri.PodSandbox, error) {
	pods, err := env.CRI.Pods(ctx, map[string]string{"io.kubernetes.pod.namespace": "kube-system"})
	return slices.DeleteFunc(pods, func(s *cri.PodSandbox) bool {
		component := s.GetLabels()["component"] // which tells etcd from etcd-events: the name of a node may be anything
		return s.GetAnnotations()["kubernetes.io/config.source"] != "file" ||
			!strings.HasPrefix(s.GetMetadata().GetName(), name+"-") || component != "" && component != name
	}), err
}

// EndStaticPod ends those of a static Pod that run. The kubelet starts them again at once.
func EndStaticPod(ctx context.Context, env *Env, p StaticPod) error {
	pods, err := StaticPods(ctx, env, p.Name)
	if err != nil {
		return TransientError{err}
	}
	if err := StopContainers(ctx, env, pods, StopTime); err != nil {
		return TransientError{fmt.Errorf("stopping %s, so that the kubelet restarts it: %w", p.Name, err)}
	}
	return nil
}

// StopTime is how long a container may take to end by itself: that of Pods that say nothing
// (terminationGracePeriodSeconds).
const StopTime = 30 * time.Second

// StopContainers has the runtime stop those of some sandboxes that run, and kill those that have not ended by a time.
func StopContainers(ctx context.Context, env *Env, of []*cri.PodSandbox, within time.Duration) error {
	for _, pod := range of {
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
