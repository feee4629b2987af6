package bundle

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/mod/semver"
)

// Bundle contains all node software for one Kubernetes version and one platform.
type Bundle struct {
	Kubernetes string `json:"kubernetes"` // "v1.37.1"
	Platform   string `json:"platform"`   // "linux/amd64"
	Toolchain  string `json:"toolchain"`  // Go toolchain that compiled it: "go1.27.5"
	Digest     string `json:"digest"`     // digest of the OCI index that lists the parts
	Size       int64  `json:"size"`       // total bytes, counting each blob once
	Parts      []Part `json:"parts"`
	// Revision grows whenever a release of Kubewright changes what bundles contain, for example to fix a vulnerability.
	// All Kubernetes versions share one count, so that any two bundles can be compared.
	Revision int `json:"revision"`
	// Optional lists the optional components that the bundle includes, such as "calico".
	Optional []string `json:"optional,omitempty"`
	// Untested is true if Kubernetes is a newer patch than the program that pulled the bundle was tested with.
	Untested bool `json:"untested,omitempty"`
	// UntestedVersions holds the other components for which the user chose a newer patch than the tested one.
	UntestedVersions Versions `json:"untestedVersions,omitempty"`
	// Experimental is the reason why the Kubernetes version is experimental, or empty. Such a bundle is the default
	// only in a store that has no other.
	Experimental string `json:"experimental,omitempty"`

	descriptor v1.Descriptor
	store      string // directory of the store, or "" for the default store
}

// Name returns the display name of the bundle: its Kubernetes version and platform.
func (b *Bundle) Name() string { return b.Kubernetes + " for " + b.Platform }

// Kind is the type of a bundle part.
type Kind string

// The kinds of parts.
const (
	Image    Kind = "image"
	Programs Kind = "programs"
	Packages Kind = "packages"
)

// Part is one image or OCI artifact in a bundle.
type Part struct {
	Kind Kind `json:"kind"`
	// Name is the full reference of an image, including the tag. For an artifact it is the name of the component or
	// distribution.
	Name       string `json:"name"`
	Component  string `json:"component"` // source directory below distro/
	Version    string `json:"version"`   // upstream version; empty for packages, which are versioned individually
	Revision   string `json:"revision,omitempty"`
	Platform   string `json:"platform"`
	Licences   string `json:"licences"` // SPDX expression, or a distribution's own licence names
	Source     string `json:"source"`   // upstream module and version, or the package repository
	Sum        string `json:"sum,omitempty"`
	Choice     string `json:"choice,omitempty"`     // why this version was chosen
	KubeadmTag string `json:"kubeadmTag,omitempty"` // kubeadm's default image tag, if it differs
	Verified   string `json:"verified,omitempty"`   // the checks that passed when the part was pulled
	Test       bool   `json:"test,omitempty"`       // test-only part, found in bundles of early releases
	Digest     string `json:"digest"`               // manifest digest
	Blobs      []Blob `json:"blobs"`

	// Settings lists the flags and feature gates that the part's binaries accept. It is nil if they were not recorded.
	Settings *Settings `json:"-"`

	descriptor v1.Descriptor
	manifest   v1.Manifest
}

// Blob is one piece of a part: an image layer, a binary or a package.
type Blob struct {
	Digest    v1.Hash         `json:"digest"`
	Size      int64           `json:"size"` // bytes
	MediaType types.MediaType `json:"mediaType"`
	Title     string          `json:"title"` // display name
	Version   string          `json:"version,omitempty"`
	Licences  string          `json:"licences,omitempty"`
	Source    string          `json:"source,omitempty"`
	Commands  []string        `json:"commands,omitempty"` // command names that link to the binary
	// Content is the digest of a binary's uncompressed archive. Bundles of early releases do not record it.
	Content string `json:"content,omitempty"`
	// Glibc is the oldest glibc version that runs a pulled binary. It is empty for a static one, and if unknown.
	Glibc string `json:"glibc,omitempty"`
}

