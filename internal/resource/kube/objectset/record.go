package objectset

import (
	"context"
	"encoding/json"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	recordVersion = 1
	// maxRecord is the size limit of a record in bytes. A ConfigMap holds 1 MiB, and the rest is left for Error.
	maxRecord = 1_000_000
	// maxError is the number of characters in Error.
	maxError = 2000
	// uidSize is the length of the UIDs that API servers assign.
	uidSize = 36
)

// record lists the objects of an owner. Its zero value stands for a record that does not exist.
type record struct {
	Version int `json:"version"`
	// Applied is false from the start of a manifest's apply until it has succeeded. Error is the reason if it failed.
	Applied bool   `json:"applied,omitempty"`
	Error   string `json:"error,omitempty"`
	// CreateOnce marks a manifest that is handed over once it is applied. Its record lists no objects.
	CreateOnce bool `json:"createOnce,omitempty"`
	// FinishedJobs holds the digests of a manifest's Jobs with a TTL that have completed.
	FinishedJobs []string `json:"finishedJobs,omitempty"`
	// Members lists each object that the owner may have created.
	Members []member `json:"objects,omitempty"`
}

// member is an object in a record.
type member struct {
	// Ref may have a namespace although its kind is cluster-scoped, as in Object.
	kube.Ref
	// UID is empty from just before an object is created until its UID is recorded. Earlier releases recorded no UIDs.
	UID types.UID
}

// MarshalJSON encodes a member as a row, to fit more of them in a ConfigMap. Earlier releases ignore the last column.
func (m member) MarshalJSON() ([]byte, error) {
	return json.Marshal([5]string{m.APIVersion, m.Kind, m.Namespace, m.Name, string(m.UID)})
}

// UnmarshalJSON decodes a row with or without a UID.
func (m *member) UnmarshalJSON(text []byte) error {
	var row [5]string
	err := json.Unmarshal(text, &row)
	*m = member{kube.Ref{APIVersion: row[0], Kind: row[1], Namespace: row[2], Name: row[3]}, types.UID(row[4])}
	return err
}

func (r record) exists() bool { return r.Version > 0 }

func (r record) encode() string {
	text, _ := json.Marshal(r) // it holds only strings, numbers and booleans
	return string(text)
}

// fits reports whether a ConfigMap can hold the record once all UIDs are known.
func (r record) fits() bool {
	size := len(r.encode())
	for _, m := range r.Members {
		size += max(0, uidSize-len(m.UID))
	}
	return size <= maxRecord
}

func (r record) refs() []kube.Ref {
	return lists.Map(r.Members, func(m member) kube.Ref { return m.Ref })
}

// lookUp returns a member for each object, with its UID if the record has one.
func (r record) lookUp(refs []kube.Ref) []member {
	uids := map[identity]types.UID{}
	for _, m := range r.Members {
		uids[identityOf(m.Ref)] = m.UID
	}
	members := make([]member, len(refs))
	for i, ref := range refs {
		members[i] = member{ref, uids[identityOf(ref)]}
	}
	return members
}

// with returns a copy of the record in which the given members are replaced or appended.
func (r record) with(members []member) record {
	all := slices.Concat(r.Members, members)
	index := map[identity]int{}
	r.Version = recordVersion
	r.Members = nil
	for _, m := range all {
		if i, known := index[identityOf(m.Ref)]; known {
			r.Members[i] = m
			continue
		}
		index[identityOf(m.Ref)] = len(r.Members)
		r.Members = append(r.Members, m)
	}
	return r
}

func (o owner) decodeRecord(text string) (record, error) {
	var r record
	if err := o.Store.Decode(o.Name, text, recordVersion, &r); err != nil {
		return record{}, err
	}
	if slices.ContainsFunc(r.Members, func(m member) bool { return !addressable(m.Ref) }) {
		return record{}, o.Store.Corrupt(o.Name)
	}
	return r, nil
}

// readRecord returns the owner's record, or the zero record if there is none.
func (o owner) readRecord(ctx context.Context, c *kube.Client) (record, error) {
	text, found, err := o.Store.Read(ctx, c, o.Name)
	if !found {
		return record{}, err
	}
	return o.decodeRecord(text)
}

// writeRecord stores a record. The zero record deletes it.
func (o owner) writeRecord(ctx context.Context, c *kube.Client, r record) error {
	if !r.exists() {
		return o.Store.Delete(ctx, c, o.Name)
	}
	return o.Store.Write(ctx, c, o.Name, r)
}

// recordChange describes an update of the owner's record that changes no object.
func (o owner) recordChange() resource.Change {
	return resource.Change{What: "record of " + o.String(), Old: "outdated", New: "up to date"}
}
