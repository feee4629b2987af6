package staticpod

import (
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// Report lists the machine's static Pods and whether they are running. It does not need the API server. Its
// result is a list of Found.
type Report struct {
}

// Found describes a file in the static Pod directory and the state of its Pod.
type Found struct {
	// Name is the Pod's name without the node suffix: "kube-apiserver".
	Name string `json:"name"`
	// Image is the image of the first container: "registry.k8s.io/kube-apiserver:v1.37.1".
	Image string `json:"image,omitempty"`
	// Unhealthy explains why the Pod is not running with this manifest, including its last log lines. It is empty for a
	// healthy Pod.
	Unhealthy condition.Condition `json:"unwell,omitzero"`
	// Started is the time at which the running container was created, or zero if there is none.
	Started time.Time `json:"started,omitzero"`
	// File is the manifest's file name.
	File string `json:"file"`
	// None is true if the file does not define a Pod. Name is then derived from the file name.
	None bool `json:"none,omitempty"`
	// Copy is true if the file duplicates another manifest in the directory (see ManifestCopies). The Pod's health is
	// then not checked.
	Copy bool `json:"copy,omitempty"`
	// Ours is true if the file duplicates a manifest that Kubewright wrote, in which case apply moves it away.
	Ours bool `json:"ours,omitempty"`
	// LostLog explains why the Pod's audit log is no longer written. It is empty if the log is written or not wanted.
	LostLog string `json:"lostLog,omitempty"`
}

// ID returns the same ID on every host.
func (r Report) ID() resource.ID { return resource.ID{Kind: "static-pods", Name: "machine"} }

// Look reads the manifests and queries the container runtime for each Pod.
func (r Report) Look(ctx context.Context, env *resource.Env) ([]Found, error) {
	names, err := manifestFiles(env, Dir)
	if err != nil {
		return nil, err
	}
	if _, err := env.CRI.Version(ctx, resource.RuntimeInUse); err != nil {
		return nil, err // the Pods' state is unknown without the runtime
	}

	found := []Found{}
	for _, name := range names {
		p := Found{Name: strings.TrimSuffix(name, ".yaml"), File: name}
		pod := readStaticPod(env, path.Join(Dir, name))
		if pod == nil {
			p.Unhealthy = condition.New(condition.NotStarted, p.Name, name+" is not a Pod manifest")
			p.None = true // the file defines no Pod
			found = append(found, p)
			continue
		}

		p.Name = pod.Name
		p.Image = pod.Spec.Containers[0].Image

		// A file is a copy if the file that is named after its Pod defines the same Pod. Kubewright wrote that
		// original if it has Kubewright's annotation.
		originalFile := pod.Name + ".yaml"
		if name != originalFile && slices.Contains(names, originalFile) {
			original := readStaticPod(env, path.Join(Dir, originalFile))
			p.Copy = original != nil && original.Name == pod.Name && original.Namespace == pod.Namespace
			p.Ours = p.Copy && original.Annotations[resource.ManifestAnnotation] != ""
		}

		if !p.Copy {
			probe := Runs{Name: pod.Name, Digest: pod.Annotations[resource.ManifestAnnotation]}
			p.Unhealthy, err = probe.Check(ctx, env)
			if err != nil {
				return nil, err
			}
			if c, _ := runningStaticPod(ctx, env, pod.Name); c != nil { // the health check reports an error
				p.Started = c.Created
				p.LostLog = lostLog(env, InputsOf(*pod), c.ID)
			}
		}
		found = append(found, p)
	}
	return found, nil
}

// lostLog describes an audit log that a running static Pod no longer writes, or returns "".
func lostLog(env *resource.Env, r Inputs, container string) string {
	if r.AuditLog == "" {
		return ""
	}
	if p, found := resource.ContainerProcess(env, container); found {
		return r.lostLog(env, p)
	}
	return ""
}
