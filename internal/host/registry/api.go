package registry

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
)

const (
	versionHeader = "Docker-Distribution-Api-Version"
	// Name syntax from the OCI distribution specification.
	partPattern   = `[a-z0-9]+(?:(?:\.|__?|-+)[a-z0-9]+)*`
	digestPattern = `sha256:[a-f0-9]+`
	maxTag        = 128
)

// route matches an API path. It captures the repository and one of: a manifest reference, a blob digest, an upload or
// the tag list.
var route = regexp.MustCompile(`^/v2/(` + partPattern + `(?:/` + partPattern + `)*)/(?:manifests/(\w[\w.-]*|` +
	digestPattern + `)|blobs/(` + digestPattern + `)|blobs/(uploads/[\w-]*)|(tags/list))$`)

// serveClient serves the OCI distribution API to clients.
func (s *server) serveClient(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	w.Header().Set(versionHeader, "registry/2.0")
	parts := make([]string, route.NumSubexp()+1) // all empty if the path does not match
	copy(parts, route.FindStringSubmatch(r.URL.Path))
	k := key{Repository: parts[1], Reference: parts[2]}
	isManifest := k.Reference != ""
	isBlob := parts[3] != ""
	isUpload := parts[4] != ""
	isTagList := parts[5] != ""
	needsPushRight := !isRead(r) || isUpload
	user, err := s.authorize(w, r, k.Repository, needsPushRight)
	switch {
	case err != nil:
		return err
	case isUpload: // an upload continues on the host where it started, which its URL names
		uploadBackend, onPeer := s.peers[r.URL.Query().Get(uploadHost)]
		if !onPeer {
			uploadBackend = s.local
		}
		s.forward(w, r, uploadBackend)
	case isManifest && r.Method == http.MethodPut:
		return s.push(ctx, w, r, k, user)
	case isManifest && r.Method == http.MethodDelete:
		return s.remove(ctx, w, k, user)
	case !isRead(r):
		return apiError(http.StatusMethodNotAllowed, "UNSUPPORTED", "invalid name, or unsupported operation")
	case isManifest && k.isTag():
		return s.pullTag(w, r, k)
	case isManifest || isBlob: // content with a digest is the same on every host
		s.forward(w, r, s.holder(r.Context(), r.URL.Path))
	case isTagList || r.URL.Path == "/v2/_catalog":
		return s.list(w, r, k.Repository)
	case r.URL.Path == "/v2/": // the API version check
		reply(w, struct{}{})
	default:
		// This includes the referrers API. ORAS clients use its fallback tag after any 404 except NAME_UNKNOWN.
		return apiError(http.StatusNotFound, "UNSUPPORTED", "unknown path")
	}
	return nil
}

func isRead(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

func manifestUnknown(k key) error {
	return apiError(http.StatusNotFound, "MANIFEST_UNKNOWN", "manifest unknown: "+k.String())
}

// pullTag serves a manifest by tag. It queries the peers on every request, because this host cannot know whether it has
// missed a newer push.
func (s *server) pullTag(w http.ResponseWriter, r *http.Request, k key) error {
	e := s.mergedState(r.Context(), query{Repository: k.Repository, References: []string{k.Reference}})[k]
	if e.Digest == "" {
		return manifestUnknown(k)
	}
	r = r.Clone(r.Context())
	r.URL.Path = manifestPath(k.Repository, e.Digest)
	s.forward(w, r, s.holder(r.Context(), r.URL.Path))
	return nil
}

// push stores the manifest in the request under k, records it in the ledger, and replicates it to the peers before it
// responds. user is only for the log.
func (s *server) push(ctx context.Context, w http.ResponseWriter, r *http.Request, k key, user string) error {
	raw, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxManifest))
	sum := digest.FromBytes(raw).String()
	switch {
	case err != nil:
		return apiError(http.StatusBadRequest, "MANIFEST_INVALID", err.Error())
	case len(k.Reference) > maxTag || strings.HasPrefix(k.Reference, pinPrefix):
		return apiError(http.StatusBadRequest, "TAG_INVALID", "the tag is too long or starts with the reserved prefix "+pinPrefix)
	case !k.isTag() && k.Reference != sum:
		return apiError(http.StatusBadRequest, "DIGEST_INVALID", "the manifest has the digest "+sum)
	}
	pushed := manifest{mediaType: r.Header.Get("Content-Type"), raw: raw}
	if err := s.store(ctx, k.Repository, sum, pushed); err != nil {
		return err
	}

	known := s.mergedState(ctx, query{Repository: k.Repository, References: []string{k.Reference, sum}})
	if err := r.Context().Err(); err != nil {
		return err // the client gave up, and may have pushed a newer image since
	}
	entries := known.push(k, sum, time.Now())
	if err := s.applyEntries(ctx, entries...); err != nil {
		return err
	}

	s.log.Printf("%s pushed %s (%s)", user, k, sum)
	s.replicate(ctx, entries)
	w.Header().Set("Docker-Content-Digest", sum)
	w.Header().Set("Location", manifestPath(k.Repository, sum))
	w.WriteHeader(http.StatusCreated)
	return nil
}

// remove deletes a tag, or a manifest together with its tags and child manifests, and replicates that to the peers.
// user is only for the log.
func (s *server) remove(ctx context.Context, w http.ResponseWriter, k key, user string) error {
	var children []string
	if !k.isTag() {
		path := manifestPath(k.Repository, k.Reference)
		m, err := s.holder(ctx, path).manifest(ctx, path)
		if err != nil && !notFound(err) {
			return err
		}
		children, _ = m.parts() // none if the manifest was not found
	}

	known := s.mergedState(ctx, query{Repository: k.Repository})
	entries := known.remove(k, children, time.Now())
	if len(entries) == 0 {
		return manifestUnknown(k)
	}
	if err := s.applyEntries(ctx, entries...); err != nil {
		return err
	}

	s.log.Printf("%s deleted %s", user, k)
	s.replicate(ctx, entries)
	w.WriteHeader(http.StatusAccepted)
	return nil
}

// list responds with the tags of a repository, or with all repositories if repository is empty.
func (s *server) list(w http.ResponseWriter, r *http.Request, repository string) error {
	known := s.mergedState(r.Context(), query{Repository: repository})
	names := []string{}
	for _, e := range known {
		switch {
		case e.Digest == "": // deleted
		case repository == "":
			names = append(names, e.Repository)
		case e.isTag():
			names = append(names, e.Reference)
		}
	}

	// Paginate: the client asks for at most n names after the last one that it received.
	slices.Sort(names)
	last := r.URL.Query().Get("last")
	names = slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name <= last })
	switch n, err := strconv.Atoi(r.URL.Query().Get("n")); {
	case err == nil && n == 0: // the specification requires an empty list and no Link header
		names = names[:0]
	case n > 0 && n < len(names):
		names = names[:n]
		w.Header().Set("Link", fmt.Sprintf(`<%s?n=%d&last=%s>; rel="next"`, r.URL.Path, n, url.QueryEscape(names[n-1])))
	}

	switch {
	case repository == "":
		reply(w, map[string]any{"repositories": names})
	case len(known) == 0:
		return apiError(http.StatusNotFound, "NAME_UNKNOWN", "unknown repository "+repository)
	default:
		reply(w, map[string]any{"name": repository, "tags": names})
	}
	return nil
}
