package all_test

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/addon/dns"
	"github.com/kubewright/kubewright/internal/component/addon/localstorage"
	"github.com/kubewright/kubewright/internal/component/addon/metallb"
	"github.com/kubewright/kubewright/internal/component/addon/traefik"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/component/shared/addons"
	"github.com/kubewright/kubewright/internal/component/shared/addons/addonstest"
	"github.com/kubewright/kubewright/internal/component/shared/patches"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestAddonsLifecycle(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	_, env, api := kubeapitest.Start(t)
	addonCluster{T: t, env: env, api: api}.checkLifecycle()
}

func TestAddonsThatAreOffCostOneRequest(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	if got := (addonCluster{T: t, env: env, api: api}).plan(""); got != "" {
		t.Errorf("the plan is not empty:\n%s", got)
	}
	if requests := a.Requests(); len(requests) != 1 {
		t.Errorf("got requests %q; want one", requests)
	}
}

// addonCluster plans and applies the optional add-ons against an API server.
type addonCluster struct {
	*testing.T
	env *resource.Env
	api kubeapi.API
	// withDNS adds CoreDNS, and inherited holds the add-ons of the cluster file that an earlier release stored.
	withDNS   bool
	inherited string
	// handlers holds the entries of runtime.handlers.
	handlers string
	// patches holds the entries of patches.
	patches string
}

// checkLifecycle turns the add-ons on, switches Traefik between its modes, and turns them off.
func (c addonCluster) checkLifecycle() {
	const (
		hostPorts = "localStorage: {enabled: true}, ingress: {enabled: true}"
		pool      = hostPorts + ", loadBalancer: {addresses: [10.0.0.200/30]}"
	)
	deployment := kube.Ref{APIVersion: "apps/v1", Kind: "Deployment", Namespace: "traefik", Name: "traefik"}
	daemonSet := kube.Ref{APIVersion: "apps/v1", Kind: "DaemonSet", Namespace: "traefik", Name: "traefik"}
	speaker := kube.Ref{APIVersion: "apps/v1", Kind: "DaemonSet", Namespace: "metallb-system", Name: "speaker"}
	class := kube.Ref{APIVersion: "storage.k8s.io/v1", Kind: "StorageClass", Name: "local-path"}
	gateways := kube.Ref{APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinition",
		Name: "gateways.gateway.networking.k8s.io"}
	users := c.put("{apiVersion: v1, kind: Namespace, metadata: {name: traefik}}",
		"{apiVersion: v1, kind: Secret, metadata: {namespace: traefik, name: certificate}}")

	c.apply(pool)
	c.expect(true, deployment, speaker, class)
	c.apply(hostPorts, "MetalLB will be removed", "10.0.0.21, 10.0.0.22")
	c.expect(true, daemonSet)
	c.expect(false, deployment, speaker)
	c.apply(pool)
	c.expect(false, daemonSet)

	_, err := c.client().Patch(c.Context(), class, types.MergePatchType,
		[]byte(`{"metadata": {"annotations": {"storageclass.kubernetes.io/is-default-class": "false"}}}`))
	if got := c.plan(pool); err != nil || got != "" {
		c.Errorf("after the user turned the default class off: %v\n%s", err, got)
	}

	c.apply("", "Traefik will be removed", "StorageClass local-path")
	c.expect(false, deployment, speaker, class)
	c.expect(true, append(users, gateways, kube.NamespaceRef("metallb-system"))...)
	namespace, err := c.client().Get(c.Context(), kube.NamespaceRef("metallb-system"))
	if err != nil || namespace.GetLabels()["pod-security.kubernetes.io/enforce"] != "" {
		c.Errorf("the Namespace is still exempt from Pod Security: %v, %v", namespace, err)
	}

	own := c.put("{apiVersion: v1, kind: ServiceAccount, metadata: {namespace: traefik, name: traefik}}")
	if got := c.plan(pool); !strings.Contains(got, "did not create: ServiceAccount traefik/traefik") {
		c.Errorf("the user's Traefik is not refused:\n%s", got)
	}
	c.apply("")
	c.expect(true, own...)
}

