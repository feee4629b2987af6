package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/zstd"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/pull/pulltest"
)

// repacked converts a built bundle to upstream's release format, with a separate binary for each command, also in
// images.
func repacked(t *testing.T, b bundle.Bundle) pulltest.Release {
	root, blobs := t.TempDir(), store(t)+"/blobs/sha256/"
	must(t, kubewright, "bundle", "unpack", b.Kubernetes, "programs", root)
	got := func(content []byte, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}
		return content
	}
	r := pulltest.Release{Versions: map[string]string{}}
	for _, p := range b.Parts {
		if !slices.Contains(b.Optional, p.Component) {
			r.Versions[p.Component] = p.Version
		}
	}
	r.Binary = func(name string) []byte {
		files, _ := filepath.Glob(root + "/*/*/bin/" + name)
		return append(got(os.ReadFile(files[0])), name...) // give each binary a distinct digest
	}
	r.Image = func(name string) (any, [][]byte) {
		part, _ := b.Image(path.Base(name))
		var m v1.Manifest
		var c v1.ConfigFile
		got(nil, json.Unmarshal(got(os.ReadFile(blobs+strings.TrimPrefix(part.Digest, "sha256:"))), &m))
		got(nil, json.Unmarshal(got(os.ReadFile(blobs+m.Config.Digest.Hex)), &c))
		if c.Config.Labels = nil; part.Component == "kubernetes" || part.Component == "etcd" {
			c.Config.Entrypoint = nil // upstream's images do not start the binary
		}
		var layers [][]byte
		for _, l := range part.Blobs {
			switch l.Title {
			case "kubernetes":
			case "links":
				layers = append(layers, pulltest.Tar(r.Binary, "usr/local/bin/"+path.Base(name)))
			default:
				layers = append(layers, got(zstd.DecodeTo(nil, got(os.ReadFile(blobs+l.Digest.Hex)))))
			}
		}
		return c.Config, layers
	}
	return r
}

// serveUpstream serves a built bundle as fake upstream releases. The returned function creates a command that pulls
// them into a store, through a proxy and with an empty PATH.
func serveUpstream(t *testing.T, built bundle.Bundle, dir string) (*pulltest.Upstream, func(...string) *exec.Cmd) {
	u := pulltest.New(t, repacked(t, built))
	proxy := u.Proxy(t)
	return u, func(more ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), kubewright, append([]string{"bundle", "pull", "--store", dir,
			"--kubernetes", built.Kubernetes, "--ca-file", u.CAFile, "--trusted-root", u.TrustedRoot,
			"--keyring", u.Keyring}, more...)...)
		for _, m := range pulltest.Mirrors("https://" + pulltest.ProxiedHost) {
			cmd.Args = append(cmd.Args, "--mirror", m)
		}
		cmd.Env = []string{"PATH=" + t.TempDir(), "HTTPS_PROXY=" + proxy}
		return cmd
	}
}

