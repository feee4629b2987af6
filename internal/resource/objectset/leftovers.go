package objectset

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Leftovers selects the recorded objects that their entry no longer lists. Use it only if the objects of all entries in
// the cluster file are known.
type Leftovers struct {
	kubeapi.API `json:"api"`
	// Entry is the entry whose record is searched. If it is empty, the records of all entries that are not in Present
	// are searched.
	Entry   string   `json:"entry,omitempty"`
	Present []string `json:"present,omitempty"`
	// Own holds the objects of Entry. HandedOver holds those of entries with createOnce, and Others all the rest.
	Own        Listing `json:"own,omitempty"`
	HandedOver Listing `json:"handedOver,omitempty"`
	Others     Listing `json:"others,omitempty"`
}

func (l Leftovers) name() string { return cmp.Or(l.Entry, "of removed manifests") }

// fate tells what happens to a recorded object.
type fate int

const (
	// retained objects stay in the record. They are still listed, or their entry was renamed and the new entry has not
	// taken them over yet.
	retained fate = iota
	// forgotten objects are dropped from the record, because they are gone or have another owner.
	forgotten
	// leftBehind objects are dropped from the record, although they stay in the cluster.
	leftBehind
	// deleted objects are deleted, and forgotten afterwards.
	deleted
)

// recordedObject is an object in a record, with its fate.
type recordedObject struct {
	fate fate
	// live and entry are set for the fates leftBehind and deleted, and why explains the first.
	live       *unstructured.Unstructured
	entry, why string
}

// sortedRecord is a record with the fate of each of its objects.
type sortedRecord struct {
	record
	fates []recordedObject // in the order of Objects
}

// observe is like sort, but finds nothing while the cluster is being created.
func (l Leftovers) observe(ctx context.Context, env *resource.Env) ([]sortedRecord, error) {
	if l.New {
		return nil, nil
	}
	c, err := l.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	return l.sort(ctx, c)
}

// sort reads the records, and decides the fate of each object. It makes no request for objects that are still listed.
func (l Leftovers) sort(ctx context.Context, c *kube.Client) ([]sortedRecord, error) {
	records, err := l.records(ctx, c)
	if err != nil {
		return nil, err
	}
	j := judge{c, l.Entry == "", l.Own.contains(), l.HandedOver.contains(), l.Others.contains()}
	var sorted []sortedRecord
	for _, r := range records {
		fates := make([]recordedObject, len(r.Objects))
		err := concurrently(len(r.Objects), func(i int) (err error) {
			if fates[i], err = j.decide(ctx, r.Entry, r.Objects[i]); err != nil {
				return fmt.Errorf("reading %s of manifest %s: %w", describe(r.Objects[i]), r.Entry, err)
			}
			return nil
		})
		if err != nil {
			return nil, safeError(err)
		}
		sorted = append(sorted, sortedRecord{r, fates})
	}
	return sorted, nil
}

// safeError bounds the text of a failed request. Only a lost connection is worth the engine's retries.
func safeError(err error) error {
	if isDisconnected(err) {
		return kubeapi.MarkTransient(err)
	}
	return errors.New(kube.OneLine(err.Error()))
}

func (l Leftovers) records(ctx context.Context, c *kube.Client) ([]record, error) {
	if l.Entry == "" {
		return readOtherRecords(ctx, c, l.Present)
	}
	r, err := readRecord(ctx, c, l.Entry)
	if err != nil || r.Entry == "" {
		return nil, err
	}
	return []record{r}, nil
}

// judge decides the fates of recorded objects. Its functions report where the cluster file lists an object.
type judge struct {
	client *kube.Client
	// removed is set for the records of removed entries.
	removed                 bool
	own, handedOver, others func(kube.Ref) bool
}

func (j judge) decide(ctx context.Context, entry string, r kube.Ref) (recordedObject, error) {
	if j.own(r) {
		return recordedObject{fate: retained}, nil
	}
	kind, err := j.client.KindInAnyVersion(ctx, r.APIVersion, r.Kind)
	if kube.IsUnserved(err) {
		return recordedObject{fate: forgotten}, nil
	}
	if err != nil {
		return recordedObject{}, err
	}
	if r.APIVersion = kind.APIVersion; !kind.Namespaced {
		r.Namespace = ""
	}
	// The first case is a cluster-scoped object that is also recorded with an earlier default namespace. In the last
	// case, the other entry's step may be running, so the result must not depend on the object's label.
	if j.own(r) || j.handedOver(r) || j.others(r) && !j.removed {
		return recordedObject{fate: forgotten}, nil
	}
	live, err := j.client.Get(ctx, r)
	switch {
	case kube.IsNotFound(err) || err == nil && live.GetLabels()[Label] != entry:
		return recordedObject{fate: forgotten}, nil
	case err != nil || j.others(r):
		return recordedObject{fate: retained}, err
	}
	o := recordedObject{fate: leftBehind, live: live, entry: entry, why: keepReason(live)}
	owner, err := foreignOwner(ctx, j.client, live)
	switch {
	case owner != "":
		o.why = "it belongs to " + owner
	case o.why == "":
		o.fate = deleted
	}
	return o, err
}
