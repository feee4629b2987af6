package keyrotation

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

const (
	// rewritePause is the minimum time between rewrites. Each rewrite is a write to etcd and an event for watchers.
	rewritePause = 10 * time.Millisecond
	// maxRefusals is the number of rejections after which the remaining objects of a resource type are skipped, because
	// a webhook may be slow to fail.
	maxRefusals = 20
)

// Rewritten re-encrypts everything in etcd with the current encryption settings, so that no other key is needed to read
// it. All API servers must already write with those settings, and must still be able to read the stored data.
type Rewritten struct {
	kubeapi.API `json:"api"`
	// Etcd lists etcd's client URLs. The first one that responds is used.
	Etcd []string `json:"etcd"`
	// EtcdCA is the path of the CA file. EtcdClient is the path of a client certificate and key without ".crt" and
	// ".key".
	EtcdCA     string `json:"etcdCA"`
	EtcdClient string `json:"etcdClient"`
	// EventsEtcd lists the client URLs of a separate etcd for events, if there is one. It uses the same credentials.
	EventsEtcd []string `json:"eventsEtcd,omitempty"`
	// Prefix is the prefix of the cluster's etcd keys: "/registry".
	Prefix string `json:"prefix"`
	// Marker is the prefix of encrypted values: "k8s:enc:secretbox:v1:key-2-ab12:". It is empty if encryption is off.
	Marker string `json:"marker,omitempty"`
	// Resources lists the encrypted resources, as in an EncryptionConfiguration: "secrets", "*.apps", "*.", "*.*".
	Resources []string `json:"resources,omitempty"`
}

// ID is the same on every host.
func (r Rewritten) ID() resource.ID { return resource.ID{Kind: "rewritten", Name: "stored objects"} }

// Observe reads etcd up to the first stale value. The state is Present only if it read everything and found none.
func (r Rewritten) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	s, err := r.storage(ctx, env)
	if r.NotCreatedYet(err) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}
	stale, err := s.stale(ctx, 1)
	if err != nil {
		return resource.Observed{}, err
	}
	return resource.PresentIf(len(stale) == 0), nil
}

// Diff does not list individual objects, because they change constantly.
func (r Rewritten) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State != resource.Present, resource.Change{What: "rewritten", Old: "no", New: "yes",
		Why: "so that all objects are stored with the current encryption settings"})
}

// Apply rewrites the stale objects and then reads etcd again, which is the only way to verify the result.
func (r Rewritten) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	s, err := r.storage(ctx, env)
	if err != nil {
		return err
	}
	stale, err := s.stale(ctx, math.MaxInt)
	if err != nil {
		return err
	}

	failed, err := rewriteAll(ctx, env, s.api, stale)
	if err != nil {
		return err
	}
	if stale, err = s.stale(ctx, math.MaxInt); err != nil {
		return err
	}
	return notRewritten(stale, failed)
}

// rewriteAll rewrites the objects. It returns the errors of those that failed, by etcd key.
func rewriteAll(ctx context.Context, env *resource.Env, c *kube.Client, all []storedObject) (map[string]error, error) {
	r := rewriter{
		client:   c,
		versions: map[schema.GroupVersionResource]string{},
		refusals: map[schema.GroupVersionResource]int{},
		failed:   map[string]error{},
	}
	pace := time.NewTicker(rewritePause)
	defer pace.Stop()

	for i, o := range all {
		if i%500 == 0 {
			env.ReportProgress(fmt.Sprintf("rewriting objects: %d of %d", i, len(all)))
		}
		if o.internal {
			continue // no API serves this key
		}
		if r.refusals[o.resourceType] >= maxRefusals {
			continue // give up on this type, because each refusal by a failing webhook can take a long time
		}

		<-pace.C
		if err := interruption(ctx, env); err != nil {
			return nil, err
		}
		if err := r.rewrite(ctx, o); err != nil {
			return nil, kubeapi.MarkTransient(err)
		}
	}
	return r.failed, nil
}

