package container

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// RuntimeChanged is that the kubelet uses another container runtime, which runs by the time this is applied. The new
// one knows nothing of the old one's containers, which would hold their ports and data. So they end first, and only
// then the kubelet's configuration names the new one: wherever that is interrupted, no Pod runs twice.
type RuntimeChanged struct {
	// From and To are names of runtimes.
	From string `json:"from"`
	To   string `json:"to"`
	// Pods are what the old one runs.
	Pods Pods `json:"pods"`
	// Unmount is how the paths of network namespaces begin that it leaves mounted; may be empty.
	Unmount string `json:"unmount,omitempty"`
}

// ID is the same everywhere.
func (RuntimeChanged) ID() resource.ID { return resource.ID{Kind: "runtime-change", Name: "kubelet"} }

// Destructive implements resource.Destructive.
func (RuntimeChanged) Destructive() {}

// Observe finds the "runtime" in use.
func (RuntimeChanged) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	var failed error
	name := InUse(func(path string) []byte {
		content, err := resource.ReadIfThere(env, path)
		failed = errors.Join(failed, err)
		return content
	})
	return resource.Observed{State: resource.Present, Values: map[string]string{"runtime": name}}, failed
}

// Diff is the change.
func (r RuntimeChanged) Diff(o resource.Observed) []resource.Change {
	if o.Value("runtime") != r.From {
		return nil
	}
	return []resource.Change{{What: "container runtime", Old: r.From, New: r.To,
		Why: "all Pods that are left restart", Disturbs: true}}
}

// Apply removes the Pods, and has the kubelet start them by the new runtime.
func (r RuntimeChanged) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	from, to := facts.RuntimeNamed(r.From).Endpoint(), facts.RuntimeNamed(r.To).Endpoint()
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	if _, err := env.CRI.Version(limited, to); err != nil {
		return resource.TransientError{Err: fmt.Errorf("%w; the Pods stay with %s", err, r.From)}
	}
	return r.Pods.whileGone(ctx, env, func() error {
		if r.Unmount != "" {
			if err := (Pods{Namespaces: r.Unmount}).unmount(env, resource.Observed{}); err != nil {
				return err
			}
		}
		if err := replaceIn(env, kubeletConfig, from, to); err != nil {
			return err
		}
		if o, err := r.Observe(ctx, env); err != nil || r.Diff(o) == nil {
			return err
		}
		return replaceIn(env, CrictlConfig, from, to) // there is no kubelet yet
	})
}

// replaceIn edits a file, if it is there.
func replaceIn(env *resource.Env, path, from, to string) error {
	content, err := resource.ReadIfThere(env, path)
	if err != nil || len(content) == 0 {
		return err
	}
	is, err := env.Files.Stat(path)
	if err != nil {
		return err
	}
	return env.Files.Write(path, resource.Attributes{Mode: is.Mode},
		strings.NewReader(strings.ReplaceAll(string(content), from, to)))
}
