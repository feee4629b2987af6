package content

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/application"
)

const (
	// parallel is the number of charts or images that are downloaded at a time.
	parallel = 4
	// maxImages is the largest number of images in a collection.
	maxImages = 1000
)

// Options describes what to collect.
type Options struct {
	Access
	Cluster      string
	Applications application.Set
	// Kubernetes is the version for which charts are rendered. It may be empty.
	Kubernetes string
	// APIVersions lists the APIs that charts see in addition to Helm's built-in ones.
	APIVersions []string
	// Bundles lists the store's bundles of that version.
	Bundles   []*bundle.Bundle
	Platforms []string
	// Exclude lists images to leave out.
	Exclude []string
	// OwnRegistry is the host of the cluster's own registry, whose images are left out. It may be empty.
	OwnRegistry string
	// HideValues hides a chart's values, which are given as JSON, in a message from helm.
	HideValues func(message string, values []byte) string
	// Warn receives warnings. Progress receives the current activity, possibly from several goroutines.
	Warn, Progress func(message string)
}

// Collect downloads the charts and images that a cluster's applications need, and replaces the cluster's collection.
// After a failure the earlier collection is unchanged, and the next call reuses the completed downloads.
func Collect(ctx context.Context, store *bundle.Store, o Options) (*bundle.Collection, error) {
	release, err := store.AddCollected(ctx)
	if err != nil {
		return nil, err
	}
	defer release()

	o.Applications.Charts = slices.Clone(o.Applications.Charts) // collectCharts modifies the elements
	o.indexes = &sync.Map{}
	contents := bundle.Contents{Cluster: o.Cluster}
	if contents.Charts, err = o.collectCharts(ctx, store); err != nil {
		return nil, err
	}

	uses, err := o.findUses(ctx, store)
	if err != nil {
		return nil, err
	}
	if contents.Images, err = o.selectImages(uses); err != nil {
		return nil, err
	}
	if err := o.fetchImages(ctx, store, contents.Images); err != nil {
		return nil, err
	}
	contents.Inputs = inputs(o.Applications)
	return store.PublishCollection(ctx, contents)
}

// collectCharts sets the Archive of each remote chart in o.Applications, from the store or by downloading it. It stores
// the archives as blobs of the collection, and returns their entries.
func (o Options) collectCharts(ctx context.Context, store *bundle.Store) (list []bundle.CollectedChart, err error) {
	for i := range o.Applications.Charts {
		c := &o.Applications.Charts[i]
		if !c.IsRemote() || c.Err != nil {
			continue // a local chart is not collected, and findUses reports c.Err
		}

		chart := bundle.CollectedChart{Source: chartSource(c.Chart), Version: c.Version}
		c.Archive = store.Chart(ctx, o.Cluster, chart.Source, chart.Version)
		if c.Archive == nil {
			o.Progress("fetching chart " + c.Name)
			if c.Archive, err = o.fetchChart(ctx, c.Chart); err != nil {
				return nil, fmt.Errorf("chart %s: cannot fetch %s %s: %w", c.Name, chart.Source, chart.Version, err)
			}
			if err := store.CacheChart(ctx, chart.Source, chart.Version, c.Archive); err != nil {
				return nil, err
			}
		}
		if chart.Digest, chart.Size, err = store.Collected().Put(bytes.NewReader(c.Archive)); err != nil {
			return nil, err
		}
		list = lists.AppendNew(list, chart)
	}
	return list, nil
}

// findUses returns the images that each manifest and chart uses, by the entry's name. It renders charts with helm to
// find them. It fails if any entry is unreadable.
func (o Options) findUses(ctx context.Context, store *bundle.Store) (map[string][]imageUse, error) {
	uses := map[string][]imageUse{}
	var errs []error
	for _, m := range o.Applications.Manifests {
		uses[m.Name] = manifestUses(m)
		if m.Err != nil {
			errs = append(errs, fmt.Errorf("manifest %s: %w", m.Name, m.Err))
		}
	}

	if len(o.Applications.Charts) == 0 {
		return uses, errors.Join(errs...)
	}
	dir, err := store.TempDir()
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	r := renderer{dir: dir, kubernetes: o.Kubernetes, apiVersions: o.APIVersions, hideValues: o.HideValues}
	if r.helm, err = findHelm(ctx, store, o.Bundles, dir); err != nil {
		return nil, errors.Join(append(errs, err)...)
	}

	for _, c := range o.Applications.Charts {
		err = c.Err
		if err == nil {
			o.Progress("rendering chart " + c.Name)
			uses[c.Name], err = r.uses(ctx, c)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("chart %s: %w", c.Name, err))
		}
	}
	return uses, errors.Join(errs...)
}

