package bundle

import (
	"encoding/json"
	"fmt"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// PackageOrigins maps the "NAME VERSION" of each package in an image to its origin.
type PackageOrigins map[string]PackageOrigin

// PackageOrigin holds the terms by which Debian's advisories identify a package.
type PackageOrigin struct {
	Distribution string `json:"distribution"` // name in distro/: "debian-13-docker"
	Source       string `json:"source"`       // source package: "glibc 2.36-9"
}

// Annotate records the origins in an image's descriptor for the bundle's index. The image itself keeps its digest, so
// that nothing restarts.
func (o PackageOrigins) Annotate(image v1.Descriptor) error {
	if len(o) == 0 {
		return nil
	}
	text, err := json.Marshal(o)
	image.Annotations[OriginsAnnotation] = string(text)
	return err
}

// PackageOrigins returns the origins of an image's packages. Upstream's images and those of earlier releases have none.
func (p Part) PackageOrigins() (PackageOrigins, error) {
	var origins PackageOrigins
	if text := p.descriptor.Annotations[OriginsAnnotation]; text != "" {
		if err := json.Unmarshal([]byte(text), &origins); err != nil {
			return nil, fmt.Errorf("annotation %s: %w", OriginsAnnotation, err)
		}
	}
	return origins, nil
}
