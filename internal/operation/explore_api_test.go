package operation

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// modelAPI runs real resources against a fake API server. It stands in for the helm program, the StatefulSet
// controller, the garbage collector and a volume provisioner. Its methods must be called through do.
type modelAPI struct {
	*kubetest.API
	t   *testing.T
	env *resource.Env
	// dir holds the manifests and the chart.
	dir string
	// The channels lead out of the synctest bubble, in which network connections would stop the clock.
	calls chan func()
	done  chan struct{}

	releases []helm.Entry
	// copies and recreated hold the objects that users created. A cluster file may declare the latter again.
	copies, recreated []*unstructured.Unstructured
	uids              int
}

const modelManifest = `{apiVersion: v1, kind: ConfigMap, metadata: {name: NAME}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: NAME}}
---
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: NAME}, spec: {replicas: 1,
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}, volumeClaimTemplates: [{metadata: {name: data}}]}}
`

func newModelAPI(t *testing.T) *modelAPI {
	server, env, _ := kubeapitest.Start(t)
	a := &modelAPI{API: server, t: t, env: env, dir: t.TempDir(), calls: make(chan func()), done: make(chan struct{})}
	env.Exec = a
	resourcetest.WriteFile(t, env, helm.ProgramPath, "binary")
	resourcetest.WriteFile(t, env, "/proc/1/cmdline", "init")
	local := fstest.MapFS{"chart/Chart.yaml": {Data: []byte("apiVersion: v2\nname: db\nversion: 1.0.0\n")}}
	for _, name := range []string{"shop", "wiki"} {
		local[name+".yaml"] = &fstest.MapFile{Data: []byte("---\n" + strings.ReplaceAll(modelManifest, "NAME", name))}
	}

	a.check(os.CopyFS(a.dir, local))
	for _, name := range []string{"blue", "green", "clone", "kube-system"} {
		a.Put(fmt.Sprintf("{apiVersion: v1, kind: Namespace, metadata: {name: %s, uid: %s}}", name, a.newUID()))
	}

	go func() {
		for call := range a.calls {
			call()
			a.done <- struct{}{}
		}
	}()
	t.Cleanup(func() { close(a.calls) })
	return a
}

func (a *modelAPI) do(call func()) {
	a.calls <- call
	<-a.done
}

func (a *modelAPI) check(err error) {
	if err != nil {
		a.t.Error(err)
	}
}

func (a *modelAPI) newUID() types.UID {
	a.uids++
	return types.UID(fmt.Sprint("model-", a.uids))
}

// apiResources returns the resources of a step that apply or delete manifests, charts or metrics-server.
func apiResources(s plan.Step) (list []resource.Resource) {
	addon := slices.ContainsFunc(s.Resources, func(r resource.Resource) bool {
		pruned, _ := r.(objectset.Pruned)
		return pruned.Component.Name == "metrics-server"
	})

	for _, r := range s.Resources {
		switch r.(type) {
		case objectset.Entry, objectset.Leftovers, helm.Release, helm.Removed:
			list = append(list, r)
		case objectset.Recorded, objectset.Pruned, kubeapi.Object:
			if addon {
				list = append(list, r)
			}
		}
	}
	return list
}

// connected returns a copy of a resource that uses the fake API server.
func (a *modelAPI) connected(r resource.Resource) resource.Resource {
	if removed, is := r.(helm.Removed); is { // only a real helm leads to a record
		removed.Inherited = slices.Clone(a.releases)
		removed.Spare = nil
		r = removed
	}
	v := reflect.New(reflect.TypeOf(r)).Elem()
	v.Set(reflect.ValueOf(r))
	v.FieldByName("API").Set(reflect.ValueOf(kubeapi.API{Servers: []string{a.Address}}))
	return v.Interface().(resource.Resource)
}

