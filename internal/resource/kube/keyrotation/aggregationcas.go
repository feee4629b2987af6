package keyrotation

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// aggregationTime is twice the interval (one minute) within which API servers reload their CA files.
const aggregationTime = 2 * time.Minute

// AggregationCAs manages the CAs with which aggregated API servers authenticate clients. API servers add their CAs to a
// ConfigMap, but never remove one before it expires.
type AggregationCAs struct {
	kubeapi.API `json:"api"`
	// Key is the ConfigMap key: "client-ca-file" or "requestheader-client-ca-file".
	Key string `json:"key"`
	// Certificates are the CA certificates that the bundle must contain, as PEM.
	Certificates string `json:"certificates"`
	// Retired are the digests of the certificates (DER) that the bundle must not contain.
	Retired []string `json:"retired,omitempty"`
}

func aggregationRef() kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: "ConfigMap", Namespace: "kube-system",
		Name: "extension-apiserver-authentication"}
}

// ID is named after the ConfigMap key.
func (a AggregationCAs) ID() resource.ID { return resource.ID{Kind: "aggregation-cas", Name: a.Key} }

// Observe records whether the bundle contains all "current" CAs, and whether it contains a "retired" CA (yes or no).
func (a AggregationCAs) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	_, live, err := a.read(ctx, env)
	if a.NotCreatedYet(err) || kube.IsNotFound(err) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}
	bundle := live.Data[a.Key]
	return resource.Observed{State: resource.Present, Values: map[string]string{
		"current": resource.YesNo(bundleHasAll(bundle, a.Certificates)),
		"retired": resource.YesNo(bundleHasAny(bundle, a.Retired...)),
	}}, nil
}

func (a AggregationCAs) read(ctx context.Context, env *resource.Env) (*kube.Client, *corev1.ConfigMap, error) {
	c, err := a.Open(ctx, env)
	if err != nil {
		return nil, nil, err
	}
	live, err := c.ConfigMap(ctx, aggregationRef().Namespace, aggregationRef().Name)
	return c, live, kubeapi.MarkTransient(err)
}

// Diff lists the CAs to add and to remove.
func (a AggregationCAs) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	if o.Value("current") != "yes" {
		changes = append(changes, resource.Change{What: "current CAs", Old: "absent", New: "present"})
	}
	if o.Value("retired") == "yes" {
		changes = append(changes, resource.Change{What: "retired CAs", Old: "present", New: "absent"})
	}
	return changes
}

// Apply waits for the current CAs before it removes the retired ones, so that the bundle is never empty.
func (a AggregationCAs) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	why, err := resource.Poll(ctx, env, time.Second, aggregationTime, func(ctx context.Context) (string, error) {
		why, err := a.prune(ctx, env)
		if err != nil && kube.IsTransient(err) {
			return err.Error(), nil
		}
		return why, err
	})
	if err == nil && why != "" {
		return fmt.Errorf("timed out after %v: %s; check the file that each API server uses for --%s", aggregationTime, why, a.Key)
	}
	return err
}

// prune removes the retired CAs from the bundle, unless a current CA is still missing there. It returns the reason why
// the bundle was not correct when it was read, or "" if it was. The reason is set even after a successful removal, so
// that the caller checks again: an API server that still trusts a retired CA adds it back immediately.
func (a AggregationCAs) prune(ctx context.Context, env *resource.Env) (why string, err error) {
	c, live, err := a.read(ctx, env)
	if err != nil {
		return "", err
	}
	bundle := live.Data[a.Key]
	switch {
	case !bundleHasAll(bundle, a.Certificates):
		return fmt.Sprintf("%s is missing a current CA", aggregationRef()), nil
	case bundleHasAny(bundle, a.Retired...):
		err := setData(ctx, c, aggregationRef(), live.ResourceVersion, a.Key, bundleWithout(bundle, a.Retired))
		return fmt.Sprintf("%s still contains a retired CA", aggregationRef()), err
	}
	return "", nil
}

// setData sets a key of a ConfigMap or Secret, and fails if the object no longer has the given resource version. A nil
// value removes the key.
func setData(ctx context.Context, c *kube.Client, of kube.Ref, version, key string, value any) error {
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": version}, "data": map[string]any{key: value},
	})
	if err == nil {
		_, err = c.Patch(ctx, of, types.MergePatchType, patch)
	}
	return err
}
