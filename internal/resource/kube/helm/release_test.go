//go:build programs

package helm_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/resource/testkit/apiservertest"
)

// password is a value that no output may contain.
const password = "hunter2"

func crd(group, description string) string {
	return fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
 metadata: {name: things.%s}, spec: {group: %[1]s, scope: Namespaced, names: {plural: things, kind: Thing},
 versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, description: %s}}}]}}`,
		group, description)
}

func claim(name, annotations string) string {
	return fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %s, annotations: %s},
 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`, name, annotations)
}

// chartFiles returns a chart with generated content, and with a hook that never finishes if the value hook is set.
func chartFiles() map[string]string {
	return map[string]string{
		"Chart.yaml":  "{apiVersion: v2, name: web, version: 1.0.0}",
		"values.yaml": "{replicas: 1, word: none}",
		"templates/secret.yaml": `{apiVersion: v1, kind: Secret, metadata: {name: web},
 stringData: {generated: "{{ randAlphaNum 20 }}", given: "{{ .Values.word }}"}}`,
		"templates/deployment.yaml": `apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: {{ .Values.replicas }}
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}, annotations: {roll: "{{ randAlpha 8 }}"}}
    spec: {containers: [{name: web, image: "web:1", args: ["--word={{ .Values.word }}"], ports: [{containerPort: 80}]}]}
{{ if .Values.fail }}{{ fail (printf "bad word %s" .Values.word) }}{{ end }}`,
		"templates/hook.yaml": `{{ if .Values.hook }}
{apiVersion: batch/v1, kind: Job, metadata: {name: hook, annotations: {helm.sh/hook: "{{ .Values.hook }}"}},
 spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}}
{{ end }}`,
		"templates/installed.yaml": `{apiVersion: v1, kind: ConfigMap,
 metadata: {name: installed, annotations: {helm.sh/hook: post-install}}}`,
	}
}

func contains(t *testing.T, text any, parts ...string) {
	t.Helper()
	s := fmt.Sprint(text)
	t.Log(s)
	for _, part := range parts {
		if !strings.Contains(s, part) {
			t.Errorf("the output above does not contain %q", part)
		}
	}
	if strings.Contains(s, password) {
		t.Error("the output above contains a value")
	}
}

// release returns a release of the default chart. Its name and namespace are the name of the subtest.
func (s server) release(t *testing.T, values string) helm.Release {
	namespace := strings.ToLower(filepath.Base(t.Name()))
	return helm.Release{Runner: s.runner, Name: namespace, Namespace: namespace, Archive: helm.Pack(t, chartFiles()),
		Values: []byte(values), Timeout: time.Minute}
}

// removal returns the resource that uninstalls only the given release.
func (s server) removal(t *testing.T, r helm.Release) helm.Removed {
	removed := helm.Removed{Runner: s.runner, Keep: map[string]string{}}
	for name := range strings.FieldsSeq(s.run(t, "kubectl get namespaces -o jsonpath={..metadata.name}")) {
		removed.Keep[name] = ""
	}
	delete(removed.Keep, r.Name)
	return removed
}

// interrupt starts to apply a resource, and waits until helm has created the hook's Job. The result kills helm.
func (s server) interrupt(t *testing.T, r resource.Resource, namespace string) (kill func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- r.Apply(ctx, s.env, resource.Observed{}) }()
	s.await(t, "the hook", func(ctx context.Context) bool {
		c, err := s.runner.Open(ctx, s.env)
		if err == nil {
			_, err = c.Get(ctx, kube.Ref{APIVersion: "batch/v1", Kind: "Job", Namespace: namespace, Name: "hook"})
		}
		return err == nil
	})

	return func() {
		cancel()
		contains(t, <-done, "canceled")
	}
}

// waitsFor applies a release, and returns the reason for which it waits.
func (s server) waitsFor(t *testing.T, r helm.Release) error {
	env := *s.env
	interrupted := make(chan struct{})
	env.Interrupted = interrupted
	close(interrupted)
	return r.Apply(t.Context(), &env, resource.Observed{})
}

func TestRealHelm(t *testing.T) {
	s := startServer(t)
	for _, test := range []struct {
		name string
		run  func(server, *testing.T)
	}{
		{"lifecycle", server.lifecycle}, {"crds", server.crds}, {"errors", server.errors}, {"killed", server.killed},
		{"adoption", server.adoption}, {"uninstall", server.uninstall},
		{"invalidsecret", server.invalidSecret},
		{"failedvalues", server.failedValues},
		{"deletions", server.deletions},
		{"removedkind", server.removedKind},
		{"cloned", server.clonedNamespace},
		{"rollback", server.manualRollback},
		{"inherited", server.inheritedRelease},
		{"unplanned", server.unplannedDeletion},
		{"deletehook", server.deleteHook},
		{"volumes", server.retainedVolumes},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(s, t) })
	}
}

