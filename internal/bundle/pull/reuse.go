package pull

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
)

// reuse returns the parts of the named components or distributions from a bundle that is already in the store. It
// verifies their blobs, and fails if there are none. kubernetes is the version of that bundle.
func (p *puller) reuse(ctx context.Context, kubernetes string, components []string) ([]v1.Descriptor, error) {
	b, err := p.store.Find(ctx, kubernetes, p.Platform)
	if err != nil {
		return nil, err
	}

	var parts []v1.Descriptor
	for _, part := range b.Parts {
		if !slices.Contains(components, part.Component) {
			continue
		}
		d, err := p.store.Reuse(part)
		if err != nil {
			return nil, err
		}
		d.Annotations[bundle.VerifiedAnnotation] = cmp.Or(part.Verified, "not downloaded, taken from a built bundle")
		parts = append(parts, d)
	}

	if len(parts) == 0 {
		return nil, fmt.Errorf("the bundle for Kubernetes %s does not contain %s", kubernetes, strings.Join(components, ", "))
	}
	return parts, nil
}

// pulledInOtherVersion reports whether the stored bundle has upstream's release of another version of a component.
func (p *puller) pulledInOtherVersion(ctx context.Context, c build.Component) bool {
	b, err := p.store.Find(ctx, p.assembly.Release.Kubernetes, p.Platform)
	if err != nil {
		return false // reuse reports the error
	}
	built := func(part bundle.Part) bool { return part.Component == c.Name() && part.Sum != "" }
	stored := b.Versions()[c.Name()]
	return stored != "" && stored != c.Expand("${version}") && !slices.ContainsFunc(b.Parts, built)
}

// packages returns the host images and the package repository. No upstream project publishes these, so they are
// collected locally or copied from another bundle.
func (p *puller) packages(ctx context.Context) (pulled, error) {
	if p.PackagesFrom != "" {
		parts, err := p.reuse(ctx, p.PackagesFrom, p.assembly.Release.Distributions)
		isHostImage := func(d v1.Descriptor) bool {
			return strings.Contains(d.Annotations[bundle.RefNameAnnotation], "/"+bundle.HostImagePrefix)
		}
		if err == nil && !slices.ContainsFunc(parts, isHostImage) {
			err = fmt.Errorf("the bundle for Kubernetes %s is too old to contain host images; import a bundle that "+
				"this version of Kubewright built or pulled", p.PackagesFrom)
		}
		return pulled{parts: parts}, err
	}

	from, err := debianSource(p.store, p.client, p.mirrors, p.DebianKeyring)
	if err != nil {
		return pulled{}, err
	}
	parts, err := p.assembly.Collect(ctx, from, p.UpdatePackages)
	if err != nil {
		return pulled{}, fmt.Errorf("%w\nTo copy packages and host images from a bundle in the store instead, "+
			"pull with --packages-from VERSION", err)
	}
	return pulled{parts: parts}, nil
}
