package registry

import (
	"context"
	"fmt"
	"net/http"
)

// applyEntries copies the images of entries to this host and records the entries, except where it already has newer
// ones.
func (s *server) applyEntries(ctx context.Context, entries ...entry) error {
	for _, e := range entries {
		var m manifest
		var err error
		if e.Digest != "" { // a delete has no image to copy
			m, err = s.fetch(ctx, e.Repository, e.Digest)
		}
		if err == nil {
			err = s.commit(ctx, e, m)
		}
		if err != nil {
			return fmt.Errorf("storing %s: %w", e, err)
		}
	}
	return nil
}

// commit writes an entry to the storage and the ledger. The order ensures that after a crash the storage may hold more
// than the ledger lists, but never less.
func (s *server) commit(ctx context.Context, e entry, m manifest) error {
	ctx = context.WithoutCancel(ctx)
	s.committing.Lock()
	defer s.committing.Unlock()

	if len(s.ledger.missing(e)) == 0 {
		return nil // the ledger already has this entry or a newer one
	}
	if e.Digest != "" { // a push: the storage comes first
		if err := s.local.putManifest(ctx, e.storagePath(), m); err != nil {
			return err
		}
		return s.ledger.record(e)
	}

	// A delete: the ledger comes first.
	if err := s.ledger.record(e); err != nil {
		return err
	}
	if err := s.local.do(ctx, http.MethodDelete, e.storagePath(), content{}, nil); !notFound(err) {
		return err
	}
	return nil
}

// fetch returns a manifest after making sure that the local storage has it and everything that it references.
func (s *server) fetch(ctx context.Context, repository, digest string) (manifest, error) {
	path := manifestPath(repository, digest)
	from := s.holder(ctx, path)
	m, err := from.manifest(ctx, path)
	if err != nil || from == s.local {
		return m, err
	}
	return m, s.store(ctx, repository, digest, m)
}

// store copies any missing blobs and child manifests from peers, and then stores the manifest. If no host has one of
// them, the storage rejects the manifest and names it.
func (s *server) store(ctx context.Context, repository, digest string, m manifest) error {
	children, blobs := m.parts()
	for _, child := range children {
		if _, err := s.fetch(ctx, repository, child); err != nil && !notFound(err) {
			return err
		}
	}
	for _, blob := range blobs {
		if err := s.fetchBlob(ctx, repository, blob); err != nil {
			return err
		}
	}
	return s.local.putManifest(ctx, manifestPath(repository, digest), m)
}

// fetchBlob copies a blob from a peer, unless this host has it or no peer does. Concurrent calls share one copy.
func (s *server) fetchBlob(ctx context.Context, repository, digest string) error {
	path := blobPath(repository, digest)
	_, err, _ := s.copying.Do(path, func() (any, error) {
		from := s.holder(ctx, path)
		if from == s.local {
			return nil, nil
		}
		return nil, from.do(ctx, http.MethodGet, path, content{}, func(r *http.Response) error {
			return s.local.putBlob(ctx, repository, digest, r.Body)
		})
	})
	return err
}
