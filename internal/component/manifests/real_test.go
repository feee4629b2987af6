//go:build programs

package manifests_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/apiservertest"
)

// TestRealAPIServer runs all scenarios against etcd and kube-apiserver, without controllers. It adds those that need
// validation, defaults, conversion or admission.
func TestRealAPIServer(t *testing.T) {
	server := apiservertest.Start(t)
	all := map[string]func(*site){"invalid": invalid, "immutable": immutable, "shared-fields": sharedFields,
		"redefinition": redefinition, "webhook": deadWebhook, "large": large, "resize": resize, "removal": removal,
		"custom-ready": customReady}
	maps.Copy(all, scenarios)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, server.Env, server.API, name)
			records, err := s.client.List(t.Context(), kube.Ref{APIVersion: "v1", Kind: "ConfigMap"},
				"kubewright.dev/manifest-record")
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range records { // of earlier scenarios
				s.delete(record(strings.TrimPrefix(r.GetName(), "kubewright-manifest-")))
			}
			all[name](s)
		})
	}
}

// The StatefulSet controller and the garbage collector must not undo the protection of a claim.
func TestRealAPIServerWithControllers(t *testing.T) {
	server := apiservertest.Start(t)
	server.StartProgram(t, "kube-controller-manager --kubeconfig=conf --leader-elect=false --secure-port=0 "+
		"--controllers=garbagecollector,statefulset,serviceaccount")
	s := newSite(t, server.Env, server.API, "controllers")
	const claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: v-web-0}}"
	awaitOwner := func(owned bool) {
		t.Helper()
		why, err := resource.Poll(t.Context(), s.env, 100*time.Millisecond, time.Minute,
			func(context.Context) (string, error) {
				if live := s.live(claim); strings.Contains(live, "StatefulSet") != owned {
					return "the claim is " + live, nil
				}
				return "", nil
			})
		if why != "" || err != nil {
			t.Fatal(why, err)
		}
	}

	for range 2 { // the second StatefulSet takes the claim over
		s.list("shop", statefulSet("1"))
		s.apply()
		awaitOwner(true)
		s.unlist("shop")
		s.apply()
		awaitOwner(false)
		s.wantPresent(claim)
	}
}

func invalid(s *site) {
	s.list("shop", configMap("fine", "one"), deployment("a", "replica: 2,"))
	s.wantFailure("shop.yaml:3: Deployment $NS/web", ".spec.replica: field not declared in schema")
	s.wantAbsent(configMap("fine", ""))
	s.list("shop", "{apiVersion: v1, kind: Namespace, metadata: {name: later}}",
		deployment("a", "replicas: -1,")).Namespace = "later"
	s.wantPlan("blocked: shop.yaml:3: Deployment later/web", "must be greater than or equal to 0")
	s.list("shop", "{apiVersion: v1, kind: Secret, metadata: {name: s}, type: kubernetes.io/tls, "+
		"stringData: {tls.key: hunter2}}",
		"{apiVersion: v1, kind: Secret, metadata: {name: t}, stringdata: {a: hunter2}}")
	s.wantPlan("data[tls.crt]: Required value", ".stringdata: field not declared", "!hunter", "!aHVudGVy")
	s.list("shop", strings.Replace(deployment("a", ""), "cpu: 0.5", "memory: 1GB", 1))
	s.wantPlan("blocked: shop.yaml:1: Deployment $NS/web", "quantities must match")
	s.list("shop", "{apiVersion: v1, kind: ConfigMap, metadata: {name: c}, binaryData: {a: '%'}}")
	s.wantPlan("blocked: shop.yaml:1: ConfigMap $NS/c", "illegal base64")
	s.list("shop", configMap("fine", "one"), definition(sizeField, "v1"), thing("v1", "colour: red"))
	s.wantFailure("shop.yaml:5: Thing $NS/t", "colour")
	s.wantAbsent(configMap("fine", ""))
}

func immutable(s *site) {
	job := func(password string) string {
		return "{apiVersion: batch/v1, kind: Job, metadata: {name: j}, spec: {template: {spec: {" +
			"restartPolicy: Never, containers: [{name: c, image: i, env: [{name: PASSWORD, value: " +
			password + "}]}]}}}}"
	}
	s.list("shop", deployment("a", ""), job("hunter1"))
	s.apply()
	s.list("shop", deployment("b", ""), job("hunter2"))
	s.wantFailure("field is immutable", "kubectl --namespace $NS delete deployment.apps web", "delete job.batch j",
		"!hunter")
	s.wantPresent(deployment("a", ""), job("x"))
}

// The StorageClass does not allow expansion, like that of the local storage add-on.
func resize(s *site) {
	claim := func(size string) string {
		return "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: c}, spec: {storageClassName: $NS, " +
			"accessModes: [ReadWriteOnce], resources: {requests: {storage: " + size + "}}}}"
	}
	s.list("shop", storageClass, claim("1Gi"))
	s.apply()
	s.patch(claim("1Gi"), "{status: {phase: Bound, capacity: {storage: 1Gi}}}", "status")
	s.list("shop", storageClass, claim("2Gi"))
	s.wantPlan("blocked: shop.yaml:3: PersistentVolumeClaim $NS/c", "must support resize", "Restore the previous value")
}

func sharedFields(s *site) {
	const role = "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: $NS}, rules: [], " +
		"aggregationRule: {clusterRoleSelectors: [{matchLabels: {a: b}}]}}"
	s.list("shop", deployment("a", ""), role,
		"{apiVersion: v1, kind: Service, metadata: {name: s, annotations: null}, "+
			"spec: {type: NodePort, ports: [{port: 80}]}}")
	s.apply()
	s.patch(deployment("a", ""), "{spec: {replicas: 7}}")
	s.patch(role, "{rules: [{apiGroups: [''], resources: [pods], verbs: [get]}]}")
	s.wantEmptyPlan()
	s.wantText(s.status(), "shop is not-ready: Deployment $NS/web")
	s.patch(deployment("a", ""), "{status: {observedGeneration: 2, replicas: 7, updatedReplicas: 7, readyReplicas: 7, "+
		"availableReplicas: 7}}", "status")
	s.wantText(s.status(), "shop is ready")
}