// readBundle reads the index that d points to and the manifests of all its parts.
func (s *Store) readBundle(d v1.Descriptor) (*Bundle, error) {
	var index v1.IndexManifest
	if err := s.readJSON(d, &index); err != nil {
		return nil, err
	}

	b := &Bundle{
		Kubernetes: index.Annotations[VersionAnnotation], Platform: index.Annotations[PlatformAnnotation],
		Toolchain: index.Annotations[ToolchainAnnotation], Digest: d.Digest.String(), descriptor: d,
		Optional: optionalComponents(index.Annotations), Untested: index.Annotations[UntestedAnnotation] == "true",
		Experimental: index.Annotations[ExperimentalAnnotation], store: s.Request().Store,
	}

	var revisionErr, versionsErr error
	b.Revision, revisionErr = parseRevision(index.Annotations[BundleRevisionAnnotation])
	b.UntestedVersions, versionsErr = ParseVersions(index.Annotations[UntestedVersionsAnnotation])
	err := errors.Join(revisionErr, versionsErr, checkPrintable(b.Optional...), checkPrintable(b.Experimental))
	if err != nil {
		return nil, fmt.Errorf("index %s: %w", d.Digest, err)
	}
	if !versionPattern.MatchString(b.Kubernetes) || !platformPattern.MatchString(b.Platform) {
		return nil, fmt.Errorf("index %s is not a bundle: invalid Kubernetes version %q or platform %q", d.Digest, b.Kubernetes,
			b.Platform)
	}

	for _, partDescriptor := range index.Manifests {
		p, err := s.readPart(partDescriptor)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", partName(partDescriptor), err)
		}
		b.Parts = append(b.Parts, p)
	}

	for _, size := range b.blobs() {
		b.Size += size
	}
	return b, nil
}

// optionalComponents returns the optional components listed in a bundle's annotations.
func optionalComponents(annotations map[string]string) []string {
	if names := annotations[OptionalAnnotation]; names != "" {
		return strings.Split(names, ",")
	}
	return nil
}

// partName returns the name of a part from its descriptor alone, so it works even if the manifest is unreadable.
func partName(d v1.Descriptor) string {
	return cmp.Or(d.Annotations[RefNameAnnotation], d.Annotations[TitleAnnotation], d.Digest.String())
}

// readPart reads the manifest that d, an entry of a bundle's index, points to, and returns the part with its blobs and
// settings. It rejects metadata that is unsafe to print.
func (s *Store) readPart(d v1.Descriptor) (Part, error) {
	p := Part{
		Name: partName(d), Component: d.Annotations[ComponentAnnotation], Version: d.Annotations[VersionAnnotation],
		Revision: d.Annotations[RevisionAnnotation], Licences: d.Annotations[LicencesAnnotation],
		Source: d.Annotations[SourceAnnotation], Sum: d.Annotations[SumAnnotation],
		Choice:     d.Annotations[ChoiceAnnotation],
		KubeadmTag: d.Annotations[KubeadmAnnotation], Test: d.Annotations[TestAnnotation] == "true",
		Verified: d.Annotations[VerifiedAnnotation], Digest: d.Digest.String(), descriptor: d,
	}

	if d.Platform != nil {
		p.Platform = d.Platform.String()
	}
	if err := checkPrintable(p.Name, p.Component, p.Version, p.Revision, p.Licences, p.Source, p.Sum, p.Choice,
		p.KubeadmTag, p.Platform, p.Verified); err != nil {
		return p, err
	}

	switch d.ArtifactType {
	case ProgramsType, SplitProgramsType:
		p.Kind = Programs
	case PackagesType:
		p.Kind = Packages
	case "":
		p.Kind = Image
	default:
		return p, fmt.Errorf("artifact type %s is not supported by this version of kubewright", d.ArtifactType)
	}

	if err := s.readJSON(d, &p.manifest); err != nil {
		return p, err
	}
	if p.manifest.Config.Digest == (v1.Hash{}) {
		return p, errors.New("not a valid OCI manifest")
	}

	for _, l := range p.manifest.Layers {
		blob := Blob{
			Digest: l.Digest, Size: l.Size, MediaType: l.MediaType, Title: l.Annotations[TitleAnnotation],
			Version: l.Annotations[VersionAnnotation], Licences: l.Annotations[LicencesAnnotation],
			Source: l.Annotations[SourceAnnotation],
		}

		if names := l.Annotations[CommandsAnnotation]; names != "" {
			blob.Commands = strings.Split(names, ",")
		}
		blob.Content = l.Annotations[ContentAnnotation]
		blob.Glibc = l.Annotations[GlibcAnnotation]
		if err := blob.check(); err != nil {
			return p, err
		}
		p.Blobs = append(p.Blobs, blob)
	}
	err := s.readSettings(&p)
	return p, err
}

