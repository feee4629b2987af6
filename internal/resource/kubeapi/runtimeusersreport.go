package kubeapi

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// RuntimeUsersReport looks for Pods that mount the socket or the files of a container runtime that their node gives
// up. It finds a list of sentences without their ends, one for each controller and path.
type RuntimeUsersReport struct {
	API API `json:"api"`
	// Leaves are the names of the runtimes that go, by node.
	Leaves map[string]string `json:"leaves"`
}

// ID is the same everywhere.
func (RuntimeUsersReport) ID() resource.ID {
	return resource.ID{Kind: "runtime-users", Name: "cluster"}
}

// Look reads all Pods. Those that have ended count: a CronJob runs again.
func (r RuntimeUsersReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	c, err := r.API.open(ctx, env)
	if err != nil {
		return nil, err
	}
	type use struct{ path, namespace, controller string }
	users := map[use][]string{}
	err = c.Each(ctx, kube.Ref{APIVersion: "v1", Kind: "Pod"}, func(pod *unstructured.Unstructured) {
		node, _, _ := unstructured.NestedString(pod.Object, "spec", "nodeName")
		volumes, _, _ := unstructured.NestedSlice(pod.Object, "spec", "volumes")
		for _, item := range volumes {
			volume, _ := item.(map[string]any)
			u := use{namespace: pod.GetNamespace()}
			u.path, _, _ = unstructured.NestedString(volume, "hostPath", "path")
			if owner := metav1.GetControllerOfNoCopy(pod); owner != nil {
				u.controller = owner.Name
			}
			if of := runtimeAt(u.path); of != "" && of == r.Leaves[node] {
				users[u] = append(users[u], podID(pod))
			}
		}
	})
	if err != nil {
		return nil, passing(fmt.Errorf("reading Pods: %w", err))
	}
	found := []string{}
	for u, pods := range users {
		found = append(found, fmt.Sprintf("Pods mount %q of %s, which will no longer run the Pods of their nodes: %s",
			u.path, runtimeAt(u.path), someOf(pods)))
	}
	slices.Sort(found)
	return found, nil
}

// runtimeAt is the name of the container runtime that a path of a node usually belongs to; empty of all others.
func runtimeAt(hostPath string) string {
	p := strings.TrimPrefix(path.Clean(hostPath), "/var") + "/" // /var/run leads to /run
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