// resources returns the add-ons' resources as the agent receives them.
func (c addonCluster) resources(fields string) (list []resource.Resource) {
	c.Helper()
	in := addonstest.Input(c.T, addonstest.TwoWorkers+"addons: {"+fields+"}\nruntime: {handlers: ["+c.handlers+"]}"+
		"\npatches: ["+c.patches+"]")
	in.API = c.api
	if c.inherited != "" {
		old := addonstest.Input(c.T, addonstest.TwoWorkers+"addons: {"+c.inherited+"}")
		in.Stored.Inherited = old.Cluster.Cluster
	}

	all := component.List{localstorage.Component(), metallb.Component(), traefik.Component(),
		runtime.ClassesComponent(), addons.RemovalComponent()}
	if c.withDNS {
		all = append(all, dns.Component())
	}

	var steps []plan.Step
	for _, one := range all {
		more, findings := one.Steps(in)
		if len(findings) > 0 {
			c.Fatal(findings)
		}
		steps = append(steps, more...)
	}

	if findings := patches.Apply(in.Cluster, steps, nil); len(findings) > 0 {
		c.Fatal(findings)
	}

	for _, s := range steps {
		for _, r := range s.Resources {
			e, err := resource.Encode(r)
			if err == nil {
				r, err = kinds.Decode(e)
			}
			if err != nil {
				c.Fatal(err)
			}
			list = append(list, r)
		}
	}
	return list
}

// plan returns the changes, warnings and refusals, one per line.
func (c addonCluster) plan(fields string) string {
	c.Helper()
	var lines []string
	for _, r := range c.resources(fields) {
		o, err := r.Observe(c.Context(), c.env)
		if err != nil {
			c.Fatalf("%s: %v", r.ID(), err)
		}
		lines = append(lines, o.Warning, o.Blocked)
		for _, change := range r.Diff(o) {
			lines = append(lines, r.ID().String()+": "+change.String())
		}
	}
	return strings.Join(slices.DeleteFunc(lines, func(line string) bool { return line == "" }), "\n")
}

// apply checks that the plan contains the phrases, applies it, and checks that the next plan is empty.
func (c addonCluster) apply(fields string, phrases ...string) {
	c.Helper()
	planned := c.plan(fields)
	for _, phrase := range phrases {
		if !strings.Contains(planned, phrase) {
			c.Errorf("the plan for {%s} lacks %q:\n%s", fields, phrase, planned)
		}
	}

	for _, r := range c.resources(fields) {
		if err := resource.Ensure(c.Context(), c.env, r); err != nil {
			c.Fatalf("%s: %v", r.ID(), err)
		}
	}

	if left := c.plan(fields); left != "" {
		c.Errorf("the second plan for {%s} is not empty:\n%s", fields, left)
	}
}

func (c addonCluster) client() *kube.Client {
	c.Helper()
	client, err := c.api.Open(c.Context(), c.env)
	if err != nil {
		c.Fatal(err)
	}
	return client
}

// put creates objects without Kubewright's labels.
func (c addonCluster) put(objects ...string) (refs []kube.Ref) {
	c.Helper()
	for _, text := range objects {
		u := &unstructured.Unstructured{}
		err := yaml.Unmarshal([]byte(text), &u.Object)
		if err == nil {
			_, err = c.client().Apply(c.Context(), u, false)
		}
		if err != nil {
			c.Fatal(err)
		}
		refs = append(refs, kube.RefOf(u))
	}
	return refs
}

func (c addonCluster) expect(exists bool, refs ...kube.Ref) {
	c.Helper()
	for _, r := range refs {
		live, err := c.client().Get(c.Context(), r)
		if err != nil && !kube.IsNotFound(err) {
			c.Fatal(err)
		}
		if got := err == nil && live.GetDeletionTimestamp() == nil; got != exists {
			c.Errorf("%s exists: %t", r, got)
		}
	}
}
