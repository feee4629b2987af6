package survey

import (
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestFilesAreMatchedAndLimited(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	for name, content := range map[string]string{"/etc/d/a/x.toml": "a", "/etc/d/b/y.toml": "b", "/etc/d/file": "c",
		"/etc/large": strings.Repeat("x", 2<<20)} {
		if err := env.Files.Write(name, resource.Attributes{Mode: 0o600}, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}

	report := FilesReport{[]string{"/etc/d/*/x.toml", "/etc/d", "/missing", "/missing/*", "/["}}
	got, err := report.Look(t.Context(), env)
	if err != nil || !maps.Equal(got, map[string]string{"/etc/d/a/x.toml": "a"}) {
		t.Errorf("Look(%q) = %v, %v; want only /etc/d/a/x.toml, with its content", report.Patterns, got, err)
	}
	if _, err := (FilesReport{[]string{"/etc/large"}}).Look(t.Context(), env); err == nil {
		t.Error("an oversized file was read or skipped")
	}
}

func TestClusterReportTellsMissingObjectsFromUnreadableOnes(t *testing.T) {
	server, env, api := kubeapitest.Start(t)
	server.Put(`{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "w1"}, "status": {"addresses": [
		{"type": "ExternalIP", "address": "192.0.2.1"}, {"type": "InternalIP", "address": "10.0.0.1"},
		{"type": "InternalIP", "address": "10.0.1.1"}, {"type": "InternalIP", "address": "fd00::1"}]}}`)
	for i, address := range []string{"10.0.0.1", "10.244.3.1", "10.244.0.9"} {
		server.Put(fmt.Sprintf(`{"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "default", "name": "p%d"},
			"spec": {"hostNetwork": %t}, "status": {"podIP": %q}}`, i, i == 0, address))
	}

	server.Put(`{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "default", "name": "present"}}`)
	report := ClusterReport{API: api}
	for _, name := range []string{"present", "missing"} {
		report.Objects = append(report.Objects,
			kube.Ref{APIVersion: "v1", Kind: "ConfigMap", Namespace: "default", Name: name})
	}

	c, err := report.Look(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	const want = "[10.0.0.1 fd00::1] 10.244.0.9 10.244.3.1 1"
	if got := fmt.Sprint(c.Nodes[0].Addresses, c.FirstPod, c.LastPod, len(c.Objects)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}

	server.SetFailure(func(r *http.Request) *kubetest.Failure {
		if strings.HasSuffix(r.URL.Path, "/present") {
			return &kubetest.Failure{Code: http.StatusForbidden}
		}
		return nil
	})
	if _, err := report.Look(t.Context(), env); err == nil {
		t.Error("an unreadable object counts as missing")
	}
}
