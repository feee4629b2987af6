package kubenode

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// RuntimeUsersReport finds Pods that mount the socket or files of a container runtime that their node will stop using.
// Its result is a list of sentences without final periods, one per controller and path.
type RuntimeUsersReport struct {
	API kubeapi.API `json:"api"`
	// Leaves maps each node to the name of the runtime that it will stop using.
	Leaves map[string]string `json:"leaves"`
}

// ID is the same on every host.
func (RuntimeUsersReport) ID() resource.ID {
	return resource.ID{Kind: "runtime-users", Name: "cluster"}
}

// Look describes the Pods that mount a path of the runtime that their node will stop using, grouped by controller and
// path. It includes terminated Pods, because a CronJob will run again.
func (r RuntimeUsersReport) Look(ctx context.Context, env *resource.Env) ([]string, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}

	type use struct{ path, namespace, controller string }
	podsByUse := map[use][]string{}
	err = c.EachPod(ctx, "", func(pod *corev1.Pod) {
		for _, volume := range pod.Spec.Volumes {
			if volume.HostPath == nil {
				continue
			}
			u := use{path: volume.HostPath.Path, namespace: pod.Namespace}
			if owner := metav1.GetControllerOfNoCopy(pod); owner != nil {
				u.controller = owner.Name
			}
			oldRuntime := r.Leaves[pod.Spec.NodeName] // empty if the node keeps its runtime
			if runtime := runtimeAt(u.path); runtime != "" && runtime == oldRuntime {
				podsByUse[u] = append(podsByUse[u], kube.NameOf(pod))
			}
		}
	})
	if err != nil {
		return nil, kubeapi.MarkTransient(fmt.Errorf("reading Pods: %w", err))
	}

	messages := []string{}
	for u, pods := range podsByUse {
		messages = append(messages,
			fmt.Sprintf("Pods mount %q, which belongs to %s, but their nodes will no longer use that runtime: %s",
				u.path, runtimeAt(u.path), words.Join(pods, kubeapi.MaxNames)))
	}
	slices.Sort(messages)
	return messages, nil
}

// runtimeAt returns the name of the container runtime to which a host path usually belongs, or "" if there is none.
func runtimeAt(hostPath string) string {
	p := strings.TrimPrefix(path.Clean(hostPath), "/var") + "/" // /var/run is a link to /run
	for name, places := range map[string][]string{
		"docker":     {"/run/docker.sock/", "/run/cri-dockerd.sock/", "/run/docker/", "/lib/docker/"},
		"containerd": {"/run/containerd/", "/lib/containerd/"},
		"cri-o":      {"/run/crio/", "/lib/containers/"},
	} {
		if slices.ContainsFunc(places, func(place string) bool { return strings.HasPrefix(p, place) }) {
			return name
		}
	}
	return ""
}
