package all_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/hostprep"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// In every version, each flag that looks like a file path is either rejected by validation or has its file mounted.
func TestAllFlagsOfFilesAreKnown(t *testing.T) {
	likeFile := regexp.MustCompile(`(file|filepath-\w+|config|-key|-cert|certificate|cacert|trust-bundle)$`)
	records, err := filepath.Glob("../upgrade/testdata/settings/*.json")
	if err != nil || len(records) == 0 {
		t.Fatalf("no recorded settings: %v", err)
	}

	for _, record := range records {
		var r struct{ Kubernetes, Etcd *bundle.Settings }
		content, err := os.ReadFile(record)
		if err == nil {
			err = json.Unmarshal(content, &r)
		}
		if err != nil {
			t.Fatal(err)
		}

		r.Kubernetes.Flags["etcd"] = r.Etcd.Flags["etcd"]
		for _, o := range component.AllOptions(clustertest.RingCluster(t, "")) {
			for name := range r.Kubernetes.Flags[o.Program] {
				if !likeFile.MatchString(name) || name == "runtime-config" {
					continue
				}
				file := fmt.Appendf(nil, "%s%s: {extraArgs: {%s: /a}}", clustertest.RingFile, o.Field, name)
				_, err := v1alpha1.Parse("f", file)
				if err == nil && len(staticpod.Files(map[string]string{name: "/a"})) == 0 {
					t.Errorf("%s: %s would not see the file of --%s", record, o.Program, name)
				}
			}
		}
	}
}

// A host writes a file only once, however many programs use it, and a user-supplied file never overwrites a file that
// Kubewright manages.
func TestFilesOfFlagsAreWrittenOnce(t *testing.T) {
	const ours = "/etc/kubernetes/audit-policy.yaml"
	w := alltest.InputFor(t, clustertest.PlanesFile+"etcd: {extraArgs: {client-crl-file: /crl}}\n"+
		"apiServer: {extraArgs: {token-auth-file: /tokens, tracing-config-file: "+ours+"}}\n",
		func(_ string, f *facts.Host) {
			f.Kubernetes = facts.Kubernetes{Formed: true,
				Manifests: map[string]string{"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.1"}}
		})

	for _, path := range []string{"/crl", "/tokens", ours} {
		w.Cluster.Files = append(w.Cluster.Files, cluster.File{Content: []byte("/crl"),
			File: v1alpha1.File{Path: path, Mode: "0644", Owner: "root:root"}})
	}

	steps, _ := all.Standard(clustertest.Everything())(w)
	steps, problems := all.DropConflictingFiles(w.Cluster, steps)
	host := w.Cluster.With(v1alpha1.ControlPlane)[0].Name
	if !slices.ContainsFunc(problems, func(p plan.Finding) bool { return p.Host == host && p.Blocks() }) {
		t.Errorf("%s is not refused: %+v", ours, problems)
	}

	var got []string
	for _, s := range steps {
		for _, r := range s.Resources {
			f, is := r.(files.File)
			if is && s.Host == host && (f.Owner != "" || strings.Contains(string(f.Content), "mountPath: /crl\n")) {
				got = append(got, s.Name+": "+filepath.Base(f.Path))
			}
		}
	}

	want := []string{hostprep.Step + ": crl", "etcd: etcd.yaml", controlplane.Step + ": tokens",
		controlplane.Step + ": kube-apiserver.yaml"}
	if !slices.Equal(got, want) {
		t.Errorf("the written files are %q; want %q", got, want)
	}
}