// Patterns that bundle metadata must match. Bundles may come from third parties, and their metadata is printed to
// terminals and used in file names.
var (
	versionPattern  = regexp.MustCompile(`^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9a-z.]+)?$`)
	platformPattern = regexp.MustCompile(`^[a-z0-9]+/[a-z0-9]+(/[a-z0-9]+)?$`)
	commandPattern  = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)
)

// Content returns a digest that identifies the unpacked image, regardless of how its layers are compressed.
func (p Part) Content() string {
	if p.manifest.Config.Digest == (v1.Hash{}) {
		return p.Digest
	}
	return p.manifest.Config.Digest.String()
}

// check returns an error if the blob's metadata is incomplete, or unsafe to print or to use in file names.
func (b Blob) check() error {
	if b.Digest == (v1.Hash{}) {
		return fmt.Errorf("%q has no digest", b.Title)
	}

	for _, c := range b.Commands {
		if !commandPattern.MatchString(c) {
			return fmt.Errorf("invalid command name %q", c)
		}
	}

	if b.Content != "" {
		if _, err := v1.NewHash(b.Content); err != nil {
			return fmt.Errorf("%q: invalid content digest: %w", b.Title, err)
		}
	}
	return checkPrintable(b.Title, b.Version, b.Licences, b.Source, b.Glibc)
}

// checkPrintable returns an error if a text contains non-printable characters, such as terminal escape sequences.
func checkPrintable(texts ...string) error {
	for _, t := range texts {
		if strings.ContainsFunc(t, func(r rune) bool { return !unicode.IsPrint(r) }) {
			return fmt.Errorf("%q contains non-printable characters", t)
		}
	}
	return nil
}

// blobs returns the size in bytes of every blob in the bundle, including its index, by digest.
func (b *Bundle) blobs() map[v1.Hash]int64 {
	all := map[v1.Hash]int64{b.descriptor.Digest: b.descriptor.Size}
	for _, p := range b.Parts {
		all[p.descriptor.Digest] = p.descriptor.Size
		all[p.manifest.Config.Digest] = p.manifest.Config.Size
		for _, l := range p.manifest.Layers {
			all[l.Digest] = l.Size
		}
	}
	return all
}

// compareBundles sorts by version, newest first but with experimental versions at the end, and then by platform.
func compareBundles(a, b *Bundle) int {
	return cmp.Or(ExperimentalLast(a.Experimental, b.Experimental), semver.Compare(b.Kubernetes, a.Kubernetes),
		cmp.Compare(a.Platform, b.Platform))
}

// ExperimentalLast compares two versions by their reasons for being experimental: one with a reason sorts after one
// without. Commands take the first version of a list as their default.
func ExperimentalLast(a, b string) int {
	switch {
	case a == "" && b != "":
		return -1
	case a != "" && b == "":
		return 1
	}
	return 0
}
