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
	"github.com/kubewright/kubewright/internal/cluster/application"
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

// openBundles returns the bundles of the requested Kubernetes version, before any host is contacted. It also sets that
// version in the session's cluster, starts the metadata for saving a plan, and adds the store to the session and the
// options. For a saved plan, it fails if the files of a manifest or chart have changed.
func (f *clusterFlags) openBundles(ctx context.Context, session *clusterSession, in input,
	options *engine.Options) (*foundBundles, error) {
	if f.store == "" {
		return nil, cmdline.Usagef("--store is empty: expected the directory of the bundle store")
	}
	store, err := bundle.Open(f.store)
	if err != nil {
		return nil, err
	}

	// Decide the version. It is written through this pointer, and stays empty if nothing requests a version.
	version := &session.cluster.KubernetesVersion
	if *version != "" && f.kubernetes != "" && *version != f.kubernetes {
		return nil, cmdline.Usagef(
			"kubernetesVersion: %s in the cluster file conflicts with --kubernetes %s; remove one of them", *version,
			f.kubernetes)
	}

	fileName := in.name
	if in.saved != nil {
		*version = in.saved.Kubernetes
		fileName = in.saved.File
	}

	// A version given by flag has the same effect as kubernetesVersion in the cluster file.
	*version = cmp.Or(f.upgradeTo, f.kubernetes, *version)

	// Select the bundles of that version, or all bundles if it is empty.
	stored, listErr := store.List(ctx) // an unreadable bundle is reported only if it is needed
	candidates := slices.DeleteFunc(slices.Clone(stored),
		func(b *bundle.Bundle) bool { return *version != "" && b.Kubernetes != *version })
	switch {
	case len(candidates) == 0 && *version == "" && listErr != nil:
		return nil, listErr
	case len(candidates) == 0:
		const unknownPlatform = "" // no host has been contacted yet
		return nil, bundles.Missing(ctx, store, session.cluster, unknownPlatform)
	case in.saved != nil:
		if candidates, err = bundles.SavedReference(stored, *in.saved); err != nil {
			return nil, err
		}
	}

	// Record the metadata for saving a plan, and compare it with that of the saved plan, if there is one.
	path, err := filepath.Abs(fileName)
	if err != nil {
		return nil, err
	}
	session.saved = plan.Saved{Made: time.Now().UTC().Truncate(time.Second), File: path, Content: in.content,
		Applications: session.cluster.Applications.Digest()}
	if in.saved != nil {
		switch session.cluster.Applications.Compare(in.saved.Applications) {
		case application.Changed:
			return nil, errors.New("the files of a manifest or chart have changed since the plan was saved, or " +
				`cannot be read; nothing was changed. Run "kubewright plan" again`)
		case application.Unverifiable:
			return nil, errors.New("cannot check whether the files of a manifest or chart have changed, because an " +
				`earlier Kubewright saved the plan; nothing was changed. Run "kubewright plan" again`)
		}
	}

	session.apply.Bundles = stored
	options.Blobs = bundles.Blobs{Store: store}
	severalPlatforms := slices.ContainsFunc(stored,
		func(b *bundle.Bundle) bool { return b.Platform != stored[0].Platform })
	if severalPlatforms {
		options.LockFirst = false // choosing among the platforms needs the hosts' facts
	}
	return &foundBundles{store: store, candidates: candidates, saved: in.saved != nil}, nil
}

// useBundles chooses the reference bundle (see bundle.Set) that fits the hosts' platforms, and records it in the
// session and in the metadata for saving a plan. hosts may be nil if the store has only one platform.
func (f *clusterFlags) useBundles(ctx context.Context, session *clusterSession, available *foundBundles,
	hosts map[string]facts.Host) error {
	platforms := bundles.CorePlatforms(session.cluster, hosts)
	reference := bundles.Reference(available.candidates, platforms)
	switch {
	case reference == nil && available.saved: // the saved plan's bundle no longer fits the hosts
		return errStale
	case reference == nil:
		return bundles.Missing(ctx, available.store, session.cluster, platforms[0])
	}

	session.bundle = reference
	session.apply.Components = f.deps.components(reference)
	session.apply.Kubernetes = reference.Kubernetes
	session.apply.Reference = reference
	session.saved.Kubernetes = reference.Kubernetes
	session.saved.Bundle = reference.Digest
	session.saved.OtherBundles = bundles.OtherDigests(bundle.NewSet(reference, session.apply.Bundles...), hosts)
	return nil
}
