package manifests_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/cluster/kustomize"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/manifests"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// site is a cluster file with manifests, and the API server that they are applied to. In all texts, $NS stands for the
// site's namespace, which is the default of its entries.
type site struct {
	*testing.T
	env       *resource.Env
	api       kubeapi.API
	client    *kube.Client
	namespace string
	dir       string
	entries   []v1alpha1.Manifest
}

func newSite(t *testing.T, env *resource.Env, api kubeapi.API, namespace string) *site {
	c, err := api.Open(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	s := &site{T: t, env: env, api: api, client: c, namespace: namespace, dir: t.TempDir()}
	s.put("{apiVersion: v1, kind: Namespace, metadata: {name: $NS}}")
	return s
}

func (s *site) expand(text string) string { return strings.ReplaceAll(text, "$NS", s.namespace) }

// list adds or replaces an entry. If each object has one line, they are on lines 1, 3, 5 and so on of NAME.yaml.
func (s *site) list(name string, objects ...string) *v1alpha1.Manifest {
	s.Helper()
	text := s.expand(strings.Join(objects, "\n---\n"))
	if err := os.WriteFile(filepath.Join(s.dir, name+".yaml"), []byte(text), 0o600); err != nil {
		s.Fatal(err)
	}
	s.unlist(name)
	s.entries = append(s.entries, v1alpha1.Manifest{Name: name, Path: name + ".yaml", Namespace: s.namespace,
		Timeout: "30s"})
	return &s.entries[len(s.entries)-1]
}

func (s *site) unlist(name string) {
	s.entries = slices.DeleteFunc(s.entries, func(m v1alpha1.Manifest) bool { return m.Name == name })
}

func (s *site) context() component.Context {
	c := &cluster.Cluster{Cluster: &v1alpha1.Cluster{Manifests: s.entries,
		Decryption: v1alpha1.Decryption{Command: []string{"cat"}, Suffixes: []string{"/encrypted.yaml"}}}}
	c.Applications = application.Load(c.Cluster, func(path string) string { return filepath.Join(s.dir, path) },
		os.ReadFile, kustomize.Build)
	return component.Context{Cluster: c, Executor: "cp1", API: s.api}
}

// steps returns the component's steps, with their resources as an agent decodes them.
func (s *site) steps() ([]plan.Step, []plan.Finding) {
	s.Helper()
	steps, findings := manifests.Steps(s.context())
	if err := plan.Check(plan.Wire(steps), nil); err != nil {
		s.Fatal(err)
	}

	for _, step := range steps {
		for i, r := range step.Resources {
			encoded, err := resource.Encode(r)
			if err == nil {
				step.Resources[i], err = kinds.Decode(encoded)
			}
			if err != nil {
				s.Fatal(err)
			}
		}
	}
	return steps, findings
}

// plan returns one line for each finding, problem and change.
func (s *site) plan() string {
	s.Helper()
	steps, findings := s.steps()
	var lines []string
	for _, f := range findings {
		lines = append(lines, "finding: "+f.Message)
	}

	for _, step := range steps {
		for _, r := range step.Resources {
			o, err := r.Observe(s.Context(), s.env)
			switch {
			case err != nil:
				lines = append(lines, "unknown: "+err.Error())
			case o.Blocked != "":
				lines = append(lines, "blocked: "+o.Blocked)
			default:
				if o.Warning != "" {
					lines = append(lines, "warning: "+o.Warning, o.Remedy)
				}
				for _, c := range r.Diff(o) {
					lines = append(append(lines, c.String()), c.Lines...)
				}
			}
		}
	}
	return strings.Join(lines, "\n")
}

// run runs the steps once, and verifies each resource as an agent does. It does not wait for probes.
func (s *site) run() error {
	s.Helper()
	steps, _ := s.steps()
	var failures []error
	for _, step := range steps {
		for _, r := range step.Resources {
			if err := resource.Ensure(s.Context(), s.env, r); err != nil {
				failures = append(failures, err)
				break
			}
			if o, err := r.Observe(s.Context(), s.env); err != nil || o.Blocked != "" || len(r.Diff(o)) > 0 {
				s.Fatalf("%s after its apply: %v %s %v", r.ID(), err, o.Blocked, r.Diff(o))
			}
		}
	}
	return errors.Join(failures...)
}

// apply runs the steps, and checks that the next plan is empty.
func (s *site) apply() {
	s.Helper()
	if err := s.run(); err != nil {
		s.Fatal(err)
	}
	s.wantEmptyPlan()
}

func (s *site) wantEmptyPlan() {
	s.Helper()
	if p := s.plan(); p != "" {
		s.Fatalf("the plan is not empty:\n%s", p)
	}
}

// wantPlan checks that the plan contains each part. A part that starts with "!" must be missing.
func (s *site) wantPlan(parts ...string) {
	s.Helper()
	s.wantText(s.plan(), parts...)
}

// wantFailure runs the steps, and checks their error like wantPlan.
func (s *site) wantFailure(parts ...string) {
	s.Helper()
	s.wantText(fmt.Sprint(s.run()), parts...)
}

func (s *site) wantText(text string, parts ...string) {
	s.Helper()
	s.Log(text)
	for _, part := range parts {
		if part, absent := strings.CutPrefix(s.expand(part), "!"); strings.Contains(text, part) == absent {
			s.Errorf("contains %q = %t", part, absent)
		}
	}
}

// status returns the phase and reason of each entry, one per line.
func (s *site) status() string {
	s.Helper()
	encoded, err := resource.Encode(manifests.Component().Applications(s.context().Cluster, s.api)[0])
	if err != nil {
		s.Fatal(err)
	}
	report, err := kinds.DecodeReport(encoded)
	if err != nil {
		s.Fatal(err)
	}
	states, err := kinds.Look(s.Context(), s.env, report)
	if err != nil {
		s.Fatal(err)
	}

	text := ""
	for _, state := range states.([]application.State) {
		text += fmt.Sprintf("%s is %s: %s\n", state.Name, state.Phase, state.Why)
	}
	return text
}

// decode parses an object. It gets the site's namespace if it needs one and has none.
func (s *site) decode(object string) *unstructured.Unstructured {
	s.Helper()
	u := &unstructured.Unstructured{}
	text, err := yaml.YAMLToJSON([]byte(s.expand(object)))
	if err == nil {
		err = u.UnmarshalJSON(text)
	}
	if err != nil {
		s.Fatal(err)
	}
	if k, _ := s.client.Kind(s.Context(), u.GetAPIVersion(), u.GetKind()); k.Namespaced && u.GetNamespace() == "" {
		u.SetNamespace(s.namespace)
	}
	return u
}

// put applies an object as another client.
func (s *site) put(object string) {
	s.Helper()
	if _, err := s.client.ApplyStrict(s.Context(), s.decode(object), "kubectl", false); err != nil {
		s.Fatal(err)
	}
}

// patch merges YAML into an object or its subresource.
func (s *site) patch(object, patch string, subresource ...string) {
	s.Helper()
	text, err := yaml.YAMLToJSON([]byte(s.expand(patch)))
	if err == nil {
		_, err = s.client.Patch(s.Context(), kube.RefOf(s.decode(object)), types.MergePatchType, text, subresource...)
	}
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) delete(object string) {
	s.Helper()
	if err := s.client.Delete(s.Context(), kube.RefOf(s.decode(object))); err != nil {
		s.Fatal(err)
	}
}

// live returns an object as JSON, or "" if it does not exist.
func (s *site) live(object string) string {
	s.Helper()
	u, err := s.client.Get(s.Context(), kube.RefOf(s.decode(object)))
	if kube.IsNotFound(err) {
		return ""
	}
	if err != nil {
		s.Fatal(err)
	}

	u.SetManagedFields(nil)
	text, err := json.Marshal(u.Object)
	if err != nil {
		s.Fatal(err)
	}
	return string(text)
}

func (s *site) uid(object string) string {
	s.Helper()
	return string(s.decode(s.live(object)).GetUID())
}

func (s *site) wantPresent(objects ...string) {
	s.Helper()
	for _, o := range objects {
		if live := s.live(o); live == "" || strings.Contains(live, "deletionTimestamp") {
			s.Errorf("missing or being deleted: %s", o)
		}
	}
}

func (s *site) wantAbsent(objects ...string) {
	s.Helper()
	for _, o := range objects {
		if s.live(o) != "" {
			s.Errorf("present: %s", o)
		}
	}
}

func configMap(name, value string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: %s}, data: {k: %s}}", name, value)
}

