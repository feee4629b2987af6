package all_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

const coreDNSTarget = "target: {kind: Deployment, name: coredns}, "

func containerPatch(container string) string {
	return coreDNSTarget + "patch: {spec: {template: {spec: {containers: [{" + container + "}]}}}}"
}

// patchPlanner returns a function that plans a cluster with one patch on line 2 of its file.
func patchPlanner(t *testing.T) func(patch string) (objects, failures string) {
	in := alltest.InputFor(t, clustertest.PlanesFile, func(string, *facts.Host) {})
	return func(patch string) (objects, failures string) {
		file := "patches:\n- {" + patch + "}\napiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: test\n" +
			"hosts:\n" + clustertest.PlanesFile
		in.Cluster.Patches = clustertest.LoadCluster(t, file).Patches
		in.Cluster.LocatePatches("cluster.yaml", []byte(file))
		steps, findings := all.Standard(clustertest.Everything())(in)
		for _, s := range steps {
			for _, r := range s.Resources {
				if o, ok := r.(kubeapi.Object); ok {
					objects += string(o.Object)
				}
			}
		}

		for _, f := range findings {
			if f.Blocks() && f.Is(condition.InvalidPatch) {
				failures += f.Message
			}
		}
		return objects, failures
	}
}

func TestPatchesReachTheObjectsOfAddons(t *testing.T) {
	planWith := patchPlanner(t)
	const appendFlag = "jsonPatch: [{op: add, path: /spec/template/spec/containers/0/args/-, value: --v=7}]"
	for _, c := range [][2]string{
		{containerPatch("name: coredns, resources: {limits: {memory: 1Gi}}"), `{"memory":"1Gi"},"requests":{"cpu"`},
		{containerPatch("name: coredns, resources: {limits: null}"), `:{"requests":{"cpu":"100m","memory":"70Mi"}}`},
		{"target: {kind: Deployment, name: metrics-server}, " + appendFlag, `,"--v=7"]`},
		{"target: {kind: DaemonSet, name: kube-flannel-ds}, patch: {spec: {minReadySeconds: 77}}", `Seconds":77`},
		{"target: {kind: APIService, name: v1beta1.metrics.k8s.io}, patch: {spec: {versionPriority: 77}}", `ity":77`},
		{"target: {kind: ConfigMap, name: kube-proxy}, patch: {data: {a: b}}", "kubewright.dev/patched-config"},
	} {
		if objects, failures := planWith(c[0]); failures != "" || strings.Count(objects, c[1]) != 1 {
			t.Errorf("%s: %s occurs %d times; failures: %s", c[0], c[1], strings.Count(objects, c[1]), failures)
		}
	}
}

func TestABadPatchBlocksThePlanWithItsLine(t *testing.T) {
	planWith := patchPlanner(t)
	for _, c := range [][2]string{
		{"target: {kind: Deployment, name: dns}, ignore: [/a]", "the choices are kube-system/coredns"},
		{"target: {kind: Deployment, name: coredns, namespace: a}, ignore: [/a]", "no enabled add-on"},
		{"target: {kind: ConfigMap, name: kubeadm-config}, ignore: [/data]", "no enabled add-on"},
		{coreDNSTarget + "patch: {metadata: {name: other}}", "metadata.name must not change"},
		{coreDNSTarget + "patch: {metadata: {ownerReferences: [{uid: a}]}}", "ownerReferences must not change"},
		{coreDNSTarget + "jsonPatch: [{op: remove, path: /metadata/labels}]", "managed-by must not change"},
		{coreDNSTarget + "jsonPatch: [{op: remove, path: /spec/none}]", "jsonPatch[0]: "},
		{coreDNSTarget + "patch: {spec: {replica: 3}}", `unknown field "spec.replica"`},
		{coreDNSTarget + "patch: {spec: {replicas: null}}", "use ignore"},
		{coreDNSTarget + "ignore: [/spec/replica]", "does not set this field"},
		{coreDNSTarget + "ignore: [/spec/template]", "k8s-app must not change"},
		{containerPatch("name: dns, tty: true"), "container dns has no image"},
		{containerPatch("name: coredns, resources: {limits: {memory: 1GB}}"), "quantities must match"},
	} {
		_, got := planWith(c[0])
		if !strings.HasPrefix(got, "cluster.yaml:2: patches[0]: ") || !strings.Contains(got, c[1]) {
			t.Errorf("%s: got %q, want %q", c[0], got, c[1])
		}
	}
}

func coreDNSRef() kube.Ref {
	return kube.Ref{APIVersion: "apps/v1", Kind: "Deployment", Namespace: "kube-system", Name: "coredns"}
}

// autoscaledWith returns a patch that sets the memory limit of CoreDNS, and ignores its replicas.
func autoscaledWith(memory string) string {
	return "{ignore: [/spec/replicas], " + containerPatch("name: coredns, resources: {limits: {memory: "+memory+"}}") +
		"}"
}

func TestAnIgnoredFieldIsNeverReset(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	c := addonCluster{T: t, env: env, api: api, withDNS: true, patches: autoscaledWith("200Mi")}
	c.apply("")
	c.expectReplicas(2)
	c.patches = autoscaledWith("300Mi")
	c.apply("coreDNS: {replicas: 9}", "300Mi")
	c.expectReplicas(2)

	scaled := a.Object(coreDNSRef())
	scaled.Object["spec"].(map[string]any)["replicas"] = int64(5)
	text, err := scaled.MarshalJSON()
	if err != nil {
		t.Fatal(err)
	}
	a.Put(string(text))
	// The first write conflicts, as if the autoscaler had written since the read.
	conflicted := false
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if conflicted || r.Method != http.MethodPatch || !strings.Contains(r.URL.Path, "deployments") ||
			r.URL.Query().Has("dryRun") {
			return nil
		}
		if body, err := io.ReadAll(r.Body); !strings.Contains(string(body), "resourceVersion") {
			t.Errorf("the apply could overwrite a newer value: %s, %v", body, err)
		}
		conflicted = true
		return &kubetest.Failure{Code: http.StatusConflict, Reason: "Conflict"}
	})
	c.patches = autoscaledWith("400Mi")
	c.apply("", "400Mi")
	c.expectReplicas(5)
	if !conflicted {
		t.Error("the apply did not patch the Deployment, so no conflict was tested")
	}
}

func (c addonCluster) expectReplicas(want int64) {
	c.Helper()
	live, err := c.client().Get(c.Context(), coreDNSRef())
	if err != nil {
		c.Fatal(err)
	}
	if got, _, _ := unstructured.NestedInt64(live.Object, "spec", "replicas"); got != want {
		c.Errorf("CoreDNS has %d replicas, want %d", got, want)
	}
}
