package objectrecovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
)

const (
	// pageSize is small because an object can have 1.5 MiB. etcd and the API server load whole objects even for a list
	// of metadata.
	pageSize = 16
	// maxObjects limits a recovery, whose report must fit in one message.
	maxObjects = 50_000
	// requestsAtOnce is the number of objects that are read or written concurrently.
	requestsAtOnce = 8
)

// candidate is an object of the backup, with all that is needed to decide on it.
type candidate struct {
	ref kube.Ref
	// saved is the object in the backup. Unless needsContent is true for it, it has only the essential metadata.
	saved *unstructured.Unstructured
	// named is set for the object that the request names.
	named bool

	// live is the object in the live cluster, or nil. It too has only metadata unless needsContent is true.
	live        *unstructured.Unstructured
	kindMissing bool
	// volume is the live PersistentVolume that a claim was bound to, or nil. If it is nil, volumeWasRetained tells
	// whether its data may have outlived it.
	volume            *corev1.PersistentVolume
	volumeWasRetained bool
	// tokenWouldRevive is set for a Secret whose former token would be valid again.
	tokenWouldRevive bool
	// releaseInstalled is set for a Helm revision if the live cluster has any revision of that release.
	releaseInstalled bool
}

// observation is the input for decide.
type observation struct {
	candidates []*candidate
	// unreadable holds the errors of the kinds that could not be listed.
	unreadable map[kube.Ref]error
	// addresses maps the cluster IPs and node ports in the live cluster to their Services.
	addresses map[string]string
}

// observer reads the backup and the live cluster.
type observer struct{ backup, live *kube.Client }

func (o observer) observe(ctx context.Context, request Request) (found observation, err error) {
	resources, err := storedResources(ctx, o.backup)
	if err != nil {
		return found, fmt.Errorf("listing the kinds in the backup: %w", err)
	}
	wanted, err := o.readNamed(ctx, resources, request)
	if err != nil {
		return found, err
	}

	found.candidates = []*candidate{wanted}
	namespace := wanted.ref.Namespace
	if kindOf(wanted.ref) == namespaceKind {
		namespace = wanted.ref.Name
	}
	namespaceExists := true
	if namespace != "" {
		if namespaceExists, err = o.checkNamespace(ctx, namespace, wanted); err != nil {
			return found, err
		}
		if err := o.addContents(ctx, resources, namespace, &found); err != nil {
			return found, err
		}
	}

	if err := concurrently(ctx, found.candidates, func(ctx context.Context, c *candidate) error {
		if err := o.complete(ctx, c, namespaceExists); err != nil {
			return fmt.Errorf("examining %s: %w", c.ref, err)
		}
		return nil
	}); err != nil {
		return found, err
	}
	if _, hasService := lists.Find(found.candidates, func(c *candidate) bool { return c.is(serviceKind) }); hasService {
		found.addresses, err = liveAddresses(ctx, o.live)
	}
	return found, err
}

// MissingError reports that a backup lacks the requested object.
type MissingError struct {
	Object string `json:"object"`
}

func (e MissingError) Error() string {
	return "the backup has no " + e.Object + "; check the name and --namespace, or choose an earlier backup from " +
		"\"kubewright backup list\" with --from"
}

// readNamed reads the object that a request names.
func (o observer) readNamed(ctx context.Context, resources []metav1.APIResource, request Request) (*candidate, error) {
	resource, err := findResource(resources, request.Kind)
	if err != nil {
		return nil, err
	}
	ref := refTo(resource, cmp.Or(request.Namespace, metav1.NamespaceDefault), request.Name)
	saved, err := o.backup.Get(ctx, ref)
	if kube.IsNotFound(err) {
		return nil, MissingError{Object: ref.String()}
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s from the backup: %w", ref, err)
	}
	return &candidate{ref: ref, saved: saved, named: true}, nil
}

// checkNamespace reports whether the live cluster has a namespace. It fails if objects cannot be recovered into it.
func (o observer) checkNamespace(ctx context.Context, name string, wanted *candidate) (exists bool, err error) {
	if wanted.is(namespaceKind) && wanted.saved.GetDeletionTimestamp() != nil {
		return false, fmt.Errorf("namespace %s was already being deleted when the backup was taken; choose an earlier "+
			"backup from \"kubewright backup list\" with --from", name)
	}

	live, err := o.live.GetMetadata(ctx, kube.NamespaceRef(name))
	switch {
	case kube.IsNotFound(err) && wanted.is(namespaceKind):
		return false, nil
	case kube.IsNotFound(err):
		return false, fmt.Errorf("namespace %s does not exist; create it, or run: kubewright backup recover "+
			"namespace/%[1]s", name)
	case err != nil:
		return false, fmt.Errorf("reading namespace %s: %w", name, err)
	case live.GetDeletionTimestamp() != nil:
		return false, fmt.Errorf("namespace %s is still being deleted; try again when it is gone", name)
	}
	return true, nil
}

