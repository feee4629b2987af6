package container

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// StaticPodsGone is that some static Pods are no more: their manifests are gone, and the kubelet has ended them, all at
// once. It is for Pods that have to end before something else does; what put the manifests there still has them to
// undo.
type StaticPodsGone struct {
	// Names of the Pods without the node's: "kube-apiserver".
	Names []string `json:"names"`
	// Dir is where their manifests are, by their names.
	Dir string `json:"dir"`
	// AtOnce says that they are not given time to end by themselves: what they would still write is thrown away.
	AtOnce bool `json:"atOnce,omitempty"`
}

const (
	// endTime is how long a kubelet may take to end Pods: half a minute, which static Pods have by default to end by
	// themselves, and what it takes to notice.
	endTime = time.Minute
	// endPause is between looking and looking again.
	endPause = 200 * time.Millisecond
)

// ID has the names.
func (p StaticPodsGone) ID() resource.ID {
	return resource.ID{Kind: "static-pods-gone",
		Name: strings.Join(p.Names, ",")}
}

func (p StaticPodsGone) manifest(name string) string { return path.Join(p.Dir, name+".yaml") }

// Destructive implements resource.Destructive.
func (StaticPodsGone) Destructive() {}

// Observe finds which have a "manifest NAME", and which have "runs NAME". It is Present whatever it finds.
func (p StaticPodsGone) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	values := map[string]string{}
	for _, name := range p.Names {
		_, err := env.Files.Stat(p.manifest(name))
		if err == nil {
			values["manifest "+name] = "yes"
		} else if !errors.Is(err, fs.ErrNotExist) {
			return resource.Observed{}, err
		}
		ready, err := p.ready(ctx, env, name)
		if err != nil {
			return resource.Observed{}, err
		}
		if len(ready) > 0 {
			values["runs "+name] = "yes"
		}
	}
	return resource.Observed{State: resource.Present, Values: values}, nil
}

// ready are the sandboxes of a Pod that run.
func (p StaticPodsGone) ready(ctx context.Context, env *resource.Env, name string) ([]*cri.PodSandbox, error) {
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	pods, err := resource.StaticPods(limited, env, name)
	if err != nil {
		return nil, err
	}
	var ready []*cri.PodSandbox
	for _, s := range pods {
		if s.GetState() == cri.PodSandboxState_SANDBOX_READY {
			ready = append(ready, s)
		}
	}
	return ready, nil
}

// Diff says what ends.
func (p StaticPodsGone) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, name := range p.Names {
		switch {
		case o.Value("runs "+name) != "":
			changes = append(changes, resource.Change{What: name, Old: "active", New: "inactive", Disturbs: true})
		case o.Value("manifest "+name) != "":
			changes = append(changes, resource.Change{What: name, Old: "not running", New: "absent"})
		}
	}
	return changes
}

// Apply takes the manifests away and waits until the Pods have ended. If no kubelet does that, the runtime is told to.
func (p StaticPodsGone) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	for _, name := range p.Names {
		// or the kubelet runs the Pod by them
		if err := resource.Ensure(ctx, env, ManifestCopies{Manifest: p.manifest(name)}); err != nil {
			return err
		}
		if err := env.Files.Remove(p.manifest(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	var running []*cri.PodSandbox // when it was last known
	var unseen error
	why, err := resource.Patiently(ctx, env, endPause, endTime, func(ctx context.Context) (string, error) {
		left, err := p.left(ctx, env)
		if err != nil {
			if ctx.Err() == nil {
				unseen = err
			}
			return err.Error(), nil // a runtime that does not answer may yet
		}
		running, unseen = left, nil
		if len(left) == 0 {
			return "", nil
		}
		if p.AtOnce {
			err = resource.StopContainers(ctx, env, left, 0)
		}
		return "waiting for " + namesOf(left) + " to end", err
	})
	switch {
	case err != nil || why == "":
		return err
	case unseen != nil:
		return resource.TransientError{Err: fmt.Errorf("whether %s ended is not known: %w", strings.Join(p.Names, ", "),
			unseen)}
	}
	return p.end(ctx, env, running)
}

// namesOf are the names of Pods, with the node's.
func namesOf(pods []*cri.PodSandbox) string {
	var names []string
	for _, s := range pods {
		names = append(names, s.GetMetadata().GetName())
	}
	return strings.Join(names, ", ")
}

// left are the sandboxes that still run.
func (p StaticPodsGone) left(ctx context.Context, env *resource.Env) ([]*cri.PodSandbox, error) {
	var all []*cri.PodSandbox
	for _, name := range p.Names {
		ready, err := p.ready(ctx, env, name)
		if err != nil {
			return nil, err
		}
		all = append(all, ready...)
	}
	return all, nil
}

// end has the runtime end what the kubelet did not.
func (p StaticPodsGone) end(ctx context.Context, env *resource.Env, left []*cri.PodSandbox) error {
	if err := resource.StopContainers(ctx, env, left, resource.StopTime); err != nil {
		return err
	}
	return resource.TransientError{
		Err: fmt.Errorf(
			"the kubelet did not end %s within %s after their manifests went, so their containers were stopped; "+
				"\"journalctl -u kubelet\" says why", namesOf(left), endTime)}
}