func (s server) lifecycle(t *testing.T) {
	r := s.release(t, `{"word": "`+password+`"}`)
	const kubectl = "kubectl --namespace lifecycle "
	contains(t, s.plan(t, r), "chart: none → web 1.0.0", "values.word",
		"Deployment lifecycle/web: absent → present")
	s.apply(t, r)

	ready := helm.Ready{API: r.API, Entry: helm.Entry{Name: r.Name, Namespace: r.Namespace}}
	why, err := ready.Check(t.Context(), s.env)
	contains(t, fmt.Sprint(why, err), "Deployment lifecycle/web")
	s.run(t, kubectl+`patch deployment web --subresource=status --type=merge -p `+
		`{"status":{"observedGeneration":1,"replicas":1,"updatedReplicas":1,"readyReplicas":1,"availableReplicas":1}}`)
	states, err := helm.Report{API: r.API, Entries: []helm.Entry{ready.Entry, {Name: "no", Namespace: "no"}}}.
		Look(t.Context(), s.env)
	contains(t, fmt.Sprint(states, err),
		"{lifecycle "+string(application.Ready), "{no "+string(application.NotApplied))

	// A repair keeps generated content, and leaves a controller's field alone.
	generated := s.run(t, kubectl+"get secret web -o jsonpath={.data}")
	s.run(t, kubectl+"delete secret web")
	s.run(t, kubectl+"set image deployment/web web=web:2")
	s.run(t, kubectl+`patch deployment web --field-manager=autoscaler -p {"spec":{"replicas":7}}`)
	contains(t, s.plan(t, r), "Secret lifecycle/web: absent → present", "image: web:2 → web:1")
	s.apply(t, r)
	contains(t, s.run(t, kubectl+"get secret web -o jsonpath={.data}"), generated)
	contains(t, s.run(t, kubectl+"get deployment web -o jsonpath={.spec.replicas},{..image}"), "7,web:1")

	// The preview is the same each time, and removing all values restores the defaults.
	r.Values = nil
	p := s.plan(t, r)
	contains(t, p, "values.word: (not shown) → none", "spec.replicas: 7 → 1", "roll: (not shown) → (generated)",
		"---word=(not shown)", "Secret lifecycle/web data.given")
	if again := s.plan(t, r); again != p {
		t.Errorf("the next plan differs: %s", again)
	}
	s.apply(t, r)
	contains(t, s.run(t, kubectl+"get deployment web -o jsonpath={..args}"), "--word=none")

	moved := r
	moved.Namespace = "moved"
	contains(t, moved.Apply(t.Context(), s.env, resource.Observed{}), "not been uninstalled from namespace lifecycle")
	removed := s.removal(t, r)
	removed.Keep[r.Name] = moved.Namespace
	contains(t, s.plan(t, removed), "release lifecycle/lifecycle: web 1.0.0 → uninstalled", "anew in moved")
	s.apply(t, removed)
	contains(t, s.run(t, kubectl+"get deployments,secrets"), "No resources found")
}

func (s server) crds(t *testing.T) {
	r := s.release(t, "")
	files := chartFiles()
	files["crds/thing.yaml"] = crd("a.example.com", "first")
	files["templates/thing.yaml"] = "{apiVersion: a.example.com/v1, kind: Thing, metadata: {name: a}}"
	r.Archive = helm.Pack(t, files)
	contains(t, s.plan(t, r), "CustomResourceDefinition things.a.example.com: absent → present",
		"cannot be previewed")
	s.apply(t, r)

	files["crds/thing.yaml"] = crd("a.example.com", "second")
	r.Archive = helm.Pack(t, files)
	contains(t, s.plan(t, r), "the chart's files have changed", "description: first → second")
	s.apply(t, r)
	s.apply(t, s.removal(t, r))
	contains(t, s.run(t, "kubectl get crd things.a.example.com -o jsonpath={..description}"), "second")
}

func (s server) errors(t *testing.T) {
	r := s.release(t, `{"fail": true, "word": "`+password+`"}`)
	contains(t, s.plan(t, r), "web/templates/deployment.yaml:10:", "bad word (not shown)")
	contains(t, r.Apply(t.Context(), s.env, resource.Observed{}), "web/templates/deployment.yaml:10:", "bad word")
	r = s.release(t, `{"replicas": -1}`)
	for range 6 {
		contains(t, r.Apply(t.Context(), s.env, resource.Observed{}), "must be greater than or equal to 0",
			"Deployment errors/web comes from web/templates/deployment.yaml")
	}
	states, _ := helm.Report{API: r.API, Entries: []helm.Entry{{Name: r.Name, Namespace: r.Namespace}}}.
		Look(t.Context(), s.env)
	contains(t, states, "revision 6 has the status failed", "must be greater than or equal to 0")

	// The first successful attempt runs the install hooks.
	r = s.release(t, "")
	contains(t, s.plan(t, r), "status: failed → deployed")
	s.apply(t, r)
	s.run(t, "kubectl --namespace errors get configmap installed")
	history := s.run(t, "kubectl --namespace errors get secrets -l owner=helm -o name")
	if strings.Count(history, "\n") != 5 {
		t.Errorf("want 5 revisions, got:\n%s", history)
	}
	r = s.release(t, `{"hook": "pre-upgrade"}`)
	r.Timeout = time.Second
	contains(t, r.Apply(t.Context(), s.env, resource.Observed{}), "web/templates/hook.yaml",
		"Job errors/hook is not complete")
}