func (a *modelAPI) observe(resources []resource.Resource, found map[string]resource.Observed) {
	for _, r := range resources {
		if release, is := r.(helm.Release); !is {
			o, err := a.connected(r).Observe(a.t.Context(), a.env)
			a.check(err)
			found[r.ID().String()] = o
		} else if !slices.Contains(a.releases, helm.Entry{Name: release.Name, Namespace: release.Namespace}) {
			found[r.ID().String()] = present().WithDetails([]resource.Change{{What: "release", New: "installed"}})
		}
	}
}

func (a *modelAPI) apply(resources []resource.Resource) error {
	for _, r := range resources {
		if release, is := r.(helm.Release); is {
			a.install(helm.Entry{Name: release.Name, Namespace: release.Namespace})
		} else if err := resource.Ensure(a.t.Context(), a.env, a.connected(r)); err != nil {
			return err
		}
		a.runControllers()
	}
	return nil
}

func coreRef(kind, namespace, name string) kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: kind, Namespace: namespace, Name: name}
}

func releaseSecret(e helm.Entry) kube.Ref {
	return coreRef("Secret", e.Namespace, "sh.helm.release.v1."+e.Name+".v1")
}

// install creates a release that consists of one volume claim.
func (a *modelAPI) install(e helm.Entry) {
	claim := fmt.Sprintf("{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %s, namespace: %s}}", e.Name,
		e.Namespace)
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err := fmt.Fprintf(z, `{"name": %q, "namespace": %q, "version": 1, "info": {}, "manifest": %q}`, e.Name,
		e.Namespace, claim)
	a.check(errors.Join(err, z.Close()))

	encode := base64.StdEncoding.AppendEncode
	a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Secret, data: {release: %s}, metadata: {name: %s, namespace: %s, uid: %s,
  labels: {owner: helm, version: "1", status: deployed, name: %[5]s, kubewright.dev/chart: %[5]s}}}`,
		encode(nil, encode(nil, packed.Bytes())), releaseSecret(e).Name, e.Namespace, a.newUID(), e.Name))
	a.Put(claim)
	a.Remove(ownership.Releases.Ref(e.Namespace + "." + e.Name))
	a.releases = append(a.releases, e)
}

// Run acts as "helm uninstall".
func (a *modelAPI) Run(_ context.Context, c resource.Command) (resource.Output, error) {
	args := c.Args[slices.Index(c.Args, "uninstall"):]
	e := helm.Entry{Name: args[1], Namespace: strings.TrimPrefix(args[2], "--namespace=")}
	a.Remove(releaseSecret(e))
	a.Remove(coreRef("PersistentVolumeClaim", e.Namespace, e.Name))
	a.releases = slices.DeleteFunc(a.releases, func(other helm.Entry) bool { return other == e })
	a.runControllers()
	return resource.Output{}, nil
}

func (a *modelAPI) ofKind(kind string) []*unstructured.Unstructured {
	return slices.DeleteFunc(a.Objects(), func(o *unstructured.Unstructured) bool { return o.GetKind() != kind })
}

func (a *modelAPI) put(o *unstructured.Unstructured) *unstructured.Unstructured {
	content, err := o.MarshalJSON()
	a.check(err)
	a.Put(string(content))
	return a.Object(kube.RefOf(o))
}

func specField(o *unstructured.Unstructured, path ...string) string {
	value, _, _ := unstructured.NestedString(o.Object, append([]string{"spec"}, path...)...)
	return value
}

// runControllers creates and collects claims and volumes, and fails the test if a volume is erased.
func (a *modelAPI) runControllers() {
	for _, set := range a.ofKind("StatefulSet") {
		claim := coreRef("PersistentVolumeClaim", set.GetNamespace(), "data-"+set.GetName()+"-0")
		if a.Object(claim) == nil {
			a.Put(fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %s, namespace: %s,
  ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: %s, uid: %s}]}}`, claim.Name, claim.Namespace,
				set.GetName(), set.GetUID()))
		}
	}

	exists := map[types.UID]bool{}
	for _, o := range a.Objects() {
		exists[o.GetUID()] = true
	}

	bound := map[string]bool{}
	for _, claim := range a.ofKind("PersistentVolumeClaim") {
		owners := claim.GetOwnerReferences()
		if len(owners) > 0 &&
			!slices.ContainsFunc(owners, func(o metav1.OwnerReference) bool { return exists[o.UID] }) {
			a.Remove(kube.RefOf(claim))
			continue
		}
		if specField(claim, "volumeName") == "" {
			a.provision(claim)
		}
		bound[specField(claim, "volumeName")] = true
	}

	for _, v := range a.ofKind("PersistentVolume") {
		if !bound[v.GetName()] && specField(v, "persistentVolumeReclaimPolicy") != "Retain" {
			a.t.Errorf("VIOLATION: the volume of claim %s is erased", specField(v, "claimRef", "name"))
			a.Remove(kube.RefOf(v))
		}
	}
}

