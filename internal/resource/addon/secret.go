package addon

import (
	"context"
	"crypto/rand"
	"encoding/base64"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// RandomSecret manages a Secret with one random value. The value is generated on the host, and never replaced.
type RandomSecret struct {
	// Object is the Secret without its data.
	kubeapi.Object `json:"secret"`
	// Key is the name of the value.
	Key string `json:"key"`
}

// ID is named after the kind, namespace and name.
func (k RandomSecret) ID() resource.ID {
	return resource.ID{Kind: "random-secret", Name: k.Object.ID().Name}
}

// Observe returns Absent if the Secret or its value is missing.
func (k RandomSecret) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	_, live, err := readBoth(ctx, env, k.Object)
	if err != nil {
		return resource.Observed{}, err
	}
	if live != nil {
		if value, _, _ := unstructured.NestedString(live.Object, "data", k.Key); value != "" {
			return resource.Observed{State: resource.Present}, nil
		}
	}
	return resource.Observed{State: resource.Absent}, nil
}

// Apply applies the Secret with a new value.
func (k RandomSecret) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	want, _, err := readBoth(ctx, env, k.Object)
	if err != nil {
		return err
	}
	want.Object["data"] = map[string]any{k.Key: base64.StdEncoding.EncodeToString([]byte(rand.Text()))}
	o, err := kubeapi.NewObject(k.API, want.Object)
	if err != nil {
		return err
	}
	return o.Apply(ctx, env, before)
}