func (s server) killed(t *testing.T) {
	for _, hook := range []string{"post-install", "pre-upgrade"} {
		kill := s.interrupt(t, s.release(t, `{"hook": "`+hook+`"}`), "killed")
		r := s.release(t, "")
		if err := s.waitsFor(t, r); !errors.Is(err, context.Canceled) {
			t.Fatalf("apply did not wait for the running helm: %v", err)
		}
		kill()
		elsewhere := r
		elsewhere.Host = "cp2"
		contains(t, s.waitsFor(t, elsewhere), "on another host")
		contains(t, s.plan(t, r), "status: pending-", "an earlier run was interrupted")
		s.apply(t, r)
		s.run(t, "kubectl --namespace killed delete job hook")
	}

	contains(t, s.run(t, "helm --namespace killed history killed"), "Interrupted; resumed by Kubewright")
}

func (s server) adoption(t *testing.T) {
	r := s.release(t, "")
	if err := os.WriteFile(filepath.Join(s.dir, "web.tgz"), r.Archive, 0o600); err != nil {
		t.Fatal(err)
	}
	const upgrade = "helm upgrade --install adoption web.tgz --namespace adoption --create-namespace --set replicas=2"
	s.run(t, upgrade+" --server-side=false")
	if p := s.plan(t, s.removal(t, r)); p != "" {
		t.Errorf("a user's release would be uninstalled: %s", p)
	}

	s.follow(t, r.Apply(t.Context(), s.env, resource.Observed{}), "adopt it")
	s.apply(t, r)
	s.run(t, upgrade)
	s.follow(t, s.plan(t, r), "adopt it")
	contains(t, s.plan(t, r), "Kubewright did not create revision 3", "values.replicas", "spec.replicas: 2 → 1")
	s.apply(t, r)
}

// The uninstall is killed after it has deleted the objects. One of their kinds then disappears.
func (s server) uninstall(t *testing.T) {
	r := s.release(t, `{"hook": "post-delete"}`)
	files := chartFiles()
	files["crds/thing.yaml"] = crd("b.example.com", "first")
	files["templates/thing.yaml"] = "{apiVersion: b.example.com/v1, kind: Thing, metadata: {name: a}}"
	r.Archive = helm.Pack(t, files)
	s.apply(t, r)
	removed := s.removal(t, r)
	s.interrupt(t, removed, "uninstall")()
	s.run(t, "kubectl --namespace uninstall delete job/hook crd/things.b.example.com")
	contains(t, s.plan(t, r), "status: uninstalling → deployed")

	done := make(chan error, 1)
	go func() { done <- removed.Apply(t.Context(), s.env, resource.Observed{}) }()
	const now = `"2026-01-01T00:00:00Z"`
	s.await(t, "the hook", func(context.Context) bool {
		return len(done) > 0 || apiservertest.Command(t, s.dir,
			`kubectl --namespace uninstall patch job hook --subresource=status `+
				`--type=merge -p {"status":{"startTime":`+now+`,"completionTime":`+now+`,"succeeded":1,"conditions":[`+
				`{"type":"SuccessCriteriaMet","status":"True"},{"type":"Complete","status":"True"}]}}`).Run() == nil
	})
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	contains(t, s.run(t, "kubectl --namespace uninstall get deployments,secrets"), "No resources found")
}

// Helm stores the manifest of a revision before the API server rejects it.
func (s server) invalidSecret(t *testing.T) {
	r := s.release(t, `{"pin": 246810}`)
	files := chartFiles()
	files["templates/pin.yaml"] = `{apiVersion: v1, kind: Secret, metadata: {name: pin},
 stringData: {pin: {{ .Values.pin }} }}`
	files["templates/claim.yaml"] = claim("data", "{}")
	r.Archive = helm.Pack(t, files)
	err := r.Apply(t.Context(), s.env, resource.Observed{})
	contains(t, err, "web/templates/pin.yaml: stringData.pin must be a string")

	states, _ := helm.Report{API: r.API, Entries: []helm.Entry{{Name: r.Name, Namespace: r.Namespace}}}.
		Look(t.Context(), s.env)
	if text := fmt.Sprint(err, states); strings.Contains(text, "246810") {
		t.Errorf("the Secret's data is shown: %s", text)
	}
	contains(t, s.plan(t, s.removal(t, r)), "this deletes PersistentVolumeClaim invalidsecret/data")
	s.apply(t, s.removal(t, r))
}