func redefinition(s *site) {
	const fields = sizeField + ", colour: {type: string}"
	s.list("shop", definition(sizeField, "v1"), thing("v1", "size: 1"))
	s.apply()
	s.wantText(s.status(), "shop is ready")
	s.patch(thing("v1", ""), "{metadata: {labels: {other: kept}}}")
	s.list("shop", definition(fields, "v1"), thing("v1", "size: 1, colour: red"))
	s.wantPlan("Thing $NS/t: not compared → applied", "!blocked")
	s.apply()
	s.list("shop", definition(fields, "v1", "v2"), thing("v2", "size: 1, colour: red"))
	s.wantPlan("!deleted", "!blocked", "!Thing $NS/t: absent")
	s.apply()
	s.wantText(s.live(thing("v2", "")), "kept")
}

func deadWebhook(s *site) {
	hook := "{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: " +
		"{name: $NS}, webhooks: [{name: a.b.test, sideEffects: None, admissionReviewVersions: [v1], clientConfig: " +
		"{url: 'https://" + apiservertest.FreeAddress(s.T) + "'}, rules: [{apiGroups: [$NS.test], apiVersions: [v1], " +
		"operations: [CREATE], resources: [things]}]}]}"
	s.put(hook)
	s.list("shop", definition(sizeField, "v1"), thing("v1", "")).Timeout = "2s"
	s.wantFailure("shop.yaml:3", `failed calling webhook "a.b.test"`, "retried for 2s")
	s.delete(hook)
	s.list("shop", definition(sizeField, "v1"), thing("v1", ""))
	s.apply()
}

// large applies 2,000 objects and 10 MB of definitions.
func large(s *site) {
	var objects, fields []string
	for i := range 2000 {
		objects = append(objects, configMap(fmt.Sprint("c", i), "one"))
	}

	for i := range 1000 {
		fields = append(fields, fmt.Sprintf("f%d: {type: string, description: %s}", i, strings.Repeat("x", 1000)))
	}

	for i := range 10 {
		objects = append(objects,
			strings.ReplaceAll(definition(strings.Join(fields, ", "), "v1"), "$NS.", fmt.Sprintf("$NS%d.", i)))
	}

	s.list("shop", objects...)
	for _, phase := range []struct {
		name string
		run  func()
	}{{"apply", s.apply}, {"plan", s.wantEmptyPlan}, {"prune", func() { s.unlist("shop"); s.apply() }}} {
		start := time.Now()
		phase.run()
		s.Logf("%s took %s", phase.name, time.Since(start))
	}
}

// removal logs the time to remove an entry that resembles Argo CD's install.yaml: 56 small objects, and definitions
// with thousands of fields.
func removal(s *site) {
	var small, definitions []string
	for i := range 7 {
		small = append(small, strings.Replace(deployment("a", ""), "web", fmt.Sprint("web", i), 1),
			fmt.Sprintf("{apiVersion: v1, kind: Service, metadata: {name: s%d}, spec: {ports: [{port: 80}]}}", i))
	}

	for i := range 42 {
		small = append(small, configMap(fmt.Sprint("c", i), "one"))
	}

	for i, size := range []int{8000, 1500, 100} {
		fields := make([]string, size)
		for j := range fields {
			fields[j] = fmt.Sprintf("f%d: {type: string}", j)
		}
		definitions = append(definitions,
			strings.ReplaceAll(definition(strings.Join(fields, ", "), "v1"), "$NS.", fmt.Sprintf("$NS%d.", i)))
	}

	s.list("shop", slices.Concat(definitions, small)...)
	s.apply()
	s.unlist("shop")
	start := time.Now()
	s.apply()
	s.Logf("the removal took %s", time.Since(start))
	s.wantAbsent(append(small, record("shop"))...)

	for i, d := range definitions {
		if live := s.live(d); live == "" || strings.Contains(live, "kubewright.dev/manifest") {
			s.Errorf("definition %d is gone, or still has its label", i)
		}
	}
}

// The test takes the place of the operator. The claim is never bound, as if only the later entry used it.
func customReady(s *site) {
	crd := strings.Replace(definition(sizeField, "v1"), "properties: {spec:", "properties: {status: {type: object, "+
		"properties: {conditions: {x-kubernetes-preserve-unknown-fields: true}}}, spec:", 1)
	s.list("db", crd, thing("v1", ""), storageClass,
		"{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: c}, spec: {"+claimSpec+"}}").Timeout = "5m"
	s.apply()
	wantReason := func(want string) {
		s.Helper()
		steps, _ := s.steps()
		why, err := steps[0].Ensures[0].Check(s.Context(), s.env)
		if err != nil || why.Failed() != (want != "") || !strings.Contains(why.Message, s.expand(want)) {
			s.Errorf("got %q, %v; want %q", why.Message, err, want)
		}
	}

	wantReason("")
	s.list("web", configMap("a", "one")).After = []string{"db"}
	wantReason("has not reported a condition")
	s.patch(thing("v1", ""), "{status: {conditions: [{type: Ready, status: 'False', message: starting}]}}")
	wantReason("Thing $NS/t is not ready: starting")
	s.patch(thing("v1", ""), "{status: {conditions: [{type: Ready, status: 'True'}]}}")
	wantReason("")
}