// rewriter rewrites objects through the API, and records those that the API refuses.
type rewriter struct {
	client   *kube.Client
	versions map[schema.GroupVersionResource]string // cached results of servedVersion
	refusals map[schema.GroupVersionResource]int    // the number of refused objects of each resource type
	failed   map[string]error                       // the reason for each refusal, by etcd key
}

// rewrite rewrites one object, or records its refusal. It returns only errors that must stop all rewriting.
func (r *rewriter) rewrite(ctx context.Context, o storedObject) error {
	version, cached := r.versions[o.resourceType]
	if !cached {
		var err error
		version, err = servedVersion(ctx, r.client, o.resourceType)
		if err != nil {
			return err
		}
		r.versions[o.resourceType] = version
	}
	if version == "" {
		r.recordRefusal(o, fmt.Errorf("the API serves no version of this resource; enable one (in its "+
			"CustomResourceDefinition or with --runtime-config), or delete the key %s from etcd", o.key))
		return nil
	}

	err := r.client.Rewrite(ctx, o.resourceType.GroupResource().WithVersion(version), o.namespace, o.name)
	if _, unreachable := errors.AsType[*kube.UnreachableError](err); unreachable {
		return fmt.Errorf("rewriting %s: %w", o, err)
	}
	if err == nil || kube.IsNotFound(err) || kube.IsConflict(err) {
		return nil // an object that was deleted or updated meanwhile needs no rewrite
	}

	if o.resourceType.Resource == "secrets" {
		err = secretRefusal{err} // hides a message that may quote the Secret
	}
	r.recordRefusal(o,
		fmt.Errorf("%w; make the webhook or policy allow no-op updates, or correct or delete the object", err))
	return nil
}

func (r *rewriter) recordRefusal(o storedObject, reason error) {
	r.refusals[o.resourceType]++
	r.failed[o.key] = reason
}

// interruption returns an error if the run was interrupted or canceled.
func interruption(ctx context.Context, env *resource.Env) error {
	select {
	case <-env.Interrupted:
		return context.Canceled
	default:
		return ctx.Err()
	}
}

// servedVersion returns a served version of a resource, or "" if there is none. For custom resources it prefers the
// storage version, which needs no conversion.
func servedVersion(ctx context.Context, c *kube.Client, resourceType schema.GroupVersionResource) (string, error) {
	if resourceType.Version != "" || resourceType.Group == unknownGroup {
		// A built-in resource has its version if it is served, and unknownGroup and no version if it is not.
		return resourceType.Version, nil
	}

	crd, err := c.Get(ctx, kube.Ref{APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinition",
		Name: resourceType.GroupResource().String()})
	if kube.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", err
	}

	version := ""
	for _, v := range mapsAt(crd.Object, "spec", "versions") {
		if v["served"] == true && (version == "" || v["storage"] == true) {
			version, _ = v["name"].(string)
		}
	}
	return version, nil
}

// notRewritten returns an error for the objects that are still stale, with one reason per resource type, or nil if
// there are none. failed holds the API's refusals by etcd key. The error is transient unless a refusal is permanent.
func notRewritten(stale []storedObject, failed map[string]error) error {
	if len(stale) == 0 {
		return nil
	}

	var names, reasons []string
	explained := map[schema.GroupVersionResource]bool{}
	transient := true
	for _, o := range stale {
		if err := failed[o.key]; err != nil {
			names = append(names, o.String())
			transient = transient && kube.IsTransient(err)
			if !explained[o.resourceType] {
				explained[o.resourceType] = true
				reasons = append(reasons, fmt.Sprintf("%s: %v", o, err))
			}
		}
	}

	if len(names) == 0 { // none of the stale objects was refused
		names = words.Strings(stale)
		reasons = []string{"The API server accepted all updates, but etcd does not store these objects with the " +
			"expected encryption. Check that all API servers run with the same encryption configuration. Events " +
			"left in an etcd that no longer serves them expire by themselves"}
	}

	err := fmt.Errorf("not rewritten: %s. %s", words.Join(names, kubeapi.MaxNames), strings.Join(reasons, ". "))
	if transient {
		return resource.TransientError{Err: err}
	}
	return err
}
