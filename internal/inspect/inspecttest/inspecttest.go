// Package inspecttest provides the cluster and the golden files that the tests of status and doctor share.
package inspecttest

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// Now returns the time at which the cluster is inspected.
func Now() time.Time { return time.Date(2026, 11, 27, 12, 0, 0, 0, time.UTC) }

// Cluster returns the cluster of three control planes and two workers, with the given text appended to its file.
func Cluster(t *testing.T, more string) *cluster.Cluster {
	t.Helper()
	return clustertest.Addressed(t, more)
}

// Hosts returns the facts of the hosts of a healthy cluster.
func Hosts(c *cluster.Cluster) map[string]facts.Host {
	hosts := map[string]facts.Host{}
	for _, h := range c.Hosts {
		f := facts.Host{Identity: facts.Identity{Machine: h.Name, Cluster: "c"}}
		if c.RunsStaticPods(h) {
			f.Kubernetes = facts.Kubernetes{
				API: true, Formed: true, Manifests: map[string]string{"kube-apiserver.yaml": "x", "etcd.yaml": "x"},
				Etcd:   facts.Etcd{Data: true, Log: true},
				CAs:    map[string]facts.CA{"ca": {Certificate: "x"}},
				Shared: map[string]string{credential.EncryptionConfig: "sha256:x"},
			}
		}
		hosts[h.Name] = f
	}
	return hosts
}

// Golden compares v, as JSON, with a file in testdata. With -update, it first rewrites the file.
func Golden(t *testing.T, name string, v any) {
	t.Helper()
	got, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		t.Fatal(err)
	}

	got = append(got, '\n')
	file := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(file, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("%v; go test -update writes it", err)
	}

	var gotValue, wantValue any // ignore the order of fields
	if json.Unmarshal(got, &gotValue) != nil || json.Unmarshal(want, &wantValue) != nil ||
		!reflect.DeepEqual(gotValue, wantValue) {
		t.Errorf("%s differs; go test -update rewrites it:\n%s", file,
			strings.Join(resource.UnmaskedDiff(string(want), string(got)), "\n"))
	}
}
