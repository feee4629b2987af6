package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// openBundle finds the bundle and adds it to the session and its options.
func (f *clusterFlags) openBundle(ctx context.Context, w *clusterSession, in input, o *engine.Options) error {
	store, err := bundle.Open(f.store)
	if err != nil {
		return err
	}
	version := &w.cluster.KubernetesVersion
	if *version != "" && f.kubernetes != "" && *version != f.kubernetes {
		return cmdline.Usagef(
			"kubernetesVersion: %s in the cluster file conflicts with --kubernetes %s; remove one of them", *version,
			f.kubernetes)
	}
	if in.saved != nil {
		*version = in.saved.Kubernetes
	}
	// A version given by flag has the same effect as kubernetesVersion in the cluster file.
	*version = cmp.Or(f.upgradeTo, f.kubernetes, *version)
	if w.bundle, err = f.find(ctx, store, *version, in.saved); err != nil {
		return explainMissingBundle(err, w.cluster)
	}
	name := in.name
	if in.saved != nil {
		name = in.saved.File
	}
	path, err := filepath.Abs(name)
	if err != nil {
		return err
	}
	w.saved = plan.Saved{Made: time.Now().UTC().Truncate(time.Second), File: path, Content: in.content,
		Kubernetes: w.bundle.Kubernetes, Bundle: w.bundle.Digest}
	o.Blobs = storeBlobs{store}
	w.apply.Components, w.apply.Kubernetes = f.deps.components(w.bundle), w.bundle.Kubernetes
	w.apply.Bundles, _ = store.List(ctx) // an unreadable bundle is reported only if it is needed
	return nil
}

// find returns the bundle that a saved plan was made with, or else the bundle for the given Kubernetes version, or else
// the newest bundle.
func (f *clusterFlags) find(ctx context.Context, store *bundle.Store, version string,
	saved *plan.Saved) (*bundle.Bundle, error) {
	if saved != nil {
		b, err := store.Find(ctx, saved.Kubernetes, "")
		if err == nil && b.Digest != saved.Bundle {
			err = fmt.Errorf("the bundle for %s has changed since the plan was saved; run \"kubewright plan\" again",
				saved.Kubernetes)
		}
		return b, err
	}
	if version != "" {
		return store.Find(ctx, version, "")
	}
	all, err := store.List(ctx)
	if len(all) > 0 {
		return all[0], nil
	}
	if err != nil {
		return nil, err
	}
	return nil, bundle.NotFoundError{Request: store.Request(), Dir: store.Dir()}
}

// storeBlobs opens the blobs of a bundle store by digest.
type storeBlobs struct{ *bundle.Store }

func (s storeBlobs) Open(digest string) (io.ReadCloser, error) {
	h, err := v1.NewHash(digest)
	if err != nil {
		return nil, err
	}
	return s.Blob(h)
}
