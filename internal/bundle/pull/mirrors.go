package pull

import (
	"net/url"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/bundle/debian"
)

// mirrors maps an origin host to the URL of its mirror. An origin that has a mirror is never contacted.
type mirrors map[string]*url.URL

// parseMirrors parses ORIGIN=URL values for the known origins and Debian's. Its errors do not quote the input, which
// may contain a password.
func parseMirrors(list, known []string) (mirrors, error) {
	m := mirrors{}
	known = append(slices.Clone(known), debian.MirrorName)
	for _, text := range list {
		origin, to, _ := strings.Cut(text, "=")
		// Debian's mirror has two accepted names. Messages use MirrorName, and the map uses the host.
		name := origin
		if origin == debian.MirrorName || origin == debian.Origin {
			name = debian.MirrorName
			origin = debian.Origin
		}

		u, err := url.Parse(strings.TrimRight(to, "/"))
		switch {
		case !slices.Contains(known, name):
			return nil, build.Invalid("--mirror: expected ORIGIN=URL, where ORIGIN is one of %s",
				strings.Join(known, ", "))
		case m[origin] != nil:
			return nil, build.Invalid("--mirror is given twice for %s: remove one", name)
		case err != nil ||
			(u.Scheme != "https" && u.Scheme != "http") ||
			u.Host == "" ||
			u.User != nil ||
			strings.ContainsAny(to, "?#"):
			return nil, build.Invalid("--mirror %s: expected a URL such as https://HOST/PATH, without credentials or a query",
				name)
		}
		m[origin] = u
	}
	return m, nil
}

// file returns the URL to download an upstream file from, which is on the mirror if there is one.
func (m mirrors) file(upstream string) string {
	if origin, rest := splitOrigin(upstream); m[origin] != nil {
		return m[origin].String() + "/" + rest
	}
	return upstream
}

// repository returns the registry API URL of a repository. A mirror's path is prepended to the repository name, like a
// Harbor project.
func (m mirrors) repository(name string) string {
	origin, rest := splitOrigin(name)
	if u := m[origin]; u != nil {
		return u.Scheme + "://" + u.Host + "/v2" + u.Path + "/" + rest
	}
	if origin == "docker.io" {
		origin = "registry-1.docker.io"
	}
	return "https://" + origin + "/v2/" + rest
}

// note returns a suffix for the verification summary of unsigned content, stating that its checksum came from a mirror.
func (m mirrors) note(upstream string) string {
	switch origin, _ := splitOrigin(upstream); {
	case m[origin] == nil:
		return ""
	case m[origin].Scheme == "http":
		return ", which was a mirror over plain HTTP"
	}
	return ", which was a mirror"
}
