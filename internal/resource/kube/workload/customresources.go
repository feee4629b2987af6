package workload

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// waitAnnotation exempts a custom resource from the wait if its value is "false".
	waitAnnotation = "kubewright.dev/wait"
	// maxStatusDelay allows for an operator's leader election, which usually takes up to 15 seconds.
	maxStatusDelay = 30 * time.Second
)

// Scope selects the objects of a manifest or chart that must be ready. The zero value selects the Awaited kinds.
type Scope struct {
	CustomResources bool `json:"customResources,omitempty"`
	// StatusDelay is the time that an operator gets to write the first condition. kstatus considers an object without
	// conditions ready, which every object is just after its creation.
	StatusDelay time.Duration `json:"statusDelay,omitempty"`
}

// NewScope returns the scope of an entry with the given timeout.
func NewScope(customResources bool, timeout time.Duration) Scope {
	if !customResources {
		return Scope{}
	}
	return Scope{CustomResources: true, StatusDelay: min(maxStatusDelay, timeout/2)}
}

// Includes reports whether CheckReady reads an object.
func (s Scope) Includes(r kube.Ref) bool { return Awaited(r) || (s.CustomResources && mayBeCustom(r)) }

// mayBeCustom reports whether an object's group has a dot, as that of every custom resource does. This excludes volume
// claims and Services, which may become ready only through a later entry. kstatus considers the remaining built-in
// kinds ready.
func mayBeCustom(r kube.Ref) bool {
	_, unknown := kube.KindOf(r.APIVersion, r.Kind)
	return unknown != nil && strings.Contains(r.APIVersion, ".")
}

// CheckReady first checks workloads, Jobs and CustomResourceDefinitions with the package-level function CheckReady. If
// they are ready and s.CustomResources is set, it checks the custom resources by the conventions of the kstatus
// library, and gives their operators time to write a first condition.
func (s Scope) CheckReady(ctx context.Context, env *resource.Env, c *kube.Client, objects []kube.Ref) (Readiness,
	error) {
	if r, err := CheckReady(ctx, env, c, objects); err != nil || r.Why.Failed() || !s.CustomResources {
		return r, err
	}
	refs := lists.Filter(objects, mayBeCustom)
	live, err := readCustomResources(ctx, c, refs)
	if err != nil {
		return Readiness{}, err
	}

	var withoutConditions []*unstructured.Unstructured
	for _, u := range live {
		// The plan reports a missing object as drift, and users can exempt an object from the wait.
		if u == nil || u.GetAnnotations()[waitAnnotation] == "false" {
			continue
		}
		// Compute fails if the status does not follow the conventions. Ignore that, because waiting would not help.
		if result, err := status.Compute(u); err == nil && result.Status != status.CurrentStatus {
			return notReady(u, cmp.Or(result.Message, string(result.Status))), nil
		}
		if conditions, _, _ := unstructured.NestedSlice(u.Object, "status", "conditions"); len(conditions) == 0 {
			withoutConditions = append(withoutConditions, u)
		}
	}

	if len(withoutConditions) == 0 {
		return Readiness{}, nil
	}
	operatorStart, err := latestStart(ctx, c, objects)
	if err != nil {
		return Readiness{}, err
	}
	return s.checkFirstStatus(ctx, c, withoutConditions, operatorStart, env.Kernel.Now())
}

func notReady(u *unstructured.Unstructured, why string) Readiness {
	name := kube.OneLine(kube.RefOf(u).String())
	return Readiness{Why: condition.Newf(condition.Unreconciled, name,
		`%s is not ready: %s (the annotation %s: "false" skips this wait)`, name, kube.OneLine(why), waitAnnotation)}
}

// readCustomResources reads the objects concurrently, and returns them in the order of refs. A missing object is nil.
func readCustomResources(ctx context.Context, c *kube.Client, refs []kube.Ref) ([]*unstructured.Unstructured, error) {
	live := make([]*unstructured.Unstructured, len(refs))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(readsAtOnce)
	for i, r := range refs {
		g.Go(func() error {
			kind, err := c.Kind(ctx, r.APIVersion, r.Kind)
			if err == nil {
				if !kind.Namespaced { // the reference may have the default namespace of its manifest or chart
					r.Namespace = ""
				}
				live[i], err = c.Get(ctx, r)
			}
			if err != nil && !kube.IsNotFound(err) {
				return fmt.Errorf("reading %s: %w", r, err)
			}
			return nil
		})
	}
	return live, g.Wait()
}

// latestStart estimates when the operator of the custom resources started. The operator could be any Deployment among
// the objects, so it returns the latest time at which the Available condition of one of them changed.
func latestStart(ctx context.Context, c *kube.Client, objects []kube.Ref) (latest time.Time, _ error) {
	for _, r := range objects {
		if !Awaited(r) || r.Kind != "Deployment" {
			continue
		}
		d, err := c.Read[appsv1.Deployment](ctx, r)
		if err != nil {
			return latest, fmt.Errorf("reading %s: %w", r, err)
		}
		for _, state := range d.Status.Conditions {
			if state.Type == appsv1.DeploymentAvailable && state.LastTransitionTime.After(latest) {
				latest = state.LastTransitionTime.Time
			}
		}
	}
	return latest, nil
}

// checkFirstStatus reports an object without conditions as not ready if its operator is still expected to write one.
// That is the case if its definition declares conditions, and either the object was created or the operator started
// less than StatusDelay ago.
func (s Scope) checkFirstStatus(ctx context.Context, c *kube.Client, withoutConditions []*unstructured.Unstructured,
	operatorStart, now time.Time) (Readiness, error) {
	recent := func(t time.Time) bool { return now.Sub(t).Abs() < s.StatusDelay } // the hosts' clocks may differ
	// The objects of a kind share one definition, so it is read once.
	checked := map[string]bool{}
	for _, u := range withoutConditions {
		kind := u.GroupVersionKind().String()
		withinDelay := recent(operatorStart) || recent(u.GetCreationTimestamp().Time)
		if checked[kind] || !withinDelay {
			continue
		}
		checked[kind] = true
		switch declared, err := declaresConditions(ctx, c, u); {
		case declared:
			return notReady(u, "its operator has not reported a condition yet"), nil
		case err != nil && !kube.IsNotFound(err): // a built-in kind has no definition
			return Readiness{}, fmt.Errorf("reading the definition of %s: %w", u.GetKind(), err)
		}
	}
	return Readiness{}, nil
}

// declaresConditions reports whether an object's CustomResourceDefinition has the field status.conditions.
func declaresConditions(ctx context.Context, c *kube.Client, u *unstructured.Unstructured) (bool, error) {
	kind, err := c.Kind(ctx, u.GetAPIVersion(), u.GetKind())
	if err != nil {
		return false, err
	}
	crd, err := c.Get(ctx, kube.Ref{APIVersion: "apiextensions.k8s.io/v1", Kind: crdKind,
		Name: kind.Plural + "." + u.GroupVersionKind().Group})
	if err != nil {
		return false, err
	}

	versions, _, _ := unstructured.NestedSlice(crd.Object, "spec", "versions")
	for _, item := range versions {
		if version, _ := item.(map[string]any); version["name"] == u.GroupVersionKind().Version {
			_, declared, _ := unstructured.NestedFieldNoCopy(version, "schema", "openAPIV3Schema", "properties",
				"status", "properties", "conditions")
			return declared, nil
		}
	}
	return false, nil
}
