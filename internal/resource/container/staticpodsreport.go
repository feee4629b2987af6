package container

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// StaticPodsReport looks at the static Pods that the machine shall run, and whether they do. It needs no API. It finds
// a list of StaticPodFound.
type StaticPodsReport struct {
}

// StaticPodFound is a static Pod as its manifest says.
type StaticPodFound struct {
	// Name of the Pod without the node's: "kube-apiserver".
	Name string `json:"name"`
	// Image of its first container: "registry.k8s.io/kube-apiserver:v1.37.1".
	Image string `json:"image,omitempty"`
	// Unhealthy is why it does not run as the manifest says, with what it said last; empty if it runs.
	Unhealthy string `json:"unwell,omitempty"`
	// File is the name of its manifest.
	File string `json:"file"`
	// None says that the file holds no Pod. Name is then that of the file.
	None bool `json:"none,omitempty"`
	// Copy says that the file is a second manifest of a Pod whose own is there, too (ManifestCopies). Whether it runs
	// is not looked at.
	Copy bool `json:"copy,omitempty"`
	// Ours says that it is a copy of a manifest that Kubewright wrote, so that applying sets it aside.
	Ours bool `json:"ours,omitempty"`
}

// staticPodsDir is where the kubelet finds them, as kubeadm tells it.
const staticPodsDir = "/etc/kubernetes/manifests"

// ID is the same everywhere.
func (r StaticPodsReport) ID() resource.ID { return resource.ID{Kind: "static-pods", Name: "machine"} }

// Look reads the manifests, and asks the container runtime for each.
func (r StaticPodsReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	names, err := manifestFiles(env, staticPodsDir)
	if err != nil {
		return nil, err
	}
	if _, err := env.CRI.Version(ctx, resource.RuntimeInUse); err != nil {
		return nil, err // how they are cannot be known
	}
	found := []StaticPodFound{}
	for _, name := range names {
		p := StaticPodFound{Name: strings.TrimSuffix(name, ".yaml"), File: name}
		pod := readStaticPod(env, path.Join(staticPodsDir, name))
		if pod == nil {
			p.Unhealthy, p.None = name+" is no Pod", true
			found = append(found, p)
			continue
		}
		p.Name, p.Image = pod.Name, pod.Spec.Containers[0].Image
		own := pod.Name + ".yaml"
		if name != own && slices.Contains(names, own) {
			first := readStaticPod(env, path.Join(staticPodsDir, own))
			p.Copy = first != nil && first.Name == pod.Name && first.Namespace == pod.Namespace
			p.Ours = p.Copy && first.Annotations[resource.ManifestAnnotation] != ""
		}
		if !p.Copy {
			p.Unhealthy, err = StaticPodRuns{Name: pod.Name,
				Digest: pod.Annotations[resource.ManifestAnnotation]}.Check(ctx, env)
			if err != nil {
				return nil, err
			}
		}
		found = append(found, p)
	}
	return found, nil
}
