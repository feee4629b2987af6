//go:build programs

package all_test

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/resource/testkit/apiservertest"
)

// A real API server validates the add-ons' objects, sets defaults and tracks the owners of fields.
func TestAddonsWithAPIServer(t *testing.T) {
	s := apiservertest.New(t)
	s.StartAPIServer(t, "--service-cluster-ip-range=10.96.0.0/12 --etcd-servers="+s.StartEtcd(t, "etcd"))
	c := addonCluster{T: t, env: s.Env, api: s.API}
	c.checkCopies()
	c.checkUpdate()
	c.checkLifecycle()
	c.checkRuntimeClasses()
}

func TestPatchedAddonsWithAPIServer(t *testing.T) {
	s := apiservertest.New(t)
	s.StartAPIServer(t, "--service-cluster-ip-range=10.96.0.0/12 --etcd-servers="+s.StartEtcd(t, "etcd"))
	c := addonCluster{T: t, env: s.Env, api: s.API, withDNS: true}
	c.apply("")
	c.patches = autoscaledWith("300Mi")
	c.apply("", "170Mi → 300Mi")
	c.expectReplicas(2)

	edit := &unstructured.Unstructured{}
	err := edit.UnmarshalJSON([]byte(`{"apiVersion": "apps/v1", "kind": "Deployment",
		"metadata": {"namespace": "kube-system", "name": "coredns"}, "spec": {"replicas": 5, "template": {"spec": {
		"containers": [{"name": "coredns", "resources": {"limits": {"memory": "1Gi"}}}]}}}}`))
	if err == nil {
		_, err = c.client().ApplyStrict(t.Context(), edit, "kubectl", false)
	}
	if err != nil {
		t.Fatal(err)
	}
	c.patches = "{" + coreDNSTarget + "ignore: [/spec/replicas, /spec/template/spec/containers/0/resources]}"
	if got := c.plan(""); got != "" {
		t.Errorf("the plan changes ignored fields:\n%s", got)
	}
	c.patches = autoscaledWith("1Mi") // below the request
	if got := c.plan(""); !strings.Contains(got, "patches[0]: the API server rejects") {
		t.Errorf("the plan does not name the invalid patch:\n%s", got)
	}
	c.patches = autoscaledWith("300Mi")
	c.apply("", "1Gi → 300Mi (reverts a change by kubectl)")
	c.expectReplicas(5)

	const storage = "localStorage: {enabled: true}"
	c.patches = "{target: {kind: StorageClass, name: local-path}, patch: {allowVolumeExpansion: true}}"
	c.apply(storage, "300Mi → 170Mi", "spec.replicas: 5 → 2")
	c.patches = ""
	c.apply(storage, "allowVolumeExpansion: true → none")
}
