package manifests_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/manifests"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func fakeSite(t *testing.T) (*site, *kubetest.API) {
	a, env, api := kubeapitest.Start(t)
	return newSite(t, env, api, "ns"), a
}

func TestSteps(t *testing.T) {
	s, _ := fakeSite(t)
	s.list("db", configMap("a", "one"))
	s.list("web", deployment("a", "")).After = []string{"db"}
	steps, _ := s.steps()
	web := steps[1]
	removed := steps[2]
	if web.Name != "manifest web" || web.Application != "web" || len(web.Ensures) != 1 || len(steps[0].Ensures) != 0 ||
		!slices.Contains(web.Needs, component.ApplicationReady("db")) ||
		!slices.Contains(web.Provides, component.ApplicationReady("web")) {
		t.Errorf("steps = %+v", steps)
	}

	if want := web.Ensures[0].(resource.Slow).Takes(); web.Timeout != want {
		t.Errorf("the step has the timeout %s, want the entry's %s", web.Timeout, want)
	}
	if kinds.TraitsOf(removed.Resources[0].ID()).Risk != resource.RiskPrune ||
		removed.Application != manifests.RemovedStep || len(removed.Requires[0].Of) != 2 {
		t.Errorf("last step = %+v", removed)
	}
}

func TestNoPruningWithoutFullKnowledge(t *testing.T) {
	s, _ := fakeSite(t)
	s.list("shop", configMap("a", "one"))
	restored := s.context()
	unloaded := s.context()
	restored.Restored = &component.Restored{}
	unloaded.Cluster.Applications.Manifests = nil
	for _, in := range []component.Context{restored, unloaded} {
		steps, _ := manifests.Steps(in)
		if want := len(in.Cluster.Applications.Manifests); len(steps) != want {
			t.Errorf("Steps() returned %d steps; want %d, one for each entry that was read", len(steps), want)
		}
		for _, step := range steps {
			if len(step.Resources) != 1 {
				t.Errorf("%s has %d resources", step.Name, len(step.Resources))
			}
		}
	}
}

func TestOversizedEntry(t *testing.T) {
	s, _ := fakeSite(t)
	s.list("large", configMap("a", "one"))
	s.list("small", configMap("b", "one"))
	in := s.context()
	in.Cluster.Applications.Manifests[0].Objects[0].JSON = make([]byte, 32<<20)
	steps, findings := manifests.Steps(in)
	if len(findings) != 1 || findings[0].Application != "large" || !strings.Contains(findings[0].Message, "32 MiB") ||
		!steps[0].Unavailable() || len(steps[1].Resources) != 1 {
		t.Errorf("findings = %v", findings)
	}
}

func TestRequestsOfAnEmptyPlan(t *testing.T) {
	s, a := fakeSite(t)
	a.Requests()
	s.wantEmptyPlan()
	if r := a.Requests(); len(r) > 1 {
		t.Errorf("requests without manifests = %q", r)
	}
	var objects []string
	for i := range 50 {
		objects = append(objects, configMap(fmt.Sprint("c", i), "one"))
	}

	s.list("shop", objects...)
	s.apply()
	a.Requests()
	s.wantEmptyPlan()
	if r := a.Requests(); len(r) > len(objects)+3 || strings.Contains(fmt.Sprint(r), "PATCH") {
		t.Errorf("requests = %q", r)
	}
}

func TestRemovalReadsNoSchemas(t *testing.T) {
	s, a := fakeSite(t)
	s.list("shop", definition(sizeField, "v1"), configMap("a", "one"))
	s.apply()
	s.unlist("shop")
	var requests atomic.Int32
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		requests.Add(1)
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/customresourcedefinitions/") &&
			!strings.Contains(r.Header.Get("Accept"), "as=PartialObjectMetadata;") {
			t.Errorf("%s was read with its schema", r.URL.Path)
		}
		return nil
	})
	s.wantPlan("things.ns.test: managed → left behind")
	s.apply()
	if requests.Load() == 0 {
		t.Error("the removal sent no requests, so nothing was checked")
	}
}

func TestNewCluster(t *testing.T) {
	s, a := fakeSite(t)
	a.Close()
	s.env.Kube = nil
	s.api.New = true
	s.list("shop", configMap("a", "one"))
	if p := s.plan(); p != "ConfigMap ns/a: absent → present" {
		t.Errorf("plan = %s", p)
	}
	s.list("shop", "{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {port: 5432}}")
	s.wantPlan("blocked: shop.yaml:1: Secret ns/s: stringData.port must be a string")
	s.api.New = false
	s.wantPlan("unknown: no API server is ready", "!absent")
}

