package e2e

import (
	"encoding/pem"
	"io"
	"log"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"
)

// runFileCommands runs the commands that need no host. It edits a copy of the cluster file.
func (o operator) runFileCommands(t *testing.T) {
	t.Helper()
	original := must(t, "cat", filepath.Join(o.dir, "cluster.yaml"))
	o.dir = t.TempDir()
	file := filepath.Join(o.dir, "cluster.yaml")
	o.write(t, file, original)

	o.must(t, "node", "add", "w9", "192.0.2.9")
	o.must(t, "node", "replace", "w9", "192.0.2.10")
	mentions(t, must(t, "cat", file), "w9", "192.0.2.10")
	o.must(t, "validate")
	o.must(t, "node", "remove", "w9")
	if got := must(t, "cat", file); got != original {
		t.Errorf("adding and removing a host changed the file to:\n%s", got)
	}

	o.write(t, file, original+"endpoint: {kind: external, address: 192.0.2.100}\n")
	o.prints(t, o.address(t, "m1")+":6443", "endpoint", "config")
	o.write(t, file, o.must(t, "size", "--nodes", "20"))
	o.must(t, "validate")
	source, err := filepath.Abs("../../internal/config/importer/testdata/rke-minimal/cluster.yml")
	if err != nil {
		t.Fatal(err)
	}
	o.must(t, "import", source, "imported.yaml")
	o.must(t, "validate", "imported.yaml")

	o.prints(t, "validity", "explain", "certificates")
	o.prints(t, `"kubernetesVersion"`, "schema")
	o.prints(t, "kubewright", "version")
	for _, shell := range []string{"bash", "fish", "powershell", "zsh"} {
		o.prints(t, "__complete", "completion", shell)
	}
}

// runBundleCommands copies a bundle to another store and to a registry, and pulls one from local servers.
func (o operator) runBundleCommands(t *testing.T, version string) {
	t.Helper()
	o.dir = t.TempDir()
	// Use the real home directory for this command, because it has Go's caches.
	mentions(t, must(t, kubewright, "bundle", "build", "--kubernetes", version), version)
	o.ran.add("bundle", "build")
	o.must(t, "bundle", "export", version, "--out", "bundle.tar.zst")

	other := filepath.Join(o.dir, "store")
	inOther := func(args ...string) string {
		t.Helper()
		return o.must(t, append(append([]string{"bundle"}, args...), "--store", other)...)
	}
	inOther("import", "bundle.tar.zst")
	inOther("verify")
	mentions(t, inOther("list"), version)
	mentions(t, inOther("show", version), "kube-apiserver")
	mentions(t, inOther("sbom", version), "pkg:golang/k8s.io/kubernetes@"+version, "pkg:deb/debian/haproxy@")
	advisories, err := filepath.Abs("../../internal/bundle/scan/testdata")
	if err != nil {
		t.Fatal(err)
	}
	mentions(t, inOther("scan", version, "--db", advisories), "GO-2025-3521") // it matches every Kubernetes version
	inOther("unpack", version, "programs", "root")
	mentions(t, must(t, filepath.Join(o.dir, "root/usr/local/bin/kubelet"), "--version"), version)

	server := httptest.NewTLSServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	o.write(t, filepath.Join(o.dir, "ca.crt"),
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	inOther("push", server.Listener.Addr().String()+"/project", "--ca", "ca.crt")
	mentions(t, must(t, "curl", "--silent", "--fail", "--noproxy", "*", "--cacert", filepath.Join(o.dir, "ca.crt"),
		server.URL+"/v2/_catalog"), "kube-apiserver")

	built := showJSON(t, "--store", other)
	_, pull := serveUpstream(t, built, other)
	if out, err := pull("--packages-from", version).CombinedOutput(); err != nil {
		t.Fatalf("bundle pull: %v\n%s", err, out)
	}
	o.ran.add("bundle", "pull")
	if showJSON(t, "--store", other).Digest == built.Digest {
		t.Error("the pulled bundle did not replace the built one")
	}
	inOther("prune", version, "--yes")
	if blobs, err := filepath.Glob(other + "/blobs/sha256/*"); err != nil || len(blobs) > 0 {
		t.Errorf("pruning the only bundle left %d blobs: %v", len(blobs), err)
	}
}
