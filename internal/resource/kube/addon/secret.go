package addon

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// RandomSecret manages a Secret with one random value. The value is generated on the host, and never replaced.
type RandomSecret struct {
	// Object is the Secret without its data.
	kubeapi.Object `json:"secret"`
	// Key is the name of the value.
	Key string `json:"key"`
	// DaemonSet, if not empty, names a DaemonSet in the Secret's namespace whose Pods read the value when they start,
	// and must agree on it. They are restarted if a deleted Secret is re-created.
	DaemonSet string `json:"daemonSet,omitempty"`
}

// ID is named after the kind, namespace and name.
func (k RandomSecret) ID() resource.ID {
	return resource.ID{Kind: "random-secret", Name: k.Object.ID().Name}
}

// Observe returns Absent if the Secret or its value is missing. The value "restart" then tells whether the DaemonSet
// exists, whose Pods must restart to read the new value.
func (k RandomSecret) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	want, live, err := readBoth(ctx, env, k.Object)
	if err != nil {
		return resource.Observed{}, err
	}

	if live != nil {
		if value, _, _ := unstructured.NestedString(live.Object, "data", k.Key); value != "" {
			return resource.Observed{State: resource.Present}, nil
		}
	}
	o := resource.Observed{State: resource.Absent}
	if k.DaemonSet == "" || k.API.New {
		return o, nil
	}

	c, err := k.API.Open(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	daemonSet, err := find(ctx, c, k.daemonSetRef(want.GetNamespace()))
	o.Values = map[string]string{"restart": resource.YesNo(daemonSet != nil)}
	return o, err
}

func (k RandomSecret) daemonSetRef(namespace string) kube.Ref {
	return kube.Ref{APIVersion: "apps/v1", Kind: "DaemonSet", Namespace: namespace, Name: k.DaemonSet}
}

// Diff reports the creation of the Secret, and the restart of the DaemonSet.
func (k RandomSecret) Diff(o resource.Observed) []resource.Change {
	changes := k.Object.Diff(o)
	if o.Value("restart") == "yes" {
		changes = append(changes, resource.Change{What: "Pods of DaemonSet " + k.DaemonSet, Old: "running",
			New: "restarted", Why: "to read the new value", Disturbs: true})
	}
	return changes
}

// restart replaces the DaemonSet's Pods, as kubectl rollout restart does.
func (k RandomSecret) restart(ctx context.Context, env *resource.Env, namespace string) error {
	c, err := k.API.Open(ctx, env)
	if err != nil {
		return err
	}
	r := k.daemonSetRef(namespace)
	patch := fmt.Appendf(nil, `{"spec": {"template": {"metadata": {"annotations": {%q: %q}}}}}`,
		"kubectl.kubernetes.io/restartedAt", env.Kernel.Now().UTC().Format(time.RFC3339))
	if _, err := c.Patch(ctx, r, types.MergePatchType, patch); err != nil && !kube.IsNotFound(err) {
		return kubeapi.MarkTransient(fmt.Errorf("restarting %s: %w", r, err))
	}
	return nil
}

// Apply applies the Secret with a new value.
func (k RandomSecret) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	want, _, err := readBoth(ctx, env, k.Object)
	if err != nil {
		return err
	}

	// Restart the DaemonSet first: if the run is interrupted, the value is still missing, so the next run repeats the
	// restart. The new Pods wait for the Secret.
	if before.Value("restart") == "yes" {
		if err := k.restart(ctx, env, want.GetNamespace()); err != nil {
			return err
		}
	}

	want.Object["data"] = map[string]any{k.Key: base64.StdEncoding.EncodeToString([]byte(rand.Text()))}
	o, err := kubeapi.NewObject(k.API, want.Object)
	if err != nil {
		return err
	}
	return o.Apply(ctx, env, before)
}
