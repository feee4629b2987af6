package content

import (
	"fmt"
	"regexp"
	"strings"
)

// The grammar of image references (reference.go in github.com/distribution/reference), with SHA-256 digests only.
var (
	hostPattern      = regexp.MustCompile(`^([a-zA-Z0-9][a-zA-Z0-9.-]*|\[[0-9a-fA-F:]+\])(:[0-9]+)?$`)
	referencePattern = regexp.MustCompile(`^([a-z0-9]+(?:(?:[._/]|__|-+)[a-z0-9]+)*)` +
		`(?::(\w[\w.-]{0,127}))?(?:@(sha256:[0-9a-f]{64}))?$`)
)

const maxReference = 512

// reference is a parsed image name.
type reference struct {
	repository string // with the registry: "docker.io/library/nginx"
	tag        string // "latest" if the name has neither a tag nor a digest
	digest     string
}

// parseReference expands an image name from a Pod as container runtimes do.
func parseReference(image string) (reference, error) {
	host, rest, nested := strings.Cut(image, "/")
	if !nested || (!strings.ContainsAny(host, ".:") && host != "localhost" && host == strings.ToLower(host)) {
		host = "docker.io"
		rest = image
	}
	m := referencePattern.FindStringSubmatch(rest)
	if m == nil || len(image) > maxReference || !hostPattern.MatchString(host) {
		return reference{}, fmt.Errorf("%.100q is not a valid image name", image)
	}

	if host == "index.docker.io" {
		host = "docker.io"
	}
	if host == "docker.io" && !strings.Contains(m[1], "/") {
		m[1] = "library/" + m[1]
	}
	if m[2]+m[3] == "" {
		m[2] = "latest"
	}
	return reference{repository: host + "/" + m[1], tag: m[2], digest: m[3]}, nil
}

// String returns the name under which runtimes look the image up. They ignore the tag if there is a digest.
func (r reference) String() string {
	if r.digest != "" {
		return r.repository + "@" + r.digest
	}
	return r.repository + ":" + r.tag
}
