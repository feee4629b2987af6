package objectset

import (
	"context"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// set holds the recorded objects of one owner, and what the cluster file declares.
type set struct {
	owner owner
	// stored is the record in the cluster. For a component, current also has the inherited and declared objects.
	stored, current record
	// removed is set if the owner is no longer in the cluster file.
	removed bool
	// why is the reason for each deletion, and warning describes their effect.
	why, warning string
	// These functions report whether an object is declared by the owner, by a manifest with createOnce, or by another.
	declaredByOwner, handedOver, declaredByOthers func(kube.Ref) bool
}

// fate tells what happens to a recorded object.
type fate int

const (
	// retained objects stay in the record. They are still declared, or their entry was renamed and the new entry has
	// not taken them over yet.
	retained fate = iota
	// forgotten objects are dropped from the record, because they are gone or have another owner.
	forgotten
	// replaced objects are forgotten too. The plan names them, because another object has their name and label.
	replaced
	// released objects are dropped from the record and lose their label, but stay in the cluster.
	released
	// deleted objects are deleted, and forgotten afterwards.
	deleted
)

// decision is the fate of a recorded object.
type decision struct {
	fate fate
	// live is set unless the object is retained or forgotten, and why explains why it is not deleted.
	live *unstructured.Unstructured
	why  string
}

// decide returns the fate of a recorded object. It makes no request if the owner still declares it.
func (s set) decide(ctx context.Context, c *kube.Client, m member) (decision, error) {
	if s.declaredByOwner(m.Ref) {
		return decision{fate: retained}, nil
	}
	kind, err := c.KindInAnyVersion(ctx, m.APIVersion, m.Kind)
	if kube.IsUnserved(err) { // the cluster no longer has this kind
		return decision{fate: forgotten}, nil
	}
	if err != nil {
		return decision{}, err
	}

	m.APIVersion = kind.APIVersion
	if !kind.Namespaced {
		m.Namespace = ""
	}
	// A cluster-scoped object may have a second member in the record, with an earlier default namespace. Without that
	// namespace, it matches the object that the owner still declares.
	recordedTwice := s.declaredByOwner(m.Ref)
	// An object that moved to another entry is forgotten without being read. The other entry's step may be relabeling
	// it right now, so the result must not depend on its label.
	movedToOtherEntry := s.declaredByOthers(m.Ref) && !s.removed
	if recordedTwice || s.handedOver(m.Ref) || movedToOtherEntry {
		return decision{fate: forgotten}, nil
	}

	d, err := s.owner.decideUndeclared(ctx, c, m)
	// The entry was renamed, and the new entry has yet to take the object over.
	if d.live != nil && s.declaredByOthers(m.Ref) {
		return decision{fate: retained}, err
	}
	return d, err
}

// decideUndeclared reads a recorded object that the cluster file no longer declares, and returns its fate.
func (o owner) decideUndeclared(ctx context.Context, c *kube.Client, m member) (decision, error) {
	get := c.Get
	if kindName(m.Ref) == crdKind { // its schema can be megabytes long, and does not affect its fate
		get = c.GetMetadata
	}
	live, err := get(ctx, m.Ref)
	switch {
	case kube.IsNotFound(err):
		return decision{fate: forgotten}, nil
	case err != nil:
		return decision{}, err
	case m.UID != "" && m.UID != live.GetUID() && o.labels(live):
		return decision{fate: replaced, live: live,
			why: "it was deleted and re-created after Kubewright recorded it"}, nil
	case !o.owns(m, live): // the object with this name is no longer the one that the owner applied
		return decision{fate: forgotten}, nil
	case o.isComponent() && live.GetDeletionTimestamp() != nil: // a user's finalizer must not hold up the cluster
		return decision{fate: forgotten}, nil
	}

	other, err := o.otherOwner(ctx, c, live)
	switch why := keepReason(live); {
	case err != nil:
		return decision{}, err
	case other != "":
		return decision{fate: released, live: live, why: "it belongs to " + other}, nil
	case why != "":
		return decision{fate: released, live: live, why: why}, nil
	}
	return decision{fate: deleted, live: live}, nil
}
