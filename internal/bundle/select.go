package bundle

import (
	"context"
	"slices"
)

// FindAll returns the bundles of a version, sorted by platform. An empty version selects the newest in the store,
// and an empty platform selects all.
func (s *Store) FindAll(ctx context.Context, version, platform string) ([]*Bundle, error) {
	version, platforms, err := s.Select(ctx, version, platform)
	if err != nil {
		return nil, err
	}
	bundles := make([]*Bundle, len(platforms))
	for i, p := range platforms {
		if bundles[i], err = s.Find(ctx, version, p); err != nil {
			return nil, err
		}
	}
	return bundles, nil
}

// Select returns the Kubernetes version and the platforms to use. An empty version selects the newest in the store, and
// an empty platform selects all that the store has for the version. It returns at least one platform: if the
// store has no matching bundle, it returns platform unchanged, and the caller's Store.Find reports the missing bundle.
func (s *Store) Select(ctx context.Context, version, platform string) (string, []string, error) {
	if version == "" {
		list, err := s.List(ctx)
		if err != nil {
			return "", nil, err // a partial list could make an older bundle look newest
		}
		// The list is sorted newest first, with experimental versions at the end.
		i := slices.IndexFunc(list, func(b *Bundle) bool { return platform == "" || b.Platform == platform })
		if i < 0 {
			missing := NotFoundError{Request: s.Request(), Dir: s.Dir()}
			missing.Request.Platform = platform
			return "", nil, missing
		}
		version = list[i].Kubernetes
	}

	platforms, err := s.Platforms(ctx, version)
	if platform != "" || len(platforms) == 0 {
		platforms = []string{platform}
	}
	return version, platforms, err
}
