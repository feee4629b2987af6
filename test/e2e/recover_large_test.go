package e2e

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

const (
	largeObjects    = 600
	largeObjectSize = 500_000
)

// largeRef returns the i-th object of the large namespace. Half are Secrets, which every API server holds in memory.
func largeRef(i int) kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: []string{"ConfigMap", "Secret"}[i%2], Namespace: "large",
		Name: fmt.Sprint("blob-", i)}
}

// largeField returns the field that holds an object's binary content.
func largeField(r kube.Ref) string {
	if r.Kind == "ConfigMap" {
		return "binaryData"
	}
	return "data"
}

// recoverLargeNamespace exceeds the memory limit of an opened backup, and then recovers 300 MB. The live control plane
// must not notice either.
func (c recoverCluster) recoverLargeNamespace(t *testing.T) {
	api, err := kube.Open(t.Context(), []byte(c.on(t, "m1", "cat /etc/kubernetes/admin.conf")),
		[]string{c.address(t, "m1") + ":6443"})
	noError(t, err)
	defer api.Close()

	random := make([]byte, largeObjectSize)
	_, _ = rand.Read(random) // it never fails
	content := base64.StdEncoding.EncodeToString(random)
	c.kube(t, "create namespace large")
	for i := range largeObjects {
		r := largeRef(i)
		_, err := api.Create(t.Context(), &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": r.APIVersion, "kind": r.Kind,
			"metadata":    map[string]any{"namespace": r.Namespace, "name": r.Name},
			largeField(r): map[string]any{"blob": content},
		}}, "test")
		noError(t, err)
	}
	c.must(t, "backup", "now")
	for i := range largeObjects { // the namespace controller would load all objects at once
		noError(t, api.Delete(t.Context(), largeRef(i)))
	}
	c.kube(t, "delete namespace large")

	const controlPlane = "crictl ps -q --no-trunc --name '^(etcd|kube-(apiserver|controller-manager|scheduler))$' | sort"
	c.eventually(t, "the control plane to run", controlPlane+" | wc -l", "4")
	before := c.on(t, "m1", controlPlane)
	stopObserver := observeAPI(t, api)
	defer stopObserver()

	c.must(t, "backup", "test")
	c.exceedMemoryLimit(t)
	c.recover(t, 0, "namespace/large")
	testlog.Print(t, c.on(t, "m1", "ps -eo rss,comm --sort=-rss | head -5"))
	for i := range largeObjects {
		object, err := api.Get(t.Context(), largeRef(i))
		noError(t, err)
		if got, _, _ := unstructured.NestedString(object.Object, largeField(largeRef(i)), "blob"); got != content {
			t.Fatalf("%s has other content than before", largeRef(i))
		}
	}

	stopObserver()
	if after := c.on(t, "m1", controlPlane); after != before {
		t.Errorf("the control plane's containers are\n%s\nand were\n%s", after, before)
	}
	c.eventually(t, "the temporary servers to be gone",
		"systemctl list-units --all 'kubewright-opened-*'; pgrep -c -x 'etcd|kube-apiserver'", "0 loaded units")
}

// exceedMemoryLimit lists all objects of an opened backup many times at once, without pages.
func (c recoverCluster) exceedMemoryLimit(t *testing.T) {
	programs := t.TempDir()
	must(t, kubewright, "bundle", "unpack", versions(t)[0], "programs", programs)
	const listAll = `seq 16 | xargs -P 16 -I N "$0" get --raw /api/v1/configmaps >/dev/null`
	r := c.run(t, "backup", "open", "--", "sh", "-c", listAll, filepath.Join(programs, "usr/local/bin/kubectl"))
	testlog.Print(t, r.stderr)
	if r.code == 0 || !strings.Contains(r.stderr, "ran out of memory") {
		t.Errorf("backup open exits with %d; want an error about the memory limit", r.code)
	}
}

// observeAPI writes and reads an object until stop is called, and fails the test if any request fails.
func observeAPI(t *testing.T, api *kube.Client) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var observer sync.WaitGroup
	observer.Go(func() {
		var slowest time.Duration
		tick := time.Tick(200 * time.Millisecond)
		for round := 0; ; round++ {
			select {
			case <-ctx.Done():
				testlog.Printf(t, "the slowest of the observer's %d writes and reads took %v", round, slowest)
				return
			case <-tick:
			}

			start := time.Now()
			const dryRun = false
			written, err := api.Apply(t.Context(), &unstructured.Unstructured{Object: map[string]any{
				"apiVersion": "v1", "kind": "ConfigMap", "data": map[string]any{"round": fmt.Sprint(round)},
				"metadata": map[string]any{"namespace": "default", "name": "observer"},
			}}, dryRun)
			if err == nil {
				_, err = api.Get(t.Context(), kube.RefOf(written))
			}
			if err != nil {
				t.Errorf("a request of the observer failed: %v", err)
			}
			slowest = max(slowest, time.Since(start))
		}
	})
	return func() {
		cancel()
		observer.Wait()
	}
}
