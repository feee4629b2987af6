package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/engine/plan"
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
		*version, name = in.saved.Kubernetes, in.saved.File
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
		return nil, missingBundle(ctx, store, w.cluster, "")
	case in.saved != nil:
		if candidates, err = savedReference(stored, *in.saved); err != nil {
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
	w.apply.Bundles, o.Blobs = stored, storeBlobs{store}
	if slices.ContainsFunc(stored, func(b *bundle.Bundle) bool { return b.Platform != stored[0].Platform }) {
		o.LockFirst = false // choosing among the platforms needs the hosts' facts
	}
	return &foundBundles{store: store, candidates: candidates, saved: in.saved != nil}, nil
}

// useBundles chooses the reference bundle and adds it to the session. The hosts may be nil if there is no choice.
func (f *clusterFlags) useBundles(ctx context.Context, w *clusterSession, found *foundBundles,
	hosts map[string]facts.Host) error {
	platforms := corePlatforms(w.cluster, hosts)
	b := chooseReference(found.candidates, platforms)
	switch {
	case b == nil && found.saved:
		return errStale
	case b == nil:
		return missingBundle(ctx, found.store, w.cluster, platforms[0])
	}
	w.bundle, w.apply.Components, w.apply.Kubernetes = b, f.deps.components(b), b.Kubernetes
	w.saved.Kubernetes, w.saved.Bundle = b.Kubernetes, b.Digest
	w.saved.OtherBundles = otherDigests(bundle.NewSet(b, w.apply.Bundles...), hosts)
	return nil
}

// corePlatforms returns the platforms of the reachable control plane and etcd hosts, in the order in which they are
// preferred for the reference bundle. It ignores workers, and also new hosts unless the cluster is new, because adding
// a host must not change the others.
func corePlatforms(c *cluster.Cluster, hosts map[string]facts.Host) []string {
	var members, all []string
	for _, h := range c.CoreHosts() {
		f := hosts[h.Name]
		if f.Platform() == "" {
			continue
		}
		all = append(all, f.Platform())
		if f.Identity.Cluster != "" {
			members = append(members, f.Platform())
		}
	}
	if members != nil {
		all = members
	}
	slices.Sort(all) // bundle.DefaultPlatform sorts first
	return slices.Compact(all)
}

// chooseReference returns the newest candidate of the first platform that has one, or nil if none has. Without
// platforms, it prefers the default platform.
func chooseReference(candidates []*bundle.Bundle, platforms []string) *bundle.Bundle {
	if len(platforms) == 0 {
		platforms = []string{bundle.DefaultPlatform, candidates[0].Platform}
	}
	for _, platform := range platforms {
		if i := slices.IndexFunc(candidates, func(b *bundle.Bundle) bool { return b.Platform == platform }); i >= 0 {
			return candidates[i]
		}
	}
	return nil
}

// otherDigests returns the digests of the bundles, other than the reference, that the hosts use, by platform.
func otherDigests(s *bundle.Set, hosts map[string]facts.Host) map[string]string {
	reference, _ := s.For("")
	digests := map[string]string{}
	for _, f := range hosts {
		if b, _ := s.For(f.Platform()); b != reference {
			digests[b.Platform] = b.Digest
		}
	}
	return digests
}

// savedReference returns the reference bundle of a saved plan as the only candidate. It fails if the store no longer
// has every bundle that the plan was made with.
func savedReference(stored []*bundle.Bundle, saved plan.Saved) ([]*bundle.Bundle, error) {
	index := func(digest string) int {
		return slices.IndexFunc(stored, func(b *bundle.Bundle) bool { return b.Digest == digest })
	}
	const changed = "the bundle for %s has changed since the plan was saved; run \"kubewright plan\" again"
	i := index(saved.Bundle)
	if i < 0 {
		return nil, fmt.Errorf(changed, saved.Kubernetes)
	}
	for _, platform := range slices.Sorted(maps.Keys(saved.OtherBundles)) {
		if index(saved.OtherBundles[platform]) < 0 {
			return nil, fmt.Errorf(changed, saved.Kubernetes+" on "+platform)
		}
	}
	return stored[i : i+1], nil
}

// missingBundle returns the reason why the store has no readable bundle for the cluster's version and a platform, which
// may be empty. If the bundle is absent, the error names the command that creates it.
func missingBundle(ctx context.Context, store *bundle.Store, c *cluster.Cluster, platform string) error {
	_, err := store.Find(ctx, c.KubernetesVersion, platform)
	if err == nil {
		return errors.New("the bundle store changed while it was read; run the command again")
	}
	return explainMissingBundle(err, c)
}

// storeBlobs opens the blobs of a store's bundles and collections by digest.
type storeBlobs struct{ *bundle.Store }

func (s storeBlobs) Open(digest string) (io.ReadCloser, error) {
	h, err := v1.NewHash(digest)
	if err != nil {
		return nil, err
	}
	blob, err := s.Blob(h)
	if errors.Is(err, fs.ErrNotExist) {
		if collected, err := s.Collected().Blob(h); err == nil {
			return collected, nil
		}
	}
	return blob, err
}

// Size implements fleet.Store.
func (s storeBlobs) Size(digest string) (int64, error) {
	h, err := v1.NewHash(digest)
	if err != nil {
		return 0, err
	}
	info, err := os.Stat(s.BlobPath(h))
	if errors.Is(err, fs.ErrNotExist) {
		info, err = os.Stat(s.Collected().BlobPath(h))
	}
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

var _ fleet.Store = storeBlobs{}
