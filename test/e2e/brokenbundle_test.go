package e2e

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// brokenVersion is the version of a bundle whose API server does not start, because its image lacks the binary.
const brokenVersion = "v1.37.99"

// copyOfStore returns a copy of the bundle store, to which a test can add its own bundles.
func copyOfStore(t *testing.T) string {
	t.Helper()
	all := store(t)
	// blobs are hard-linked, so the copy must be on the same file system
	dir, err := os.MkdirTemp(filepath.Dir(all), "copy-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	must(t, "cp", "-al", all+"/.", dir)
	return dir
}

// brokenBundle returns a store that also has the bundle of brokenVersion.
func brokenBundle(t *testing.T, of string) string {
	t.Helper()
	dir := copyOfStore(t)
	store, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	release, err := store.Add(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer release()

	good, err := store.Find(t.Context(), of, "")
	if err != nil {
		t.Fatal(err)
	}

	var index v1.IndexManifest
	digest, err := v1.NewHash(good.Digest)
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(store.BlobPath(digest))
	if err == nil {
		err = json.Unmarshal(content, &index)
	}
	if err != nil {
		t.Fatal(err)
	}

	index.Annotations[bundle.VersionAnnotation] = brokenVersion
	var server, pause *v1.Descriptor
	for i := range index.Manifests {
		switch name := index.Manifests[i].Annotations[bundle.RefNameAnnotation]; {
		case strings.Contains(name, "kube-apiserver:"):
			server = &index.Manifests[i]
		case strings.Contains(name, "pause:"):
			pause = &index.Manifests[i]
		}
	}

	server.Digest = pause.Digest
	server.Size = pause.Size
	server.Annotations[bundle.RefNameAnnotation] = strings.Replace(server.Annotations[bundle.RefNameAnnotation], of,
		brokenVersion, 1)
	if content, err = json.Marshal(index); err != nil {
		t.Fatal(err)
	}

	hash, size, err := store.Put(bytes.NewReader(content))
	if err == nil {
		_, err = store.Publish(t.Context(), v1.Descriptor{Digest: hash, Size: size})
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestBrokenBundle upgrades a cluster with a bundle whose API server does not start. The upgrade stops at the first
// control plane, the others keep serving, and no write is lost. Kubewright names the version to roll back to, and the
// rollback works.
func TestBrokenBundle(t *testing.T) {
	_, o := newHosts(t, "broken", 4)
	good := versions(t)[0]
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.file(t, "kubernetesVersion: "+good+"\n"))
	o.must(t, "apply", "--yes")
	writer := o.writes(t, "m4")
	store := brokenBundle(t, good)
	o.setVersion(t, good, brokenVersion)
	for _, what := range []string{"apply", "apply again"} {
		r := o.run(t, "apply", "--yes", "--store", store)
		said := r.stdout + r.stderr
		testlog.Printf(t, "%s says:\n%s", what, said)
		if r.code == 0 || !strings.Contains(said, "kube-apiserver") {
			t.Errorf("%s exits with %d", what, r.code)
		}
		mentions(t, said, "To roll back, set kubernetesVersion: "+good, "kubewright rollback")

		// Any control plane can go first, and kubectl on it uses its own API server.
		var broken []string
		for _, m := range []string{"m1", "m2", "m3"} {
			if strings.Contains(o.on(t, m, "cat /etc/kubernetes/manifests/kube-apiserver.yaml"), brokenVersion) {
				broken = append(broken, m)
			} else {
				o.on(t, m, kubectl+"get --raw /readyz")
			}
		}

		if len(broken) != 1 {
			t.Errorf("after %s, %v have the broken API server, want one host", what, broken)
		}
	}

	if r := o.run(t, "status"); r.code == 0 || !strings.Contains(r.stdout, "kube-apiserver") {
		t.Errorf("status exits with %d:\n%s", r.code, r.stdout)
	}
	o.setVersion(t, brokenVersion, good)
	o.must(t, "apply", "--yes")
	o.planEmpty(t)
	testlog.Printf(t, "API: %s", writer.end())
	writer.stop()
	if lost := writer.missing(t); len(lost) > 0 {
		t.Errorf("%d of %d acknowledged writes are missing: %s", len(lost), writer.acknowledged,
			strings.Join(lost, " "))
	}
}
