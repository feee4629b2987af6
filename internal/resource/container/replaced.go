package container

import (
	"context"
	"regexp"

	"github.com/kubewright/kubewright/internal/resource"
)

// Replaced restarts containerd as another minor version, whose binaries and unit must be installed already. The old
// version removes all Pods first, because the new one may be unable to manage its shims.
type Replaced struct {
	// From is the old minor version: "1.7".
	From string `json:"from"`
	Pods Pods   `json:"pods"`
}

var minorPattern = regexp.MustCompile(`\d+\.\d+`)

// MinorOf returns the minor version in a text such as "containerd 1.7.24~ds1", or "".
func MinorOf(version string) string { return minorPattern.FindString(version) }

// RunningMinor returns the minor version of the running container runtime.
func RunningMinor(ctx context.Context, env *resource.Env) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	version, err := env.CRI.Version(ctx, resource.RuntimeInUse)
	return MinorOf(version), err
}

// ID is the same on every host.
func (Replaced) ID() resource.ID { return resource.ID{Kind: "runtime-replaced", Name: "containerd"} }

// Observe returns the running version in the value "minor".
func (Replaced) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	minor, err := RunningMinor(ctx, env)
	if err != nil {
		return resource.Observed{}, resource.TransientError{Err: err}
	}
	return resource.Observed{State: resource.Present, Values: map[string]string{"minor": minor}}, nil
}

// Diff reports the restart while the old version runs.
func (r Replaced) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("minor") == r.From, resource.Change{What: "version", Old: r.From,
		New: "the bundle's", Why: "all remaining Pods restart", Disturbs: true})
}

// Apply removes the Pods and restarts containerd. The kubelet is started again even after an error.
func (r Replaced) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := env.Systemd.DaemonReload(ctx); err != nil {
		return err
	}
	return r.Pods.withPodsRemoved(ctx, env, func() error { return env.Systemd.Restart(ctx, r.Pods.Runtime) })
}