// The entry's own Deployment serves the webhook, and comes after the object that the webhook checks.
func TestWebhookIsRetried(t *testing.T) {
	s, a := fakeSite(t)
	running := false
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		write := r.Method == http.MethodPatch
		running = running || (write && strings.Contains(r.URL.Path, "/deployments/") && !r.URL.Query().Has("dryRun"))
		if running || !write || !strings.Contains(r.URL.Path, "/namespaces/ns/configmaps/") {
			return nil
		}
		return &kubetest.Failure{Code: http.StatusInternalServerError,
			Message: `Internal error occurred: failed calling webhook "a.test": connection refused`}
	})

	s.list("shop", configMap("a", "one")).Timeout = "1s"
	s.wantFailure(`shop.yaml:1: ConfigMap ns/a: Internal error occurred: failed calling webhook "a.test"`)
	s.list("shop", configMap("a", "one"), deployment("a", ""))
	s.wantPlan("!blocked")
	s.apply()
	s.wantText(s.status(), "shop is not-ready: Deployment ns/web: 0 of 1 Pods are up to date")
}

// The entry registers a webhook for an object that it has just applied, and that only a dry run can verify.
func TestOwnWebhookIsAwaited(t *testing.T) {
	s, a := fakeSite(t)
	var registered bool
	var failures atomic.Int32
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		write := r.Method == http.MethodPatch
		registered = registered ||
			(write && strings.Contains(r.URL.Path, "webhookconfigurations/") && !r.URL.Query().Has("dryRun"))
		if !registered || !write || !strings.Contains(r.URL.Path, "/namespaces/ns/") || failures.Add(-1) < 0 {
			return nil
		}
		return &kubetest.Failure{Code: http.StatusInternalServerError,
			Message: `Internal error occurred: failed calling webhook "a.test": connection refused`}
	})

	objects := []string{"{apiVersion: v1, kind: ConfigMap, metadata: {name: a, annotations: null}}",
		"{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: {name: w}}"}
	failures.Store(1000)
	s.list("shop", objects...).Timeout = "1s"
	s.wantFailure("the objects were applied, but webhook a.test does not respond (waited for 1s)")
	failures.Store(0)
	s.list("shop", objects...)
	s.apply()
}

// An object that cannot be read is not absent. Other entries are not affected.
func TestUnavailableAPI(t *testing.T) {
	s, a := fakeSite(t)
	s.put(definition(sizeField, "v1"))
	s.list("things", thing("v1", ""))
	s.apply()
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if strings.HasPrefix(r.URL.Path, "/apis/ns.test") {
			return &kubetest.Failure{Code: http.StatusServiceUnavailable, Message: "service unavailable"}
		}
		return nil
	})

	s.unlist("things")
	s.list("shop", storageClass)
	s.wantFailure("reading Thing ns/t of manifest things")
	s.wantPresent(storageClass, record("things"))
}

func TestJobWithTTL(t *testing.T) {
	s, a := fakeSite(t)
	job := func(image string) string {
		return "{apiVersion: batch/v1, kind: Job, metadata: {name: j}, spec: {ttlSecondsAfterFinished: 0, image: " +
			image + "}}"
	}

	s.list("shop", job("one")).Timeout = "1s"
	s.wantFailure("not ready after 1s: Job ns/j is not complete")
	s.patch(job(""),
		"{status: {conditions: [{type: Failed, status: 'True', reason: BackoffLimitExceeded, message: m}]}}")
	s.wantFailure("Job ns/j has failed", "BackoffLimitExceeded: m", "!after 1s")
	s.patch(job(""), "{status: {conditions: [{type: Complete, status: 'True'}]}}")
	s.apply()
	a.Remove(kube.Ref{APIVersion: "batch/v1", Kind: "Job", Namespace: "ns", Name: "j"})
	s.wantEmptyPlan()
	s.wantText(s.status(), "shop is ready")
	s.list("shop", job("two"))
	s.wantPlan("Job ns/j: absent → present")
}

// Records of this format exist in clusters.
func TestRecordFormat(t *testing.T) {
	s, _ := fakeSite(t)
	s.list("shop", configMap("a", "one"), storageClass)
	s.apply()
	stored := fmt.Sprintf(`{"version":1,"applied":true,"objects":[["v1","ConfigMap","ns","a",%q],`+
		`["storage.k8s.io/v1","StorageClass","ns","ns",%q]]}`, s.uid(configMap("a", "")), s.uid(storageClass))
	s.wantText(s.live(record("shop")), fmt.Sprintf(`"record.json":%q`, stored),
		`"kubewright.dev/manifest-record":"shop"`)
	s.unlist("shop")
	s.patch(record("shop"), `{data: {record.json: '{"version":2,"objects":1}'}}`)
	s.wantFailure("format version 2")
	s.patch(record("shop"), `{data: {record.json: '{'}}`)
	s.wantFailure("is corrupt")
	s.wantPresent(configMap("a", ""))
}

func TestPlanHidesAllValuesOfAnEncryptedFile(t *testing.T) {
	for name, shown := range map[string]bool{"plain": true, "encrypted": false} {
		s, _ := fakeSite(t)
		s.list(name, configMap("a", "tulip"))
		s.apply()
		s.list(name, configMap("a", "orchid"))
		if p := s.plan(); !strings.Contains(p, "ConfigMap ns/a") || strings.Contains(p, "tulip") != shown ||
			strings.Contains(p, "orchid") != shown {
			t.Errorf("plan for the %s file:\n%s", name, p)
		}
	}
}
