package pull

import (
	"net/url"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/bundle/build"
)

// mirrors are asked in the place of origins, by these. An origin with a mirror is never asked.
type mirrors map[string]*url.URL

// parseMirrors reads ORIGIN=URL. Its errors quote nothing, since that may be a password.
func parseMirrors(list, known []string) (mirrors, error) {
	m := mirrors{}
	for _, text := range list {
		origin, to, _ := strings.Cut(text, "=")
		u, err := url.Parse(strings.TrimRight(to, "/"))
		switch {
		case !slices.Contains(known, origin):
			return nil, build.Invalid("--mirror: expected ORIGIN=URL, with one of the origins %s",
				strings.Join(known, ", "))
		case m[origin] != nil:
			return nil, build.Invalid("--mirror names %s twice: leave one out", origin)
		case err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil ||
			strings.ContainsAny(to, "?#"):
			return nil, build.Invalid("--mirror %s: expected a URL such as https://HOST/PATH, without user or query",
				origin)
		}
		m[origin] = u
	}
	return m, nil
}

// file is where upstream's URL is asked for.
func (m mirrors) file(upstream string) string {
	if origin, rest := originOf(upstream); m[origin] != nil {
		return m[origin].String() + "/" + rest
	}
	return upstream
}

// repository is the URL of a repository's API. A mirror's path comes before the name, as a project of Harbor does.
func (m mirrors) repository(name string) string {
	origin, rest := originOf(name)
	if u := m[origin]; u != nil {
		return u.Scheme + "://" + u.Host + "/v2" + u.Path + "/" + rest
	}
	if origin == "docker.io" {
		origin = "registry-1.docker.io"
	}
	return "https://" + origin + "/v2/" + rest
}

// note says, for what has no signature, that it is a mirror who vouches for it.
func (m mirrors) note(upstream string) string {
	switch origin, _ := originOf(upstream); {
	case m[origin] == nil:
		return ""
	case m[origin].Scheme == "http":
		return ", which was a mirror over plain HTTP"
	}
	return ", which was a mirror"
}
