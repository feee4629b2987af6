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
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/zstd"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/debian/debiantest"
	"github.com/kubewright/kubewright/internal/bundle/pull/pulltest"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// repacked converts a built bundle to upstream's release format, with a separate binary for each command, also in
// images.
func repacked(t *testing.T, b bundle.Bundle) pulltest.Release {
	root := t.TempDir()
	blobs := store(t) + "/blobs/sha256/"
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
		c.Config.Labels = nil
		if part.Component == "kubernetes" || part.Component == "etcd" {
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
		cmd := exec.CommandContext(t.Context(), kubewright, slices.Concat(
			[]string{"bundle", "pull", "--store", dir, "--kubernetes", built.Kubernetes},
			pullFlags(u, "https://"+pulltest.ProxiedHost), more)...)
		cmd.Env = []string{"PATH=" + t.TempDir(), "HTTPS_PROXY=" + proxy}
		return cmd
	}
}

// pullFlags returns the flags with which "bundle pull" downloads from a fake upstream at a URL, and trusts it. Its
// private Sigstore root disables the built-in image digests, which are those of upstream's real images.
func pullFlags(u *pulltest.Upstream, url string) []string {
	flags := []string{"--ca-file", u.CAFile, "--trusted-root", u.TrustedRoot, "--keyring", u.Keyring}
	for _, m := range pulltest.Mirrors(url) {
		flags = append(flags, "--mirror", m)
	}
	return flags
}

// pullInto pulls a bundle into a new store, with an interruption, and again with a missing signature.
func pullInto(t *testing.T, dir string) {
	built := showJSON(t)
	u, pull := serveUpstream(t, built, dir)
	debian := "--mirror=" + debiantest.Mirror(t)
	says := func(cmd *exec.Cmd, want string) {
		t.Helper()
		start := time.Now()
		out, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("pull: %v; want %q\n%s", err, want, out)
		}
		testlog.Printf(t, "%5.1fs  pull, with %.1fs of CPU\n%s", time.Since(start).Seconds(),
			(cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), out)
	}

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
	killed := pull(debian)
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
	says(pull(debian), "cosign signature by "+pulltest.Staging)
	if !resumed.Load() {
		t.Error("the download did not resume at its last byte")
	}
	before := showJSON(t, "--store", dir).Digest
	must(t, "rm", "-r", dir+"/builds")
	says(pull("--packages-from", built.Kubernetes), "host-haproxy")
	if showJSON(t, "--store", dir).Digest != before {
		t.Error("a second pull gives another bundle")
	}

	// The bundle that the cluster uses comes from a pull without the signature of the pause image.
	u.Set(func(_ http.ResponseWriter, r *http.Request, content []byte) []byte {
		if strings.Contains(r.URL.Path, "/pause/manifests/") && strings.HasSuffix(r.URL.Path, ".sig") {
			return nil
		}
		return content
	})
	const missing = "the signature is missing"
	out, err := pull("--packages-from", built.Kubernetes).CombinedOutput()
	if err == nil || !strings.Contains(strings.Join(strings.Fields(string(out)), " "), missing) {
		t.Fatalf("pull without a pin or a signature: %v; want the error %q\n%s", err, missing, out)
	}
	pulled := showJSON(t, "--store", dir)
	pause, _ := pulled.Image("pause")
	says(pull("--packages-from", built.Kubernetes, "--distro", distroPinning(t, pause)),
		"only a digest pinned in upstream.yaml")
}

// distroPinning returns a copy of the distro directory that pins a pulled image, and none of upstream's real images.
func distroPinning(t *testing.T, image bundle.Part) string {
	t.Helper()
	dir := t.TempDir()
	noError(t, os.CopyFS(dir, os.DirFS("../../distro")))
	file := filepath.Join(dir, "upstream.yaml")
	sources, err := os.ReadFile(file)
	noError(t, err)

	name, tag, _ := strings.Cut(image.Name, ":")
	_, digest, _ := strings.Cut(image.Source, "@")
	sources = regexp.MustCompile(`(?m)^ +\S+: sha256:.*\n`).ReplaceAll(sources, nil)
	sources = regexp.MustCompile(`(?s)`+regexp.QuoteMeta(name)+`:.*?digests:`).ReplaceAll(sources,
		fmt.Appendf(nil, "$0 {%q: %q}", tag, digest))
	noError(t, os.WriteFile(file, sources, 0o600))
	return dir
}