// pullInto pulls a bundle into a new store, with an interruption. It first copies the Debian packages that a build
// collected, so that only the test's servers are contacted.
func pullInto(t *testing.T, dir string) {
	built := showJSON(t)
	u, pull := serveUpstream(t, built, dir)
	says := func(cmd *exec.Cmd, code int, want string) {
		t.Helper()
		start := time.Now()
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
			t.Fatalf("pull: %v; want exit code %d and %q\n%s", err, code, want, out)
		}
		t.Logf("%5.1fs  pull, with %.1fs of CPU\n%s", time.Since(start).Seconds(),
			(cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), out)
	}
	says(pull(), 1, "--packages-from")
	must(t, "rm", "-r", dir+"/unfinished", dir+"/blobs")
	must(t, "sh", "-ec", `cd "$0"; cp --parents -t "$1" builds/debian-12-*.json $(grep -h '"digest"' \
		builds/debian-12-*.json | grep -oE '[0-9a-f]{64}' | sort -u | sed s,^,blobs/sha256/,)`, store(t), dir)

	// Kill the pull during its first download, so that the next one takes nearly as long as a complete pull.
	const first = 1234567
	var resumed atomic.Bool
	u.Set(func(w http.ResponseWriter, r *http.Request, content []byte) []byte {
		if !strings.HasSuffix(r.URL.Path, ".tgz") {
			return content
		}
		if r.Header.Get("Range") == fmt.Sprintf("bytes=%d-", first) {
			resumed.Store(true)
			return content
		}
		_, _ = w.Write(content[:first])
		w.(http.Flusher).Flush()
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	})
	killed := pull()
	if err := killed.Start(); err != nil {
		t.Fatal(err)
	}
	wait(t, "a part of the download", func(context.Context) error {
		if run(t, "find", dir+"/unfinished", "-size", fmt.Sprint(first, "c")).stdout == "" {
			return errors.New("the partial file does not exist yet")
		}
		return nil
	})
	_ = killed.Process.Kill()
	_ = killed.Wait()
	says(pull(), 0, "cosign signature by "+pulltest.Staging)
	if !resumed.Load() {
		t.Error("the download did not resume at its last byte")
	}
	before := showJSON(t, "--store", dir).Digest
	must(t, "rm", "-r", dir+"/builds")
	says(pull("--packages-from", built.Kubernetes), 0, "host-haproxy")
	if showJSON(t, "--store", dir).Digest != before {
		t.Error("a second pull gives another bundle")
	}
}

// TestPulledBundle creates a cluster from a pulled bundle, switches it to the built bundle and back, and resets it.
func TestPulledBundle(t *testing.T) {
	built, pulled := filepath.Dir(filepath.Dir(store(t))), t.TempDir()
	if !t.Run("pull", func(t *testing.T) { pullInto(t, pulled+"/kubewright/bundles") }) {
		return
	}
	t.Run("cluster", func(t *testing.T) {
		t.Setenv("XDG_DATA_HOME", pulled)
		must(t, kubewright, "bundle", "prune", "--yes")
		must(t, kubewright, "bundle", "verify")
		s := newSmall(t, "pulled")
		runs := func(data, kubelet string) {
			t.Helper()
			t.Setenv("XDG_DATA_HOME", data)
			s.applyWith(t, "")
			if got := s.on(t, "m2", "readlink /proc/$(systemctl show -P MainPID kubelet)/exe"); got != kubelet {
				t.Errorf("the kubelet is %s, want %s", got, kubelet)
			}
		}
		runs(pulled, "/usr/local/bin/kubernetes.d/kubelet")
		t.Log(s.must(t, "status"))

		// No apply is running, so only the approver can approve the new CSR.
		s.kube(t, "delete csr --all")
		s.on(t, "m2", "rm /var/lib/kubelet/pki/kubelet-server-* && systemctl restart kubelet")
		s.eventually(t, "the approver approves", kubectl+"get csr -o jsonpath={..reason}", "InInventory")
		s.eventually(t, "the kubelet serves", kubectl+"get --raw /api/v1/nodes/m2/proxy/healthz", "ok")
		s.kube(t, "taint node m1 node-role.kubernetes.io/control-plane-")
		s.connected(t, "m1", "m2")
		s.kube(t, "delete -f /root/workload.yaml --wait=false")

		runs(built, "/usr/local/bin/kubernetes")
		if left := s.try(t, "m2", "find /usr/local/bin/*.d /opt/cni/bin/*.d -type f").Stdout; left != "" {
			t.Errorf("upstream binaries were not removed:\n%s", left)
		}
		runs(pulled, "/usr/local/bin/kubernetes.d/kubelet")
		s.must(t, "reset", "--all", "--yes")
		if left := s.try(t, "m2", "find /usr/local/bin/kube* /opt/cni").Stdout; left != "" {
			t.Errorf("reset leaves:\n%s", left)
		}
	})
}
