package bundle

import (
	"fmt"
	"slices"
	"strings"
)

// DefaultPlatform is selected if bundles of several platforms match. Earlier releases had only this platform, so adding
// a bundle of another platform to a store does not change what existing commands select.
const DefaultPlatform = "linux/amd64"

// Set holds the bundles of one Kubernetes version, one for each platform. One of them, the reference, determines the
// names and versions that the whole cluster uses; the others are usable only if they agree with it.
//
// Digests differ between platforms, so a Set reveals them only through For. Code for cluster-wide objects uses the
// other methods.
type Set struct {
	Kubernetes string // "v1.37.1"
	Revision   int

	reference *Bundle
	others    map[string]*Bundle // by platform
	// differences holds, by platform, the first way in which a bundle disagrees with the reference.
	differences map[string]string
}

// NewSet returns the set of the reference and those available bundles that have its Kubernetes version. It returns nil
// if the reference is nil.
func NewSet(reference *Bundle, available ...*Bundle) *Set {
	if reference == nil {
		return nil
	}
	s := &Set{Kubernetes: reference.Kubernetes, Revision: reference.Revision, reference: reference,
		others: map[string]*Bundle{}, differences: map[string]string{}}
	for _, b := range available {
		if b.Kubernetes == reference.Kubernetes && b.Platform != reference.Platform {
			s.others[b.Platform], s.differences[b.Platform] = b, difference(reference, b)
		}
	}
	return s
}

// Unusable explains why a set has no usable bundle for a host.
type Unusable struct{ Reason, Remedy string }

// For returns the bundle for a host of the given platform that needs the given optional components. An empty platform,
// which an unreachable host has, selects the reference: the bundle that those of other platforms must agree with. If s
// is nil, For returns nil for both results.
//
// If there is no usable bundle, For returns the reference together with the reason. The caller may use it to work out
// which steps the host would have, but must not install it.
func (s *Set) For(platform string, optional ...string) (*Bundle, *Unusable) {
	if s == nil {
		return nil, nil
	}
	if platform == "" || platform == s.reference.Platform {
		return s.reference, nil
	}

	b, found := s.others[platform]
	if !found {
		request := s.reference.Request()
		request.Platform = platform
		request.With = s.reference.Optional
		return s.reference, &Unusable{
			Reason: fmt.Sprintf("the host is %s, but the store has no bundle for Kubernetes %s on that platform",
				platform, s.Kubernetes),
			Remedy: fmt.Sprintf("Get it with %s, or import it", request)}
	}

	if mismatch := s.differences[platform]; mismatch != "" {
		request := b.Request(optional...)
		request.Versions = s.reference.UntestedVersions
		return s.reference, &Unusable{
			Reason: fmt.Sprintf("the host is %s, but the bundles for Kubernetes %s differ between platforms: %s",
				platform, s.Kubernetes, mismatch),
			Remedy: fmt.Sprintf("Run %s. If the bundles still differ, also run %s", request, s.reference.Request())}
	}

	request := b.Request(optional...)
	if missing := request.With; len(missing) > 0 { // Request lists only the optional components that b lacks
		return s.reference, &Unusable{
			Reason: fmt.Sprintf("the host needs %s, which the bundle %s does not contain",
				strings.Join(missing, ", "), b.Name()),
			Remedy: fmt.Sprintf("Add it with %s", request)}
	}
	return b, nil
}

// ImageName holds the properties of an image that are the same on all platforms.
type ImageName struct {
	Name       string // the full reference, including the tag
	KubeadmTag string // kubeadm's default tag, if it differs
}

// Image returns the name of the image with the given short name.
func (s *Set) Image(short string) (ImageName, bool) {
	p, found := s.reference.Image(short)
	return ImageName{Name: p.Name, KubeadmTag: p.KubeadmTag}, found
}

// ImageMarks returns, by full image name, a short value that changes with the image's content. It derives from the
// reference, and is thus the same on all platforms.
//
// The first revision has no marks, because its Pods run without them, and would restart for the same images.
func (s *Set) ImageMarks() map[string]string {
	if s.Revision <= FirstRevision {
		return nil
	}
	marks := map[string]string{}
	for _, p := range s.reference.Parts {
		if p.Kind == Image {
			marks[p.Name] = fmt.Sprintf("%.12s", strings.TrimPrefix(p.Content(), "sha256:"))
		}
	}
	return marks
}

// HasProgram reports whether the reference contains the host binary with the given name.
func (s *Set) HasProgram(name string) bool {
	_, found := s.reference.Program(name)
	return found
}

// Includes reports whether the reference contains an optional component.
func (s *Set) Includes(optional string) bool { return slices.Contains(s.reference.Optional, optional) }

// Pulled reports whether the reference was assembled from upstream's releases.
func (s *Set) Pulled() bool { return s.reference.Pulled() }

// Request returns the request that creates the reference again, with the given optional components added.
func (s *Set) Request(with ...string) Request { return s.reference.Request(with...) }

// difference describes b's other revision, or the first image or binary of the reference that b lacks or has in another
// version. It returns "" if there is none. Optional components that b does not include are ignored.
func difference(reference, b *Bundle) string {
	if b.Revision != reference.Revision {
		return fmt.Sprintf("the revision is %d on %s, but %d on %s", b.Revision, b.Platform, reference.Revision,
			reference.Platform)
	}

	versions := b.partVersions()
	for _, p := range reference.Parts {
		inOmittedComponent := slices.ContainsFunc(reference.Optional, func(name string) bool {
			return p.belongsTo(name) && !slices.Contains(b.Optional, name)
		})
		if inOmittedComponent {
			continue
		}

		for _, want := range p.versions() {
			switch version, found := versions[want.what]; {
			case !found:
				return fmt.Sprintf("the %s is missing on %s", want.what, b.Platform)
			case version != want.version:
				return fmt.Sprintf("the %s is %s on %s, but %s on %s", want.what, version, b.Platform, want.version,
					reference.Platform)
			}
		}
	}
	return ""
}

// belongsTo reports whether a part comes from an optional component or from its packages, such as debian-12-cri-o.
func (p Part) belongsTo(optional string) bool {
	return p.Component == optional || strings.HasSuffix(p.Component, "-"+optional)
}

// versioned is an image or a binary with the version that all platforms must agree on.
type versioned struct{ what, version string }

// versions returns the names and versions of the part's image or binaries, for comparing the bundles of two platforms.
// A host image is listed without a version, and packages are not listed, because Debian updates and rebuilds them for
// each architecture separately. The members of multi-call programs are not listed, because only pulled bundles have
// them.
func (p Part) versions() (list []versioned) {
	switch {
	case p.Test: // test-only parts need not agree
	case p.Kind == Image && strings.HasPrefix(p.ShortName(), HostImagePrefix):
		list = append(list, versioned{what: p.ShortName() + " image"})
	case p.Kind == Image:
		list = append(list, versioned{what: p.ShortName() + " image", version: p.Name})
	case p.Kind == Programs:
		for _, blob := range p.Blobs {
			isMember := strings.Contains(blob.Title, "+") // see MemberName
			if blob.MediaType == ProgramLayer && !isMember {
				list = append(list, versioned{what: blob.Title + " binary", version: p.Version})
			}
		}
	}
	return list
}

// partVersions returns the versions of all images and binaries, by description.
func (b *Bundle) partVersions() map[string]string {
	all := map[string]string{}
	for _, p := range b.Parts {
		for _, v := range p.versions() {
			all[v.what] = v.version
		}
	}
	return all
}