func record(entry string) string {
	return "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: kube-system, name: kubewright-manifest-" + entry +
		"}}"
}

// deployment returns a Deployment with further fields of its spec.
func deployment(app, more string) string {
	return fmt.Sprintf("{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {%s selector: "+
		"{matchLabels: {app: %s}}, template: {metadata: {labels: {app: %[2]s}}, spec: {containers: [{name: c, "+
		"image: i, ports: [{containerPort: 80}], resources: {requests: {cpu: 0.5}}}]}}}}", more, app)
}

// definition returns the CustomResourceDefinition of thing, with the given versions and fields of its spec.
func definition(fields string, versions ...string) string {
	var list []string
	for i, v := range versions {
		list = append(list, fmt.Sprintf("{name: %s, served: true, storage: %t, schema: {openAPIV3Schema: {type: "+
			"object, properties: {spec: {type: object, properties: {%s}}}}}}", v, i == 0, fields))
	}
	return "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: things.$NS.test}, " +
		"spec: {group: $NS.test, scope: Namespaced, names: {plural: things, kind: Thing}, versions: [" +
		strings.Join(list, ", ") + "]}}"
}

const sizeField = "size: {type: integer}"

func thing(version, spec string) string {
	return fmt.Sprintf("{apiVersion: $NS.test/%s, kind: Thing, metadata: {name: t}, spec: {%s}}", version, spec)
}

const storageClass = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: $NS}, provisioner: a.test/b}"
