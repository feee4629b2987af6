package kubeapi_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

// TestEndingAPIs uses metrics and audit log lines from a 1.36 API server.
func TestEndingAPIs(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.SetMetrics(`# HELP apiserver_requested_deprecated_apis [STABLE] Gauge of deprecated APIs that have been requested
# TYPE apiserver_requested_deprecated_apis gauge
apiserver_requested_deprecated_apis{group="networking.k8s.io",removed_release="1.37",resource="ipaddresses",subresource="",version="v1beta1"} 1
apiserver_requested_deprecated_apis{group="networking.k8s.io",removed_release="1.37",resource="ipaddresses",subresource="status",version="v1beta1"} 1
apiserver_requested_deprecated_apis{group="",removed_release="",resource="componentstatuses",subresource="",version="v1"} 1
apiserver_request_total{code="200"} 7
`)

	const log = "/var/log/kubernetes/audit/audit.log"
	line := func(user, agent string) string {
		return `{"kind":"Event","user":{"username":"` + user + `"},"userAgent":"` + agent +
			`","objectRef":{"resource":"ipaddresses","apiGroup":"networking.k8s.io","apiVersion":"v1beta1"},` +
			`"annotations":{"k8s.io/deprecated":"true","k8s.io/removed-release":"1.37"}}` + "\n"
	}

	content := line("bob", "kubectl/v1.34.1 (linux/amd64)") + `{"kind":"Event","user":{"username":"carol"}}` + "\n" +
		line("alice", "operator/v2") + line("bob", "kubectl/v1.34.1 (linux/amd64)") + `{"kind":"Ev`
	if err := env.Files.Write(log, resource.Attributes{Mode: 0o600}, strings.NewReader(content)); err != nil {
		t.Fatal(err)
	}

	got, err := kubeapi.EndingAPIsReport{API: api, AuditLog: log}.Look(t.Context(), env)
	want := []kubeapi.EndingAPI{{Name: "networking.k8s.io/v1beta1 ipaddresses", Removed: "1.37",
		By: []string{"alice (operator/v2)", "bob (kubectl/v1.34.1)"}}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
