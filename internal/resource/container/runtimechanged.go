package container

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// RuntimeSwitch switches the kubelet to another container runtime, which must already be running. The new runtime does
// not know the old runtime's containers, which would keep holding their ports and data. They are therefore stopped
// before the kubelet's configuration is switched, so that no Pod runs twice wherever the switch is interrupted.
type RuntimeSwitch struct {
	// From and To are the names of the old and the new runtime.
	From string `json:"from"`
	To   string `json:"to"`
	// Pods represents the Pods of the old runtime.
	Pods Pods `json:"pods"`
	// Unmount is the path prefix of the network namespaces that the old runtime leaves mounted. It may be empty.
	Unmount string `json:"unmount,omitempty"`
}

// ID returns the same ID on every host.
func (RuntimeSwitch) ID() resource.ID {
	return resource.ID{Kind: "runtime-change", Name: "kubelet"}
}

// Observe returns the runtime in use in the value "runtime".
func (RuntimeSwitch) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	var failed error
	name := InUse(func(path string) []byte {
		content, err := resource.ReadIfExists(env, path)
		failed = errors.Join(failed, err)
		return content
	})
	return resource.Observed{State: resource.Present, Values: map[string]string{"runtime": name}}, failed
}

// Diff reports the switch if the old runtime is still in use.
func (r RuntimeSwitch) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("runtime") == r.From,
		resource.Change{What: "container runtime", Old: r.From, New: r.To,
			Why: "all remaining Pods restart", Disturbs: true})
}

// Apply removes the Pods and reconfigures the kubelet to start them with the new runtime.
func (r RuntimeSwitch) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	from := facts.RuntimeNamed(r.From).Endpoint()
	to := facts.RuntimeNamed(r.To).Endpoint()
	// Stop nothing unless the new runtime responds.
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	if _, err := env.CRI.Version(limited, to); err != nil {
		return resource.TransientError{Err: fmt.Errorf("%w; the Pods keep running in %s", err, r.From)}
	}

	return r.Pods.withPodsRemoved(ctx, env, func() error {
		if r.Unmount != "" { // the old runtime leaves its network namespaces mounted
			if err := (Pods{Namespaces: r.Unmount}).unmount(env, resource.Observed{}); err != nil {
				return err
			}
		}
		if err := replaceIn(env, kubeletConfig, from, to); err != nil {
			return err
		}
		// The switch is complete if the old runtime no longer counts as in use.
		if o, err := r.Observe(ctx, env); err != nil || r.Diff(o) == nil {
			return err
		}
		// The kubelet has no configuration yet, so crictl's configuration determines which runtime is in use.
		return replaceIn(env, CrictlConfig, from, to)
	})
}

// replaceIn replaces text in a file, if the file exists.
func replaceIn(env *resource.Env, path, from, to string) error {
	content, err := resource.ReadIfExists(env, path)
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
