package volume

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func set(name, spec string) string {
	return fmt.Sprintf(`{apiVersion: apps/v1, kind: StatefulSet, metadata: {namespace: shop, name: %s},
 spec: {volumeClaimTemplates: [{metadata: {name: d}}], %s}}`, name, spec)
}

// start returns a cluster in which each bound claim has a volume of the same name.
func start(t *testing.T) (*kubetest.API, *resource.Env, *kube.Client) {
	t.Helper()
	a, env, api := kubeapitest.Start(t)
	const config, database = "{apiVersion: v1, kind: ConfigMap, name: config}", "{apiVersion: a.io/v1, kind: DB, name: db}"
	for _, c := range [][3]string{
		{"shop", "plain"}, {"shop", "d-cache-0"}, {"shop", "d-cache-1"}, {"shop", "d-cache-other-0"},
		{"shop", "d-safe-0"}, {"shop", "chained", config},
		{"shop", "odd", "{apiVersion: v1, kind: Secret, name: a/b}, {apiVersion: no.io/v1, kind: Gone, name: a}"},
		{"team", "elsewhere", config},
	} {
		a.Put(fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolumeClaim,
 metadata: {namespace: %s, name: %s, ownerReferences: [%s]}, spec: {volumeName: %[2]s}}`, c[0], c[1], c[2]))
		a.Put(fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolume,
 metadata: {name: %s, annotations: {pv.kubernetes.io/provisioned-by: a}},
 spec: {persistentVolumeReclaimPolicy: Delete, claimRef: {namespace: %s, name: %[1]s}}}`, c[1], c[0]))
	}

	for _, object := range []string{
		set("cache", "replicas: 2, persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete, whenScaled: Delete}"),
		set("safe", "replicas: 1"),
		`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: copy, name: plain}, spec: {volumeName: plain}}`,
		`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: dbs.a.io},
 spec: {group: a.io, scope: Namespaced, names: {kind: DB, plural: dbs}, versions: [{name: v1}, {name: v2}]}}`,
		// These two own each other.
		`{apiVersion: v1, kind: ConfigMap, metadata: {namespace: shop, name: config, ownerReferences: [` + database + `]}}`,
		`{apiVersion: a.io/v1, kind: DB, metadata: {namespace: shop, name: db, ownerReferences: [` + config + `]}}`,
		`{apiVersion: v1, kind: Namespace, metadata: {name: team, ownerReferences: [{apiVersion: v1, kind: Node, name: a}]}}`,
	} {
		a.Put(object)
	}

	c, err := api.Open(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	return a, env, c
}

func retained(t *testing.T, c *kube.Client) string {
	t.Helper()
	volumes, err := c.List(t.Context(), volumeRef(""), RetainedLabel)
	if err != nil {
		t.Fatal(err)
	}

	var names []string
	for _, v := range volumes {
		policy, _, _ := unstructured.NestedString(v.Object, "spec", "persistentVolumeReclaimPolicy")
		if policy == "Retain" {
			names = append(names, v.GetName())
		}
	}
	return strings.Join(names, " ")
}

func TestRetainKeepsExactlyTheVolumesThatADeletionReleases(t *testing.T) {
	for deleted, want := range map[kube.Ref]string{
		claimRef("shop", "plain"): "plain",
		claimRef("copy", "plain"): "",
		claimRef("shop", "none"):  "",
		volumeRef("plain"):        "plain",
		volumeRef("none"):         "",
		setRef("shop", "cache"):   "d-cache-0 d-cache-1",
		setRef("shop", "safe"):    "",
		kube.NamespaceRef("team"): "elsewhere",
		kube.NodeRef("a"):         "elsewhere",
		kube.NodeRef("b"):         "",

		{APIVersion: "v1", Kind: "ConfigMap", Namespace: "shop", Name: "config"}:                    "chained",
		{APIVersion: "a.io/v2", Kind: "DB", Namespace: "shop", Name: "db"}:                          "chained",
		{APIVersion: "b.io/v1", Kind: "DB", Namespace: "shop", Name: "db"}:                          "",
		{APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinition", Name: "dbs.a.io"}: "chained",
	} {
		_, env, c := start(t)
		err := Retain(t.Context(), env, c, []kube.Ref{deleted})
		if got := retained(t, c); err != nil || got != want {
			t.Errorf("deleting %s retains %q, want %q: %v", deleted, got, want, err)
		}
	}
}

func deny(a *kubetest.API, method, suffix string) {
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if r.Method == method && strings.HasSuffix(r.URL.Path, suffix) {
			return &kubetest.Failure{Code: http.StatusForbidden, Message: "denied"}
		}
		return nil
	})
}

