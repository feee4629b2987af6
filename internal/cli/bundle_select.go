package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
)

// findBundles returns the bundles of a version, sorted by platform. An empty version selects the newest in the store,
// and an empty platform selects all.
func findBundles(ctx context.Context, store *bundle.Store, version, platform string) ([]*bundle.Bundle, error) {
	version, platforms, err := selectBundles(ctx, store, version, platform)
	if err != nil {
		return nil, err
	}
	bundles := make([]*bundle.Bundle, len(platforms))
	for i, p := range platforms {
		if bundles[i], err = store.Find(ctx, version, p); err != nil {
			return nil, err
		}
	}
	return bundles, nil
}

// findBundle is like findBundles, for commands that use one bundle. Of several platforms it takes the first,
// linux/amd64, and names the others, so adding an arm64 bundle to the store does not change what a command does.
func findBundle(c *cobra.Command, store *bundle.Store, version, platform string) (*bundle.Bundle, error) {
	version, platforms, err := selectBundles(c.Context(), store, version, platform)
	if err != nil {
		return nil, err
	}
	if len(platforms) > 1 {
		fmt.Fprintf(c.ErrOrStderr(),
			"Using the bundle for %s. The store also has %s for %s: select it with --platform.\n",
			platforms[0], version, strings.Join(platforms[1:], ", "))
	}
	return store.Find(c.Context(), version, platforms[0])
}

// selectBundles resolves an empty version or platform. It returns at least one platform, which may be one that
// Store.Find reports as missing.
func selectBundles(ctx context.Context, store *bundle.Store, version, platform string) (string, []string, error) {
	if version = withVersionPrefix(version); version == "" {
		list, err := store.List(ctx)
		if err != nil {
			return "", nil, err // a partial list could make an older bundle look newest
		}
		i := slices.IndexFunc(list, func(b *bundle.Bundle) bool { return platform == "" || b.Platform == platform })
		if i < 0 {
			missing := bundle.NotFoundError{Request: store.Request(), Dir: store.Dir()}
			missing.Request.Platform = platform
			return "", nil, missing
		}
		version = list[i].Kubernetes
	}
	platforms, err := store.Platforms(ctx, version)
	if platform != "" || len(platforms) == 0 {
		platforms = []string{platform}
	}
	return version, platforms, err
}
