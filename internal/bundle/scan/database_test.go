package scan

import (
	"archive/zip"
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// directoryOf returns a directory with the files, and with vulndb.zip, which also contains them.
func directoryOf(t *testing.T, contents map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	files := fstest.MapFS{}
	for name, content := range contents {
		files[name] = &fstest.MapFile{Data: []byte(content)}
	}

	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	err := errors.Join(w.AddFS(files), w.Close())
	files[archiveName] = &fstest.MapFile{Data: archive.Bytes()}
	if err := errors.Join(err, os.CopyFS(dir, files)); err != nil {
		t.Fatal(err)
	}
	return dir
}

func serve(t *testing.T, dir string) string {
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(server.Close)
	return server.URL
}

func TestEveryLayoutLoadsFromEverySourceWithItsDate(t *testing.T) {
	const undated = `{"id": "GO-2026-0001", "modified": "0001-01-01T00:00:00Z"}`
	for date, files := range map[string]map[string]string{
		"2026-10-01": {"index/vulns.json": `[{"id": "GO-2026-0001"}]`, "ID/GO-2026-0001.json": overlapping},
		"2026-11-05": {"golang.org/x/vulndb@v0.0.0-20261105234957-e22db6528018/data/osv/GO-2026-0001.json": undated},
		"0001-01-01": {"data/osv/GO-2026-0001.json": undated, "testdata/GO-2026-0002.json": "ignored"},
	} {
		dir := directoryOf(t, files)
		address := serve(t, dir)
		for _, source := range []string{dir, dir + "/vulndb.zip", address, address + "/", address + "/vulndb.zip"} {
			if db := load(t, source); db.Advisories != 1 || db.Modified.Format(time.DateOnly) != date {
				t.Errorf("%s: got %+v, want 1 advisory of %s", source, db, date)
			}
		}
	}
}

func TestIncompleteDatabaseIsAnError(t *testing.T) {
	const file = "ID/GO-2026-0001.json"
	for want, files := range map[string]map[string]string{
		"no advisories":     {"README": "text"},
		"GO-2026-0002.json": {"index/vulns.json": `[{"id": "GO-2026-0002"}]`, file: overlapping},
		"index/vulns.json":  {"index/vulns.json": `[`, file: overlapping},
		"unexpected end":    {file: overlapping[:50]},
		"has no ID":         {file: "{}"},
		"invalid version":   {file: strings.ReplaceAll(overlapping, "0.37.10", "soon")},
		"limit of 16 MiB":   {file: overlapping + strings.Repeat(" ", int(limited.Settings))},
	} {
		dir := directoryOf(t, files)
		for _, source := range []string{dir, dir + "/vulndb.zip"} {
			if _, err := Load(t.Context(), source); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", source, err, want)
			}
		}
	}
}

func TestCredentialsInTheURLAreNeverShown(t *testing.T) {
	plain := serve(t, directoryOf(t, map[string]string{"GO-2026-0001.json": overlapping, "page.zip": "<html>"}))
	address := strings.Replace(plain, "://", "://user:secret@", 1)
	if db := load(t, address+"?token=secret"); db.Source != plain {
		t.Errorf("the source is %s, want %s", db.Source, plain)
	}
	for suffix, want := range map[string]string{"/missing": "HTTP 404", "/page.zip": "not a valid zip",
		"/%zz": "invalid URL"} {
		_, err := Load(t.Context(), address+suffix+"?token=secret")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %q", suffix, err, want)
		}
	}
}

func TestRedirectMustKeepTLS(t *testing.T) {
	secure := httptest.NewRequest(http.MethodGet, "https://example.com/", nil)
	plain := httptest.NewRequest(http.MethodGet, "http://example.com/", nil)
	if checkRedirect(plain, []*http.Request{secure}) == nil || checkRedirect(secure, []*http.Request{plain}) != nil {
		t.Error("only the redirect from HTTPS to HTTP must be refused")
	}
}
