package pull

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
)

// reuse takes the parts of some components or distributions from a bundle of the store.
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
		return nil, fmt.Errorf("the bundle of Kubernetes %s has no %s", kubernetes, strings.Join(components, ", "))
	}
	return parts, nil
}

// packages are the host images and the repository of packages, which no upstream releases.
func (p *puller) packages(ctx context.Context) (pulled, error) {
	if p.PackagesFrom != "" {
		parts, err := p.reuse(ctx, p.PackagesFrom, p.assembly.Release.Distributions)
		isImage := func(d v1.Descriptor) bool {
			return strings.Contains(d.Annotations[bundle.RefNameAnnotation], "/"+bundle.HostImagePrefix)
		}
		if err == nil && !slices.ContainsFunc(parts, isImage) {
			err = fmt.Errorf("the bundle of Kubernetes %s is older than host images; import one that this version of "+
				"Kubewright built or pulled", p.PackagesFrom)
		}
		return pulled{parts: parts}, err
	}
	parts, err := p.assembly.Collect(ctx, p.UpdatePackages)
	if err != nil {
		return pulled{}, fmt.Errorf("%w\nWith --packages-from VERSION, pull takes them from any bundle of the store", err)
	}
	for _, d := range parts {
		d.Annotations[bundle.VerifiedAnnotation] = "what apt verifies of the package sources that it is configured with"
	}
	return pulled{parts: parts}, nil
}