func (a *modelAPI) provision(claim *unstructured.Unstructured) {
	name := string(a.newUID())
	if claim.GetUID() == "" {
		claim.SetUID(a.newUID())
	}
	a.check(unstructured.SetNestedField(claim.Object, name, "spec", "volumeName"))
	a.put(claim)
	a.Put(fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: %s}, spec: {
  persistentVolumeReclaimPolicy: Delete, claimRef: {namespace: %s, name: %s, uid: %s}}}`, name, claim.GetNamespace(),
		claim.GetName(), claim.GetUID()))
}

// copyEverything clones all namespaces into another, and keeps a renamed copy next to each object. Only the names and
// UIDs of the copies differ.
func (a *modelAPI) copyEverything() {
	for _, o := range a.Objects() {
		if strings.HasPrefix(o.GetKind(), "PersistentVolume") {
			continue
		}
		renamed := o.DeepCopy()
		renamed.SetName("copy-of-" + o.GetName())
		renamed.SetUID(a.newUID())
		a.copies = append(a.copies, a.put(renamed))
		if o.GetNamespace() != "" {
			o.SetNamespace("clone")
			o.SetUID(a.newUID())
			a.copies = append(a.copies, a.put(o))
		}
	}
}

// recreateDropped replaces the ConfigMap of each manifest that a cluster file lacks with a user's exact copy.
func (a *modelAPI) recreateDropped(spec *v1alpha1.Cluster) {
	a.recreated = nil
	for _, name := range []string{"shop", "wiki"} {
		o := a.Object(coreRef("ConfigMap", "blue", name))
		if o != nil && !slices.ContainsFunc(spec.Manifests, func(m v1alpha1.Manifest) bool {
			return m.Path == name+".yaml" && m.Namespace == "blue"
		}) {
			o.SetUID(a.newUID())
			a.recreated = append(a.recreated, a.put(o))
		}
	}
}

func (a *modelAPI) checkUsersObjects() {
	for _, o := range slices.Concat(a.copies, a.recreated) {
		if now := a.Object(kube.RefOf(o)); now == nil || now.GetResourceVersion() != o.GetResourceVersion() {
			a.t.Errorf("VIOLATION: a user's %s was deleted or changed", kube.RefOf(o))
		}
	}
}

// entries returns the manifests, charts and add-ons whose workloads exist.
func (a *modelAPI) entries() (list []string) {
	for _, e := range a.releases {
		list = append(list, "chart "+e.Namespace+"/"+e.Name)
	}

	for _, set := range a.ofKind("StatefulSet") {
		if set.GetNamespace() != "clone" && !strings.HasPrefix(set.GetName(), "copy-of-") {
			list = append(list, "manifest "+set.GetNamespace()+"/"+set.GetLabels()["kubewright.dev/manifest"])
		}
	}

	if a.Object(kube.Ref{APIVersion: "apps/v1", Kind: "Deployment", Namespace: "kube-system",
		Name: "metrics-server"}) != nil {
		list = append(list, "add-on metricsServer")
	}
	return list
}