// selectImages merges the uses, which are keyed by manifest or chart, into a sorted list of images. It leaves out
// excluded images and images in the cluster's own registry. It warns about images whose pull policy makes nodes contact
// the registry even if they already have the image.
func (o Options) selectImages(uses map[string][]imageUse) ([]bundle.CollectedImage, error) {
	excluded := map[string]bool{}
	for _, image := range o.Exclude {
		ref, err := parseReference(image)
		if err != nil {
			return nil, fmt.Errorf("--exclude: %w", err)
		}
		excluded[ref.String()] = true
	}

	images := map[string]bundle.CollectedImage{}
	warnings := map[string]bool{}
	for _, entry := range slices.Sorted(maps.Keys(uses)) {
		for _, use := range uses[entry] {
			ref, err := parseReference(use.Image)
			name := ref.String()
			switch {
			case err != nil:
				warnings[fmt.Sprintf("%s: %v, and was not collected", entry, err)] = true
				continue
			case excluded[name], strings.HasPrefix(name, o.OwnRegistry+"/"):
				continue
			case use.Policy == "Always":
				warnings[fmt.Sprintf("%s: nodes always pull %s, which fails without a registry, because of "+
					"imagePullPolicy: Always; set it to IfNotPresent", entry, name)] = true
			case use.Policy == "" && ref.tag == "latest": // Kubernetes then defaults the policy to Always
				warnings[fmt.Sprintf("%s: nodes always pull %s, which fails without a registry, because its tag is "+
					"latest; use another tag, or set imagePullPolicy: IfNotPresent", entry, name)] = true
			}

			image := images[name]
			image.Name = name
			image.InBundle = o.inBundles(name)
			image.ControlPlanes = image.ControlPlanes || use.ControlPlanes
			image.Users = slices.Compact(append(image.Users, entry))
			images[name] = image
		}
	}

	for _, warning := range slices.Sorted(maps.Keys(warnings)) {
		o.Warn(warning)
	}

	if len(images) > maxImages {
		return nil, fmt.Errorf("the manifests and charts use %d images, and the limit is %d", len(images), maxImages)
	}
	return slices.SortedFunc(maps.Values(images),
		func(a, b bundle.CollectedImage) int { return strings.Compare(a.Name, b.Name) }), nil
}

// inBundles reports whether the bundles have an image for every platform.
func (o Options) inBundles(name string) bool {
	return !slices.ContainsFunc(o.Platforms, func(platform string) bool {
		return !slices.ContainsFunc(o.Bundles, func(b *bundle.Bundle) bool {
			_, has := b.ImageNamed(name)
			return has && b.Platform == platform
		})
	})
}

// fetchImages downloads the images that the bundles lack, and fills in their manifests. It reports all failures.
func (o Options) fetchImages(ctx context.Context, store *bundle.Store, images []bundle.CollectedImage) error {
	errs := make([]error, len(images))
	var group errgroup.Group
	group.SetLimit(parallel)
	for i := range images {
		image := &images[i]
		if image.InBundle {
			continue
		}

		group.Go(func() error {
			o.Progress(fmt.Sprintf("downloading image %d of %d, %s", i+1, len(images), image.Name))
			ref, err := parseReference(image.Name)
			if err == nil {
				err = o.fetchImage(ctx, store.Collected(), ref, o.Platforms, image)
			}
			if err != nil {
				errs[i] = fmt.Errorf("image %s of %s: %w", image.Name, strings.Join(image.Users, ", "),
					remoteError{err})
			}
			return nil
		})
	}

	_ = group.Wait() // errs has the failures
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("cannot download all images, so the collection is unchanged:\n%w\nCheck the names, logins "+
			"and HTTPS_PROXY, or pass --mirror, --ca-file or --exclude. The next run resumes the download", err)
	}

	for _, image := range images {
		if platforms := image.Platforms(); !image.InBundle && len(platforms) < len(o.Platforms) {
			o.Warn(fmt.Sprintf("%s exists only for %s, so other nodes cannot run it", image.Name,
				strings.Join(platforms, ", ")))
		}
	}
	return nil
}
