package backup

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// uploadStore is a fake S3 bucket. It stores the content of metadata objects, but only the sizes of backups.
type uploadStore struct {
	mu       sync.Mutex
	metadata map[string][]byte
	sizes    map[string]int64
	parts    map[string]int64
	// fault may handle a request instead of the store, and reports whether it did.
	fault func(s *uploadStore, w http.ResponseWriter, r *http.Request) bool
	// faults is a counter for use by fault, which runs with mu held.
	faults int
}

func (s *uploadStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() { _, _ = io.Copy(io.Discard, r.Body) }()
	if s.fault(s, w, r) {
		return
	}

	w.Header().Set("Last-Modified", lastModified)
	key := strings.TrimPrefix(r.URL.Path, "/bucket/")
	query := r.URL.Query()
	switch {
	case r.Method == http.MethodPut && !hasValidDigests(r):
		refuse(w, http.StatusBadRequest, "InvalidRequest") // as a bucket with Object Lock does
	case query.Has("list-type"):
		list := ""
		for key := range s.metadata {
			list += "<Contents><Key>" + key + "</Key></Contents>"
		}
		_, _ = io.WriteString(w, "<ListBucketResult>"+list+"</ListBucketResult>")
	case query.Has("uploads"):
		_, _ = io.WriteString(w,
			"<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case query.Has("partNumber"):
		s.parts[query.Get("partNumber")] = r.ContentLength
	case r.Method == http.MethodPost:
		for _, size := range s.parts {
			s.sizes[key] += size
		}
		_, _ = io.WriteString(w, "  \n<CompleteMultipartUploadResult><Bucket>bucket</Bucket>"+
			"</CompleteMultipartUploadResult>")
	case query.Has("uploadId"):
		clear(s.parts)
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPut && IsInfo(key):
		s.metadata[key], _ = io.ReadAll(r.Body)
	case r.Method == http.MethodPut:
		s.sizes[key] = r.ContentLength
	case r.Method == http.MethodDelete:
		delete(s.metadata, key)
		delete(s.sizes, key)
	case r.Method == http.MethodGet:
		_, _ = w.Write(s.metadata[key])
	case s.sizes[key] == 0:
		w.WriteHeader(http.StatusNotFound)
	default:
		w.Header().Set("Content-Length", strconv.FormatInt(s.sizes[key], 10))
	}
}

// hasValidDigests reports whether Content-MD5 and the signed SHA-256 digest match the body. It consumes a large body.
func hasValidDigests(r *http.Request) bool {
	md5Sum := md5.New()
	sha256Sum := sha256.New()
	body := io.TeeReader(r.Body, io.MultiWriter(md5Sum, sha256Sum))
	start, _ := io.ReadAll(io.LimitReader(body, 1<<16))
	_, _ = io.Copy(io.Discard, body)
	r.Body = io.NopCloser(bytes.NewReader(start))
	return r.Header.Get("Content-MD5") == base64.StdEncoding.EncodeToString(md5Sum.Sum(nil)) &&
		r.Header.Get("X-Amz-Content-Sha256") == hex.EncodeToString(sha256Sum.Sum(nil))
}

// The new backup is listed and the old one pruned only if the store has received the complete new backup.
func TestPruningNeedsAConfirmedUpload(t *testing.T) {
	type fault = func(*uploadStore, http.ResponseWriter, *http.Request) bool
	const always = 1000
	// answer overrides the first n responses to requests that have the given method and whose URL contains url.
	answer := func(n int, method, url string, status int, body string) fault {
		return func(s *uploadStore, w http.ResponseWriter, r *http.Request) bool {
			if r.Method != method || !strings.Contains(r.URL.String(), url) || s.faults == n {
				return false
			}
			s.faults++
			_, _ = io.Copy(io.Discard, r.Body)
			w.Header().Set("Location", "/bucket/login")
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
			return true
		}
	}

	failure := func(code string) string { return fmt.Sprintf("  \n<Error><Code>%s</Code></Error>", code) }
	const small, large = 100, partSize + 1
	for name, c := range map[string]struct {
		size  int64
		fault fault
		want  string // expected in the error; empty for success
	}{
		"no fault":               {small, answer(0, "", "", 0, ""), ""},
		"one request timeout":    {small, answer(1, "PUT", backupSuffix, 400, failure("RequestTimeout")), ""},
		"one late error":         {large, answer(1, "POST", "uploadId", 200, failure("InternalError")), ""},
		"permanent late error":   {large, answer(1, "POST", "uploadId", 200, failure("InvalidPart")), "InvalidPart"},
		"only whitespace":        {large, answer(always, "POST", "uploadId", 200, "  \n "), "incomplete"},
		"HTML page from a proxy": {large, answer(always, "POST", "uploadId", 200, "<html/>"), "did not confirm"},
		"lost part":              {large, answer(always, "PUT", "partNumber=2", 200, ""), "instead of"},
		"lost object":            {small, answer(always, "PUT", backupSuffix, 200, ""), "did not confirm"},
		"redirected metadata":    {small, answer(always, "PUT", InfoSuffix, 302, ""), "302"},
		"unknown upload":         {large, answer(1, "POST", "uploadId", 404, failure("NoSuchUpload")), "confirm"},
		"lost confirmation": {large, func(s *uploadStore, w http.ResponseWriter, r *http.Request) bool {
			if r.Method != http.MethodPost || !r.URL.Query().Has("uploadId") {
				return false
			}
			s.faults++
			if s.faults > 1 {
				refuse(w, http.StatusNotFound, "NoSuchUpload")
			}
			s.sizes[strings.TrimPrefix(r.URL.Path, "/bucket/")] = large
			return true
		}, ""},
		"metadata stored despite an error": {small, func(s *uploadStore, w http.ResponseWriter, r *http.Request) bool {
			if r.Method != http.MethodPut || !IsInfo(r.URL.Path) {
				return false
			}
			s.metadata[strings.TrimPrefix(r.URL.Path, "/bucket/")], _ = io.ReadAll(r.Body)
			w.WriteHeader(http.StatusConflict)
			return true
		}, "409"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := newOrigin(t)
			taken := func(at time.Time) Info {
				return noError(cluster.key.Sign(Info{Format: Format, Name: backupName("prod", "m1", at),
					Cluster:   "prod",
					ClusterID: "id", Host: "m1", Time: at, Revision: at.Unix(), Size: c.size}))
			}
			now := time.Now().UTC().Truncate(time.Second)
			old := taken(now.Add(-time.Hour))
			fresh := taken(now)
			metadata, err := json.Marshal(old)
			if err != nil {
				t.Fatal(err)
			}
			store := &uploadStore{metadata: map[string][]byte{old.Name + InfoSuffix: metadata},
				sizes: map[string]int64{old.Name + backupSuffix: old.Size}, parts: map[string]int64{}, fault: c.fault}
			server := httptest.NewServer(store)
			defer server.Close()
			h := cluster.host(t)
			file := Directory(h.Directory).file(fresh.Name, backupSuffix)
			if err := os.WriteFile(file, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Truncate(file, c.size); err != nil {
				t.Fatal(err)
			}

			_, err = h.copyTo(t.Context(), storeAt(t, server), fresh)
			if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
				t.Errorf("got error %v, want %q", err, c.want)
			}
			kept := old.Name
			if c.want == "" {
				kept = fresh.Name
			}
			store.mu.Lock()
			defer store.mu.Unlock()
			got := slices.AppendSeq(slices.Collect(maps.Keys(store.sizes)), maps.Keys(store.metadata))
			if !slices.Equal(got, []string{kept + backupSuffix, kept + InfoSuffix}) {
				t.Errorf("the store has %q, want only %s", got, kept)
			}
		})
	}
}