// A revision that fails in a hook has already written its values into the Deployment.
func (s server) failedValues(t *testing.T) {
	for _, hook := range []string{"post-install", "post-upgrade"} {
		r := s.release(t, `{"hook": "`+hook+`", "word": "`+password+`"}`)
		r.Timeout = time.Second
		contains(t, r.Apply(t.Context(), s.env, resource.Observed{}), "Job failedvalues/hook is not complete")
		r = s.release(t, "")
		contains(t, s.plan(t, r), "---word=(not shown)")
		s.apply(t, r)
	}
}

func (s server) deletions(t *testing.T) {
	r := s.release(t, "")
	files := chartFiles()
	files["templates/claims.yaml"] = claim("saved", "{}") + "\n---\n" + claim("lost", "{helm.sh/resource-policy: keep}")
	files["templates/set.yaml"] = `{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {
 persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}, selector: {matchLabels: {app: db}},
 volumeClaimTemplates: [` + claim("d", "{}") + `],
 template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: db}]}}}}`
	r.Archive = helm.Pack(t, files)
	s.apply(t, r)
	s.create(t, "deletions", claim("d-db-0", "{}"))
	const ofSet = "PersistentVolumeClaim deletions/d-db-0 (not bound to a volume), "

	// Helm can preview neither a new kind nor a release that is pending.
	const risk = "if they have left the chart: " + ofSet + "PersistentVolumeClaim deletions/saved"
	next := s.release(t, "")
	nextFiles := chartFiles()
	nextFiles["crds/thing.yaml"] = crd("c.example.com", "first")
	nextFiles["templates/thing.yaml"] = "{apiVersion: c.example.com/v1, kind: Thing, metadata: {name: a}}"
	next.Archive = helm.Pack(t, nextFiles)
	contains(t, s.plan(t, next), risk)
	hooked := r
	hooked.Values = []byte(`{"hook": "pre-upgrade"}`)
	s.interrupt(t, hooked, r.Namespace)()
	next = s.release(t, "")
	contains(t, s.plan(t, next), risk)
	s.apply(t, r)

	// The live annotations decide.
	const kubectl = "kubectl --namespace deletions "
	s.run(t, kubectl+"annotate pvc saved helm.sh/resource-policy=keep")
	s.run(t, kubectl+"annotate pvc lost helm.sh/resource-policy-")
	contains(t, s.plan(t, next), "deletes "+ofSet+"PersistentVolumeClaim deletions/lost (not bound to a volume)To keep")
	s.apply(t, next)
	contains(t, s.run(t, kubectl+"get pvc -o jsonpath={.items[?(@.metadata.deletionTimestamp)].metadata.name}."),
		"lost.")
}

// The definition of one of the release's objects is deleted, for example with another chart.
func (s server) removedKind(t *testing.T) {
	r := s.release(t, "")
	files := chartFiles()
	files["crds/thing.yaml"] = crd("d.example.com", "first")
	files["templates/thing.yaml"] = "{apiVersion: d.example.com/v1, kind: Thing, metadata: {name: a}}"
	r.Archive = helm.Pack(t, files)
	s.apply(t, r)
	s.run(t, "kubectl delete crd things.d.example.com")

	// After a failed upgrade, the previous chart still restores the object.
	contains(t, s.release(t, `{"fail": true}`).Apply(t.Context(), s.env, resource.Observed{}), "bad word")
	s.apply(t, r)
	s.run(t, "kubectl --namespace removedkind get things.d.example.com a")

	s.run(t, "kubectl delete crd things.d.example.com")
	s.apply(t, s.release(t, ""))
}

func TestSubchartsMatchHelm(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "top.tgz"), helm.Umbrella(t), 0o600); err != nil {
		t.Fatal(err)
	}

	for values, want := range helm.UmbrellaCases {
		c := apiservertest.Command(t, dir, "helm template top top.tgz --include-crds --values=-")
		c.Stdin = bytes.NewBufferString(values)
		out, err := c.CombinedOutput()
		var names []string
		for _, m := range regexp.MustCompile(`crds/(\w+)\.yaml`).FindAllStringSubmatch(string(out), -1) {
			names = append(names, m[1])
		}
		if slices.Sort(names); err != nil || strings.Join(names, " ") != want {
			t.Errorf("%s: want %s, got %v: %s", values, want, err, out)
		}
	}
}