// TestPulledBundle creates a cluster from a pulled bundle, uses its DNS cache and tests a backup. It then switches the
// cluster to the built bundle and back, and resets it.
func TestPulledBundle(t *testing.T) {
	built := filepath.Dir(filepath.Dir(store(t)))
	pulled := t.TempDir()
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
			// The built bundle may have older Debian packages than today's pull.
			s.writeFile(t, "cluster.yaml", s.fileOf(t, "m1", "m2")+"addons: {nodeLocalDNS: {enabled: true}}\n")
			s.must(t, "apply", "--yes", "--allow", "Downgrade", "--cluster", "e2e")
			s.kube(t, "-n kube-system logs deployment/coredns --tail=1")
			s.planEmpty(t)
			if got := s.on(t, "m2", "readlink /proc/$(systemctl show -P MainPID kubelet)/exe"); got != kubelet {
				t.Errorf("the kubelet is %s, want %s", got, kubelet)
			}
		}
		runs(pulled, "/usr/local/bin/kubernetes.d/kubelet")
		testlog.Print(t, s.must(t, "status"))

		// The enforcer runs from the agent, with the nft of the host tools. The policy has a rule for each protocol.
		s.kube(t, "create -f - <<<'{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: all}, "+
			"spec: {podSelector: {}, ingress: [{ports: [{protocol: TCP}, {protocol: UDP}, {protocol: SCTP}]}]}}'")
		s.checkPolicyProof(t, "enforced on 2 of 2 nodes")

		// No apply is running, so only the approver can approve the new CSR.
		s.kube(t, "delete csr --all")
		s.on(t, "m2", "rm /var/lib/kubelet/pki/kubelet-server-* && systemctl restart kubelet")
		s.eventually(t, "the approver approves", kubectl+"get csr -o jsonpath={..reason}", "InInventory")
		s.eventually(t, "the kubelet serves", kubectl+"get --raw /api/v1/nodes/m2/proxy/healthz", "ok")
		s.kube(t, "taint node m1 node-role.kubernetes.io/control-plane-")
		// The first Pod resolves names. It would fall back to the cluster DNS, so check that the cache answered.
		node := s.connected(t, "m1", "m2")[2]
		s.on(t, node, fmt.Sprintf(`bash -ec 'exec 3<>/dev/tcp/127.0.0.1/%d; `+
			`printf "GET /metrics HTTP/1.0\r\n\r\n" >&3; grep "^coredns_dns_responses_total.*NOERROR" <&3'`,
			v1alpha1.DNSCacheMetricsPort))
		s.kube(t, "delete -f /root/workload.yaml --wait=false")

		s.must(t, "backup", "now")
		mentions(t, s.must(t, "backup", "test"), "Restore test passed")
		s.on(t, "m2", "test ! -e /usr/local/bin/kubernetes.d/kube-apiserver") // only control plane nodes need it

		findsNothing := func(after, findArgs string) {
			t.Helper()
			for _, m := range s.names(t) {
				if left := s.try(t, m, "find "+findArgs).Stdout; left != "" {
					t.Errorf("after %s, %s still has:\n%s", after, m, left)
				}
			}
		}
		runs(built, "/usr/local/bin/kubernetes")
		findsNothing("the switch", "/usr/local/bin/*.d /opt/cni/bin/*.d -type f")
		runs(pulled, "/usr/local/bin/kubernetes.d/kubelet")
		s.must(t, "reset", "--all", "--yes")
		findsNothing("the reset", "/usr/local/bin/kube* /opt/cni")
	})
}

// TestPulledUpgrade upgrades a one-node cluster from a pulled bundle to the pulled bundle of the next minor version.
// The second stage starts only after a backup has passed its test.
func TestPulledUpgrade(t *testing.T) {
	older, newer := minors(t, 1)
	data := t.TempDir()
	debian := "--mirror=" + debiantest.Mirror(t)
	for _, version := range []string{older, newer} {
		if !t.Run("pull "+version, func(t *testing.T) { // a subtest frees the server's memory when it ends
			_, pull := serveUpstream(t, showJSON(t, version), data+"/kubewright/bundles")
			if out, err := pull(debian).CombinedOutput(); err != nil {
				t.Fatalf("bundle pull: %v\n%s", err, out)
			}
		}) {
			return
		}
	}
	t.Setenv("XDG_DATA_HOME", data)
	_, o := newHosts(t, "pulledup", 1)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"),
		o.fileWith(t, map[string]string{"control-plane, worker": "m1"})+"kubernetesVersion: "+older+"\n")
	o.staged(t)

	o.setVersion(t, older, newer)
	o.staged(t)
	o.eventually(t, "the node to run "+newer, kubectl+"get nodes --no-headers | grep -w Ready", newer)
	o.planEmpty(t)
	if saved := o.listBackups(t); !slices.ContainsFunc(saved, func(b operation.KeptBackup) bool {
		return b.Kubernetes == older && b.Good()
	}) {
		t.Errorf("there is no tested backup of %s: %+v", older, saved)
	}
	mentions(t, o.on(t, "m1", "/usr/local/bin/kubernetes.d/kube-apiserver --version"), newer)
}
