package cli

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/bundles"
)

// foundBundles holds the bundles from which the reference is chosen once the hosts' platforms are known.
type foundBundles struct {
	store *bundle.Store
	// candidates lists the possible reference bundles, newest first. It is not empty.
	candidates []*bundle.Bundle
	// saved is true if a saved plan has determined the only candidate.
	saved bool
}

// openBundles finds the bundles of the requested version before any host is contacted, and adds the store to the
// session and its options.
func (f *clusterFlags) openBundles(ctx context.Context, w *clusterSession, in input,
	o *engine.Options) (*foundBundles, error) {
	if f.store == "" {
		return nil, cmdline.Usagef("--store is empty: expected the directory of the bundle store")
	}
	store, err := bundle.Open(f.store)
	if err != nil {
		return nil, err
	}

	version := &w.cluster.KubernetesVersion
	if *version != "" && f.kubernetes != "" && *version != f.kubernetes {
		return nil, cmdline.Usagef(
			"kubernetesVersion: %s in the cluster file conflicts with --kubernetes %s; remove one of them", *version,
			f.kubernetes)
	}

	name := in.name
	if in.saved != nil {
		*version = in.saved.Kubernetes
		name = in.saved.File
	}

	// A version given by flag has the same effect as kubernetesVersion in the cluster file.
	*version = cmp.Or(f.upgradeTo, f.kubernetes, *version)
	stored, unreadable := store.List(ctx) // an unreadable bundle is reported only if it is needed
	candidates := slices.DeleteFunc(slices.Clone(stored),
		func(b *bundle.Bundle) bool { return *version != "" && b.Kubernetes != *version })
	switch {
	case len(candidates) == 0 && *version == "" && unreadable != nil:
		return nil, unreadable
	case len(candidates) == 0:
		return nil, bundles.Missing(ctx, store, w.cluster, "")
	case in.saved != nil:
		if candidates, err = bundles.SavedReference(stored, *in.saved); err != nil {
			return nil, err
		}
	}

	path, err := filepath.Abs(name)
	if err != nil {
		return nil, err
	}
	w.saved = plan.Saved{Made: time.Now().UTC().Truncate(time.Second), File: path, Content: in.content,
		Applications: w.cluster.Applications.Digest()}
	if in.saved != nil && in.saved.Applications != w.saved.Applications {
		return nil, errors.New("the files of a manifest or chart have changed since the plan was saved, or cannot " +
			`be read; nothing was changed. Run "kubewright plan" again`)
	}

	w.apply.Bundles = stored
	o.Blobs = bundles.Blobs{Store: store}
	if slices.ContainsFunc(stored, func(b *bundle.Bundle) bool { return b.Platform != stored[0].Platform }) {
		o.LockFirst = false // choosing among the platforms needs the hosts' facts
	}
	return &foundBundles{store: store, candidates: candidates, saved: in.saved != nil}, nil
}

// useBundles chooses the reference bundle and adds it to the session. The hosts may be nil if there is no choice.
func (f *clusterFlags) useBundles(ctx context.Context, w *clusterSession, found *foundBundles,
	hosts map[string]facts.Host) error {
	platforms := bundles.CorePlatforms(w.cluster, hosts)
	b := bundles.Reference(found.candidates, platforms)
	switch {
	case b == nil && found.saved:
		return errStale
	case b == nil:
		return bundles.Missing(ctx, found.store, w.cluster, platforms[0])
	}

	w.bundle, w.apply.Components, w.apply.Kubernetes = b, f.deps.components(b), b.Kubernetes
	w.apply.Reference = b
	w.saved.Kubernetes = b.Kubernetes
	w.saved.Bundle = b.Digest
	w.saved.OtherBundles = bundles.OtherDigests(bundle.NewSet(b, w.apply.Bundles...), hosts)
	return nil
}