// addContents adds the objects of a namespace that belong to the named object, which is the first candidate.
func (o observer) addContents(ctx context.Context, resources []metav1.APIResource, namespace string,
	found *observation) error {
	var contents []*candidate
	found.unreadable = map[kube.Ref]error{}
	for _, resource := range lists.Filter(resources, func(r metav1.APIResource) bool { return r.Namespaced }) {
		kind := refTo(resource, namespace, "")
		query := kube.Query{PageSize: pageSize, Limit: maxObjects + 1 - len(contents)}
		err := o.backup.Visit(ctx, kind, query, func(m *metav1.PartialObjectMetadata) {
			ref := refTo(resource, namespace, m.Name)
			contents = append(contents, &candidate{ref: ref, saved: essentialMetadata(m)})
		})
		switch {
		case len(contents) > maxObjects:
			return fmt.Errorf("namespace %s has more than %d objects in the backup; copy those that you need with "+
				"\"kubewright backup open\"", namespace, maxObjects)
		case isDisconnected(err):
			return fmt.Errorf("listing each %s in the backup: %w", kind.Kind, err)
		case err != nil:
			found.unreadable[kind] = err
		}
	}

	if wanted := found.candidates[0]; !wanted.is(namespaceKind) {
		contents = dependentsOf(wanted, contents)
		clear(found.unreadable) // these kinds are most likely unrelated to the object
	}
	found.candidates = append(found.candidates, contents...)
	return nil
}

// essentialMetadata returns an object with only the metadata that decisions need. Annotations can be large.
func essentialMetadata(m *metav1.PartialObjectMetadata) *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetUID(m.UID)
	u.SetLabels(m.Labels)
	u.SetOwnerReferences(m.OwnerReferences)
	u.SetDeletionTimestamp(m.DeletionTimestamp)
	if account := m.Annotations[corev1.ServiceAccountNameKey]; account != "" {
		u.SetAnnotations(map[string]string{corev1.ServiceAccountNameKey: account,
			corev1.ServiceAccountUIDKey: m.Annotations[corev1.ServiceAccountUIDKey]})
	}
	return u
}

// needsContent reports whether the decision on an object depends on more than its metadata. Such objects are small.
func (c *candidate) needsContent() bool {
	return c.is(claimKind, serviceKind, statefulSetKind, jobKind, podKind, roleBindingKind) || c.isDefaultAccount()
}

// complete reads the rest of what is needed to decide on a candidate.
func (o observer) complete(ctx context.Context, c *candidate, namespaceExists bool) (err error) {
	// A controlled StatefulSet is read too, because its claims depend on it.
	if c.inherentReason() != "" && !c.is(statefulSetKind) {
		return nil
	}
	readLive := o.live.GetMetadata
	if c.needsContent() {
		readLive = o.live.Get
		if c.saved, err = o.backup.Get(ctx, c.ref); err != nil {
			return err
		}
	}

	if _, err := o.live.Kind(ctx, c.ref.APIVersion, c.ref.Kind); err != nil {
		c.kindMissing = kube.IsUnserved(err)
		return ignoreNotFound(err)
	}
	if namespaceExists {
		if c.live, err = readLive(ctx, c.ref); ignoreNotFound(err) != nil {
			return err
		}
		if c.live != nil && !c.needsContent() {
			c.live.SetAnnotations(nil) // they can be large
			c.live.SetManagedFields(nil)
		}
	}

	switch {
	case c.is(claimKind):
		return o.readVolume(ctx, c)
	case c.is(secretKind):
		return o.examineSecret(ctx, c)
	}
	return nil
}

func ignoreNotFound(err error) error {
	if kube.IsNotFound(err) {
		return nil
	}
	return err
}

// isDisconnected reports whether further requests are pointless.
func isDisconnected(err error) bool {
	_, unreachable := errors.AsType[*kube.UnreachableError](err)
	return unreachable || errors.Is(err, context.Canceled)
}

// concurrently calls do for a few items at a time, and stops at the first error.
func concurrently[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(requestsAtOnce)
	for _, item := range items {
		if running.Err() != nil {
			break
		}
		group.Go(func() error { return do(running, item) })
	}
	return cmp.Or(group.Wait(), ctx.Err())
}
