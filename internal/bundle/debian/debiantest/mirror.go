// Package debiantest serves Debian repositories on loopback for tests: a mirror with Debian's real files, and a small
// repository that the test signs itself.
package debiantest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Mirror serves Debian's real repositories until the test ends, and returns a value for --mirror, such as
// "debian=http://127.0.0.1:40000". See Handler.
func Mirror(t testing.TB) string {
	s := httptest.NewServer(Handler(t))
	t.Cleanup(s.Close)
	return "debian=" + s.URL
}

// Handler serves /debian and /debian-security as Debian's archive does, for any release and architecture. On the first
// request for a file, apt downloads it from this machine's configured sources. Packages and indexes are cached between
// runs in the user's cache directory. InRelease files expire, so each Handler downloads them again.
func Handler(t testing.TB) http.Handler {
	t.Helper()
	cache, cacheErr := os.UserCacheDir()
	sources, err := aptSources(t.Context())
	if err := errors.Join(cacheErr, err); err != nil {
		t.Fatal(err)
	}

	cache = filepath.Join(cache, "kubewright", "debiantest")
	temp := t.TempDir()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m := served.FindStringSubmatch(r.URL.Path)
		if m == nil || !fs.ValidPath(m[2]) {
			http.NotFound(w, r)
			return
		}

		repository := m[1]
		name := m[2]
		file := filepath.Join(temp, r.URL.Path)
		if immutable := strings.HasSuffix(name, ".deb") || strings.Contains(name, "/by-hash/"); immutable {
			file = filepath.Join(cache, r.URL.Path)
		}
		if err := download(r.Context(), sources[repository]+name, file); err != nil {
			t.Logf("apt could not download %s: %v", r.URL.Path, err)
			http.NotFound(w, r)
			return
		}
		http.ServeFile(w, r, file)
	})
}

// served matches the paths that Handler serves. Its groups are the repository and the path in the repository.
var served = regexp.MustCompile(`^/(debian|debian-security)/(pool/[\w/.+~-]+\.deb|` +
	`dists/[a-z-]+/(?:InRelease|main/binary-\w+/(?:Packages\.xz|by-hash/SHA256/[0-9a-f]{64})))$`)

// aptSources returns the URIs of this machine's sources for the repositories "debian" and "debian-security". It
// recognizes them by the suffixes of their suites, such as bookworm-updates and bookworm-security, and uses the first
// source of each.
func aptSources(ctx context.Context) (map[string]string, error) {
	out, err := exec.CommandContext(ctx, "apt-get", "indextargets", "--no-release-info", "--format",
		"$(RELEASE) $(REPO_URI)", "Component: main").Output()
	if err != nil {
		return nil, fmt.Errorf("this test needs Debian's apt: %w", err)
	}

	sources := map[string]string{}
	for line := range strings.Lines(string(out)) {
		suite, uri, _ := strings.Cut(strings.TrimSpace(line), " ")
		for suffix, repository := range map[string]string{"-updates": "debian", "-security": "debian-security"} {
			if strings.HasSuffix(suite, suffix) {
				sources[repository] = cmp.Or(sources[repository], uri)
			}
		}
	}

	if len(sources) != 2 {
		return nil, errors.New("this test needs apt sources for Debian's -updates and -security suites")
	}
	return sources, nil
}

// download downloads uri to file with apt, unless file exists. Concurrent calls are safe.
func download(ctx context.Context, uri, file string) error {
	if _, err := os.Stat(file); err == nil {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}

	dir, err := os.MkdirTemp(filepath.Dir(file), "partial-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	partial := filepath.Join(dir, "file")
	// apt's unprivileged download user cannot write to the cache directory.
	out, err := exec.CommandContext(ctx, "/usr/lib/apt/apt-helper", "-o", "APT::Sandbox::User=root", "download-file",
		uri, partial).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return os.Rename(partial, file)
}
