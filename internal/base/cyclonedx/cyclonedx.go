// Package cyclonedx writes software bills of materials (SBOMs) in CycloneDX 1.6. It depends on no other package of
// Kubewright.
package cyclonedx

import (
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Component is a piece of software. Ref identifies it within a Document.
type Component struct {
	Ref     string `json:"bom-ref"`
	Type    string `json:"type"`
	Name    string `json:"name"`
	Version string `json:"version,omitempty"`
	PURL    string `json:"purl,omitempty"`
	Hashes  []Hash `json:"hashes,omitempty"`

	Properties []Property `json:"properties,omitempty"`
}

// Property is a value that CycloneDX itself does not define.
type Property struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Hash is a checksum of a component.
type Hash struct {
	Algorithm string `json:"alg"`
	Content   string `json:"content"`
}

// SHA256 returns the hashes for a hexadecimal digest, which may start with "sha256:".
func SHA256(digest string) []Hash { return []Hash{{"SHA-256", strings.TrimPrefix(digest, "sha256:")}} }

// GoModule returns the component for a Go module. The version is empty if it is unknown.
func GoModule(path, version string) Component { return library("golang", path, version) }

// Debian returns the component for a release of Debian, such as "12".
func Debian(release string) Component {
	return Component{Ref: "debian-" + release, Type: "operating-system", Name: "debian", Version: release}
}

// DebianPackage returns the component for a binary package of Debian. source is the "NAME VERSION" of its source
// package. The release and the source are empty if they are unknown.
func DebianPackage(name, version, release, source string) Component {
	c := library("deb/debian", name, version)
	qualifiers := url.Values{}
	if release != "" {
		qualifiers.Set("distro", "debian-"+release)
	}

	if sourceName, sourceVersion, known := strings.Cut(source, " "); known {
		// There is no standard for the source package. Grype reads the qualifier, and Trivy the properties.
		qualifiers.Set("upstream", sourceName+"@"+sourceVersion)
		c.Properties = []Property{{"aquasecurity:trivy:SrcName", sourceName},
			{"aquasecurity:trivy:SrcVersion", sourceVersion}}
	}
	if len(qualifiers) > 0 {
		c.PURL += "?" + qualifiers.Encode()
		c.Ref = c.PURL
	}
	return c
}

func library(namespace, name, version string) Component {
	purl := "pkg:" + namespace + "/" + strings.ReplaceAll(url.QueryEscape(name), "%2F", "/")
	if version != "" {
		purl += "@" + url.QueryEscape(version)
	}
	return Component{Ref: purl, Type: "library", Name: name, Version: version, PURL: purl}
}

// Document is an SBOM. The zero value is empty and ready to use.
type Document struct {
	components   map[string]Component
	dependencies []dependency
}

type dependency struct {
	Ref       string   `json:"ref"`
	DependsOn []string `json:"dependsOn"`
}

// Add records the contents of a component. Only the first call for each component has an effect.
func (d *Document) Add(parent Component, contents ...Component) {
	if slices.ContainsFunc(d.dependencies, func(added dependency) bool { return added.Ref == parent.Ref }) {
		return
	}
	if d.components == nil {
		d.components = map[string]Component{}
	}

	refs := []string{}
	for _, c := range contents {
		d.components[c.Ref] = c
		refs = append(refs, c.Ref)
	}
	slices.Sort(refs)
	d.dependencies = append(d.dependencies, dependency{parent.Ref, slices.Compact(refs)})
}

// Encode returns the document as JSON. The root must contain all other components, directly or indirectly. A zero time
// is omitted. There is no serial number, because that would have to be random.
func (d *Document) Encode(root Component, created time.Time) ([]byte, error) {
	metadata := map[string]any{"component": root}
	if !created.IsZero() {
		metadata["timestamp"] = created.Format(time.RFC3339)
	}
	components := slices.AppendSeq([]Component{}, maps.Values(d.components))
	slices.SortFunc(components, func(a, b Component) int { return strings.Compare(a.Ref, b.Ref) })
	text, err := json.MarshalIndent(map[string]any{"bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1,
		"metadata": metadata, "components": components, "dependencies": d.dependencies}, "", "  ")
	return append(text, '\n'), err
}
