package container

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// PodRestart has the containers of a static Pod restarted when something changes that they read only when they start,
// and that its manifest does not say: a certificate that is renewed. It stands before the manifest: a Pod that is not
// there yet needs none, and one whose manifest changes is restarted by the kubelet.
type PodRestart struct {
	// Name of the Pod without the node's: "kube-scheduler".
	Name string `json:"name"`
	// Manifest is the file that the kubelet runs it by.
	Manifest string `json:"manifest"`
	// RestartOn are resources of the same step.
	RestartOn []resource.ID `json:"restartOn"`
}

// ID names the Pod.
func (p PodRestart) ID() resource.ID { return resource.ID{Kind: "pod-restart", Name: p.Name} }

// Observe looks whether there is a manifest. By which certificate its Pod was started is not to be seen; the machine
// remembers what changed since.
func (p PodRestart) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	_, err := env.Files.Stat(p.Manifest)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return resource.Observed{State: resource.Absent}, nil
	case err != nil:
		return resource.Observed{}, fmt.Errorf("looking for %s: %w", p.Manifest, err)
	}
	return resource.Observed{State: resource.Present}, nil
}

// Diff says nothing: it is only ever triggered.
func (p PodRestart) Diff(resource.Observed) []resource.Change { return nil }

// Apply does nothing.
func (p PodRestart) Apply(context.Context, *resource.Env, resource.Observed) error { return nil }

// TriggeredBy is what its containers read when they start.
func (p PodRestart) TriggeredBy() []resource.ID { return p.RestartOn }

// Trigger is the restart, if there is a Pod.
func (p PodRestart) Trigger(o resource.Observed, by []resource.ID) resource.Change {
	if o.State == resource.Absent {
		return resource.Change{}
	}
	var names []string
	for _, id := range by {
		names = append(names, id.Name)
	}
	return resource.Change{What: "restart", Why: "it reads " + strings.Join(names, ", ") + " only when it starts",
		Disturbs: true}
}

// Fire stops the containers that run. The kubelet starts them again at once, and they see the files that are there now:
// what is mounted alone stays what it was in a container that runs.
func (p PodRestart) Fire(ctx context.Context, env *resource.Env, _ []resource.ID) error {
	if o, err := p.Observe(ctx, env); err != nil || o.State == resource.Absent {
		return err
	}
	return resource.EndStaticPod(ctx, env, resource.StaticPod{Name: p.Name})
}

// Ran says that nothing is started again when what it reads goes.
func (p PodRestart) Ran(resource.Observed) bool { return false }

// Refire does nothing.
func (p PodRestart) Refire(context.Context, *resource.Env) error { return nil }