func TestRetainFailsIfAVolumeMayBeUnprotected(t *testing.T) {
	for _, request := range [][2]string{{"GET", "/persistentvolumeclaims"}, {"GET", "/statefulsets"},
		{"GET", "/persistentvolumes/d-cache-1"}, {"PATCH", "/persistentvolumes/d-cache-1"}} {
		a, env, c := start(t)
		deny(a, request[0], request[1])
		if err := Retain(t.Context(), env, c, []kube.Ref{setRef("shop", "cache")}); err == nil {
			t.Errorf("no error although %s fails", request)
		}
	}
}

func TestUnreadableOwnerRetainsInsteadOfBlocking(t *testing.T) {
	a, env, c := start(t)
	deny(a, "GET", "/dbs/db")
	err := Retain(t.Context(), env, c, []kube.Ref{setRef("shop", "safe")})
	if got := retained(t, c); err != nil || got != "chained" {
		t.Errorf("retained %q: %v", got, err)
	}
}

func TestFindNamesVolumesAndCommandsWithoutWriting(t *testing.T) {
	_, _, c := start(t)
	claims, err := Find(t.Context(), c, []kube.Ref{claimRef("shop", "plain"), claimRef("copy", "plain"),
		volumeRef("odd")})
	const want = "PersistentVolumeClaim copy/plain (not bound to a volume), " +
		"PersistentVolumeClaim shop/plain (its data stays in PersistentVolume plain), " +
		`PersistentVolume odd (its data stays on the storage)
To get the data of shop/plain back, run this before the claim is created again:
  kubectl wait pv plain --for=jsonpath='{.status.phase}'=Released && ` +
		`kubectl patch pv plain -p '{"spec":{"claimRef":{"uid":null}}}'
To delete that volume instead:
  kubectl patch pv plain -p '{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}'`
	if got := claims.String() + "\n" + claims.Remedy(); err != nil || got != want || retained(t, c) != "" {
		t.Errorf("the claims and their remedy are\n%s\nerror %v; want no volume retained yet, and\n%s", got, err, want)
	}
}

func TestScaledDownReturnsTheClaimsOfRemovedReplicas(t *testing.T) {
	_, _, c := start(t)
	for text, want := range map[string][]kube.Ref{
		set("cache", "replicas: 2"):                       nil,
		set("cache", "replicas: 1"):                       {claimRef("shop", "d-cache-1")},
		set("cache", "serviceName: a"):                    {claimRef("shop", "d-cache-1")},
		set("cache", "replicas: 2, ordinals: {start: 1}"): {claimRef("shop", "d-cache-0")},
		set("safe", "replicas: 0"):                        nil,
		set("new", "replicas: 0"):                         nil,

		set("cache", "replicas: 0, persistentVolumeClaimRetentionPolicy: {whenScaled: Retain}"): nil,
	} {
		var applied unstructured.Unstructured
		if err := yaml.Unmarshal([]byte(text), &applied); err != nil {
			t.Fatal(err)
		}
		if got, err := ScaledDown(t.Context(), c, &applied); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v: %v", text, got, want, err)
		}
	}
}
