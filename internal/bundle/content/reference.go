package content

import (
	"fmt"
	"regexp"
	"strings"

	distribution "github.com/distribution/reference"
)

var (
	hostPattern   = regexp.MustCompile(`^([a-zA-Z0-9][a-zA-Z0-9.-]*|\[[0-9a-fA-F:]+\])(:[0-9]+)?$`)
	digestPattern = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`) // the store supports no other algorithm
)

const dockerHub = "docker.io"

const maxReference = 512

// reference is a parsed image name.
type reference struct {
	repository string // with the registry: "docker.io/library/nginx"
	tag        string // "latest" if the name has neither a tag nor a digest
	digest     string
}

// parseReference expands an image name from a Pod as container runtimes do. It uses the grammar of the library
// distribution/reference, but not its ParseNormalizedNamed, which also rejects some host names, long paths and names
// that look like an image ID.
func parseReference(image string) (reference, error) {
	invalid := fmt.Errorf("%.100q is not a valid image name", image)
	registry, rest := cutRegistry(image)
	if len(image) > maxReference || !hostPattern.MatchString(registry) {
		return reference{}, invalid
	}

	// Put a fixed registry in front, so that the grammar cannot mistake the first element of the path for a registry.
	// The groups of the match are the name, the tag and the digest.
	match := distribution.ReferenceRegexp.FindStringSubmatch(dockerHub + "/" + rest)
	if match == nil {
		return reference{}, invalid
	}
	path := strings.TrimPrefix(match[1], dockerHub+"/")
	if registry == dockerHub && !strings.Contains(path, "/") {
		path = "library/" + path
	}

	ref := reference{repository: registry + "/" + path, tag: match[2], digest: match[3]}
	if ref.digest != "" && !digestPattern.MatchString(ref.digest) {
		return reference{}, invalid
	}
	if ref.tag == "" && ref.digest == "" {
		ref.tag = "latest"
	}
	return ref, nil
}

// cutRegistry splits an image name into its registry, which defaults to Docker Hub, and the rest.
func cutRegistry(image string) (registry, rest string) {
	first, rest, nested := strings.Cut(image, "/")
	isHost := strings.ContainsAny(first, ".:") || first == "localhost" || first != strings.ToLower(first)
	switch {
	case !nested || !isHost:
		return dockerHub, image
	case first == "index.docker.io":
		return dockerHub, rest
	}
	return first, rest
}

// String returns the name under which runtimes look the image up. They ignore the tag if there is a digest.
func (r reference) String() string {
	if r.digest != "" {
		return r.repository + "@" + r.digest
	}
	return r.repository + ":" + r.tag
}
