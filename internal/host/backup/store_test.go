package backup

import (
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

// TestDirectory stores a backup in a directory that also contains unrelated files.
func TestDirectory(t *testing.T) {
	d := Directory(filepath.Join(t.TempDir(), "backups"))
	if all, err := d.List(t.Context()); err != nil || len(all) != 0 {
		t.Fatalf("List on a nonexistent directory returned %v, %v", all, err)
	}
	from := filepath.Join(t.TempDir(), "one")
	if err := os.WriteFile(from, []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(from)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	i := Info{Format: Format, Name: testName}
	if err := d.Put(t.Context(), i, f); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{"notes.json": `{"mine": true}`, "prod-2.json": "cut o",
		"prod-3.backup": "never finished", ".new-1": "left"} {
		if err := os.WriteFile(filepath.Join(string(d), name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	i.Test = &Test{Host: "m1"}
	if err := d.Note(t.Context(), i); err != nil {
		t.Fatal(err)
	}
	all, err := d.List(t.Context())
	if err != nil || len(all) != 1 || all[0].Name != i.Name || all[0].Test == nil {
		t.Fatalf("List returned %+v, %v", all, err)
	}
	r, err := d.Open(t.Context(), i.Name)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); err != nil || string(got) != "content" || r.Close() != nil {
		t.Errorf("read back %q, %v", got, err)
	}
	fresh, err := d.create()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = fresh.Close() }()
	if _, err := os.Stat(filepath.Join(string(d), ".new-1")); !os.IsNotExist(err) {
		t.Errorf("the leftover temporary file was not removed: %v", err)
	}
	if err := d.Delete(t.Context(), i.Name); err != nil {
		t.Error(err)
	}
	if all, err := d.List(t.Context()); err != nil || len(all) != 0 {
		t.Errorf("after Delete, List returned %v, %v", all, err)
	}
}

// TestStoreRefuses checks the messages for common S3 errors. TestBackups tests uploads and deletes against a real
// store.
func TestStoreRefuses(t *testing.T) {
	var asked atomic.Int32
	answers := map[string]func(w http.ResponseWriter){}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		if got := r.Header.Get("Authorization"); !strings.Contains(got, "Credential=key/") ||
			strings.Contains(got, "secret") {
			t.Errorf("unexpected Authorization header %q", got)
		}
		answers[r.URL.Path](w)
	}))
	defer server.Close()
	refuse := func(status int, code string) func(w http.ResponseWriter) {
		return func(w http.ResponseWriter) {
			w.WriteHeader(status)
			_ = xml.NewEncoder(w).Encode(s3Error{Code: code, Message: "no"})
		}
	}
	for bucket, c := range map[string]struct {
		status     int
		code, want string
	}{
		"clock": {http.StatusForbidden, "RequestTimeTooSkewed",
			"the clocks of this machine and the store differ by more than 15 minutes"},
		"secret": {http.StatusForbidden, "SignatureDoesNotMatch", "the secret key was rejected"},
		"none":   {http.StatusNotFound, "NoSuchBucket", "bucket none does not exist: create it first"},
		"other":  {http.StatusConflict, "Unheard", "Unheard: no"},
	} {
		answers["/"+bucket] = refuse(c.status, c.code)
		asked.Store(0)
		s := S3{Called: "offsite", Endpoint: server.URL, Region: "eu", Bucket: bucket, AccessKey: "key",
			SecretKey: "secret"}
		_, err := s.List(t.Context())
		if err == nil || !strings.Contains(err.Error(), "store offsite ("+server.URL+"): "+c.want) ||
			asked.Load() != 1 {
			t.Errorf("%s: after %d requests: %v; want %q", bucket, asked.Load(), err, c.want)
		}
	}
	// Temporary errors are retried.
	answers["/busy"] = func(w http.ResponseWriter) {
		if asked.Load() < 2 {
			refuse(http.StatusServiceUnavailable, "SlowDown")(w)
			return
		}
		_, _ = io.WriteString(w, "<ListBucketResult/>")
	}
	asked.Store(0)
	s := S3{Called: "offsite", Endpoint: server.URL, Region: "eu", Bucket: "busy", AccessKey: "key",
		SecretKey: "secret"}
	if _, err := s.List(t.Context()); err != nil || asked.Load() != 2 {
		t.Errorf("after %d requests: %v", asked.Load(), err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.List(ctx); err == nil {
		t.Error("List succeeded with a cancelled context")
	}
}
