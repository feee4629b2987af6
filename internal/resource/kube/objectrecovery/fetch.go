package objectrecovery

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
)

// Spool is an empty file that holds objects between Fetch and Run. They include Secrets.
type Spool interface {
	io.ReaderAt
	io.WriterAt
}

// ownershipProof is a record in the backup that shows which objects Kubewright managed.
type ownershipProof interface {
	RecordRecovered(ctx context.Context, live *kube.Client, newUIDs map[types.UID]types.UID) error
}

// Fetch copies all that Run needs out of the backup. Close the backup before Run: the live etcd and API server grow by
// several times the size of the objects, and may need its memory.
func (r *Recovery) Fetch(ctx context.Context, backup *kube.Client, spool Spool) error {
	var end atomic.Int64
	if err := concurrently(ctx, r.pending(), func(ctx context.Context, s *step) error {
		object, err := backup.Get(ctx, s.ref)
		if err != nil {
			return fmt.Errorf("reading %s from the backup: %w", s.ref, err)
		}
		encoded, err := object.MarshalJSON()
		if err != nil {
			return err
		}

		size := int64(len(encoded))
		offset := end.Add(size) - size
		s.content = io.NewSectionReader(spool, offset, size)
		_, err = spool.WriteAt(encoded, offset)
		return err
	}); err != nil {
		return err
	}
	return r.fetchProofs(ctx, backup)
}

func (r *Recovery) fetchProofs(ctx context.Context, backup *kube.Client) error {
	records, err := objectset.ReadSaved(ctx, backup)
	if err != nil {
		return err
	}
	r.proofs = []ownershipProof{records}

	revisions := lists.Filter(r.pending(), func(s *step) bool { return s.release() != "" })
	for _, release := range lists.Group(revisions, (*step).release) {
		saved, err := helm.ReadSaved(ctx, backup, helm.Entry{Name: release[0].release(),
			Namespace: release[0].ref.Namespace})
		if err != nil {
			return err
		}
		r.proofs = append(r.proofs, saved)
	}
	return nil
}

// pending returns the steps whose objects are not skipped.
func (r *Recovery) pending() []*step {
	return lists.Filter(r.steps, func(s *step) bool { return s.skip == "" })
}

// load returns the step's object from the spool.
func (s *step) load() (*unstructured.Unstructured, error) {
	encoded := make([]byte, s.content.Size())
	if _, err := io.ReadFull(s.content, encoded); err != nil {
		return nil, err
	}
	object := &unstructured.Unstructured{}
	return object, object.UnmarshalJSON(encoded)
}
