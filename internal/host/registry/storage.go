package registry

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/gofrs/flock"
)

// storageConfig is the configuration file for distribution. Its secret signs upload URLs. A fixed secret is safe
// because only users with push access can use those URLs, and a random one would break uploads after a restart.
const storageConfig = `version: 0.1
log: {level: error, accesslog: {disabled: true}}
storage:
  filesystem: {rootdirectory: %q}
  delete: {enabled: true}
  maintenance:
    uploadpurging: {enabled: true, age: 24h, interval: 1h, dryrun: false}
http: {net: unix, addr: %q, relativeurls: true, secret: kubewright}
`

func (s Settings) socket() string { return filepath.Join(s.RunDir, "storage.sock") }

func (s Settings) storage() backend {
	return backend{s.Host, &url.URL{Scheme: "http", Host: "storage"}, &http.Transport{DisableCompression: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", s.socket())
		}}}
}

// runDistribution runs a subcommand of distribution, the program that stores the images. It holds an exclusive lock,
// because garbage collection while serving would delete the layers of a push in progress.
func (s Settings) runDistribution(ctx context.Context, out io.Writer, args ...string) error {
	lock := flock.New(filepath.Join(s.DataDir, "lock"))
	if locked, err := lock.TryLock(); err != nil {
		return err
	} else if !locked {
		return fmt.Errorf("%s is in use by the registry or its garbage collection: wait until that has stopped", s.DataDir)
	}
	defer func() { _ = lock.Close() }()

	config := filepath.Join(s.RunDir, "distribution.yaml")
	if err := os.WriteFile(config, fmt.Appendf(nil, storageConfig, s.DataDir, s.socket()), 0o600); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, s.Program, append(args, config)...)
	out = &notFoundFilter{to: out}
	cmd.Env = []string{"OTEL_TRACES_EXPORTER=none"}
	cmd.Stdout = out
	cmd.Stderr = out
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s %s: %w", s.Program, args[0], err)
	}
	return nil
}

// notFoundFilter drops the error line that distribution logs for each 404 response. Every push causes several.
type notFoundFilter struct {
	to   io.Writer
	rest []byte
}

// Write passes on the complete lines that are not about a 404 response, and keeps an incomplete line for the next call.
func (w *notFoundFilter) Write(p []byte) (int, error) {
	text := append(w.rest, p...)
	end := bytes.LastIndexByte(text, '\n') + 1
	for line := range bytes.Lines(text[:end]) {
		if !bytes.Contains(line, []byte(" http.response.status=404 ")) {
			_, _ = w.to.Write(line) // a logging failure must not stop the registry
		}
	}
	w.rest = text[end:]
	return len(p), nil
}

// CollectGarbage frees the disk space of deleted images. Every other image is protected by a tag in the storage, either
// directly or through a tagged index.
func CollectGarbage(ctx context.Context, s Settings, out io.Writer) error {
	// distribution fails if these directories are missing, as they are before the first push.
	for _, dir := range []string{"repositories", "blobs"} {
		if err := os.MkdirAll(filepath.Join(s.DataDir, "docker/registry/v2", dir), 0o755); err != nil {
			return err
		}
	}
	return s.runDistribution(ctx, out, "garbage-collect", "--delete-untagged", "--quiet")
}
