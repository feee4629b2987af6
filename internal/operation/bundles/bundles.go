// Package bundles chooses the bundles that an operation uses, and serves their content. It opens no connections.
package bundles

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// CorePlatforms returns the platforms of the reachable control plane and etcd hosts, in the order in which they are
// preferred for the reference bundle. It ignores workers, and also new hosts unless the cluster is new, because adding
// a host must not change the others.
func CorePlatforms(c *cluster.Cluster, hosts map[string]facts.Host) []string {
	var ofMembers, platforms []string
	for _, h := range c.CoreHosts() {
		f := hosts[h.Name]
		if f.Platform() == "" {
			continue
		}
		platforms = append(platforms, f.Platform())
		if f.Identity.Cluster != "" {
			ofMembers = append(ofMembers, f.Platform())
		}
	}

	if ofMembers != nil {
		platforms = ofMembers
	}
	slices.Sort(platforms) // bundle.DefaultPlatform sorts first
	return slices.Compact(platforms)
}

// Reference returns the newest candidate of the first platform that has one, or nil if none has. Without
// platforms, it prefers the default platform.
func Reference(candidates []*bundle.Bundle, platforms []string) *bundle.Bundle {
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

// OtherDigests returns the digests of the bundles, other than the reference, that the hosts use, by platform.
func OtherDigests(s *bundle.Set, hosts map[string]facts.Host) map[string]string {
	reference, _ := s.For("")
	digests := map[string]string{}
	for _, f := range hosts {
		if b, _ := s.For(f.Platform()); b != reference {
			digests[b.Platform] = b.Digest
		}
	}
	return digests
}

// SavedReference returns the reference bundle of a saved plan as the only candidate. It fails if the store no longer
// has every bundle that the plan was made with.
func SavedReference(stored []*bundle.Bundle, saved plan.Saved) ([]*bundle.Bundle, error) {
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

// Missing explains why the caller found no readable bundle for the cluster's version and a platform. The platform is
// empty if it is not known yet. If the bundle is absent, the error names the command that creates it.
func Missing(ctx context.Context, store *bundle.Store, c *cluster.Cluster, platform string) error {
	_, err := store.Find(ctx, c.KubernetesVersion, platform)
	if err == nil {
		return errors.New("the bundle store changed while it was read; run the command again")
	}

	missing, notFound := errors.AsType[bundle.NotFoundError](err)
	if !notFound {
		return err
	}
	missing.Request.With = c.OptionalComponents()
	missing.Request.Versions = c.Versions.ByComponent()
	if missing.Request.Platform == "" { // no host has been contacted yet
		return fmt.Errorf("%w\nTo choose the hosts' architecture, add --platform linux/amd64 or linux/arm64", missing)
	}
	return missing
}

// Blobs opens the blobs of a store's bundles and collections by digest.
type Blobs struct{ *bundle.Store }

func (s Blobs) Open(digest string) (io.ReadCloser, error) {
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
func (s Blobs) Size(digest string) (int64, error) {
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

var _ fleet.Store = Blobs{}
