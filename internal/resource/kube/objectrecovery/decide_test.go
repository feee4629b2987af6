package objectrecovery

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
)

// parse parses the fields of a YAML flow mapping.
func parse(t *testing.T, fields string) *unstructured.Unstructured {
	t.Helper()
	u := &unstructured.Unstructured{}
	if err := yaml.Unmarshal([]byte("{"+fields+"}"), &u.Object); err != nil {
		t.Fatalf("%s: %v", fields, err)
	}
	return u
}

// saved returns an object of the namespace shop, such as "Job x". Its UID is its name.
func saved(t *testing.T, kindAndName, fields string) *candidate {
	t.Helper()
	kind, name, _ := strings.Cut(kindAndName, " ")
	version := map[string]string{"Job": "batch/v1", "StatefulSet": "apps/v1", "Deployment": "apps/v1",
		"RoleBinding": "rbac.authorization.k8s.io/v1", "Widget": "example.com/v1"}[kind]
	u := parse(t, fields)
	u.SetUID(types.UID(name))
	return &candidate{ref: kube.Ref{APIVersion: cmp.Or(version, "v1"), Kind: kind, Namespace: "shop", Name: name},
		saved: u}
}

func ownedBy(kind, name, controller string) string {
	return "metadata: {ownerReferences: [{apiVersion: v1, kind: " + kind + ", name: " + name + ", uid: " + name +
		", controller: " + controller + "}]}"
}

const (
	beingDeleted = `metadata: {deletionTimestamp: "2027-01-01T00:00:00Z"}`
	completedJob = `status: {conditions: [{type: Complete, status: "True"}]}`
	boundClaim   = "spec: {volumeName: pv}"
	setWithClaim = "spec: {volumeClaimTemplates: [{metadata: {name: data}}]}"
)

func TestSkipReasons(t *testing.T) {
	const recovered Reason = ""
	named := func(c *candidate) { c.named = true }
	live := func(fields string) func(*candidate) { return func(c *candidate) { c.live = parse(t, fields) } }
	for _, c := range []struct {
		object, fields string
		change         func(*candidate)
		want           Reason
	}{
		{"ConfigMap a", "", nil, recovered},
		{"ConfigMap a", "", live(""), Exists},
		{"ConfigMap a", "", live(beingDeleted), Terminating},
		{"ConfigMap a", beingDeleted, nil, Deleted},
		{"PersistentVolumeClaim a", beingDeleted, nil, recovered},
		{"ConfigMap kube-root-ca.crt", "", nil, Generated},
		{"Event a", "", nil, Generated},
		{"Endpoints a", "", nil, recovered},
		{"Endpoints a", "metadata: {labels: {endpoints.kubernetes.io/managed-by: endpoint-controller}}",
			nil, Generated},
		{"Widget a", "", func(c *candidate) { c.kindMissing = true }, KindMissing},

		{"RoleBinding a", "", nil, RoleBinding},
		{"RoleBinding a", "", named, recovered},
		{"RoleBinding a", "", live(""), Exists},
		{"RoleBinding kubewright:credential:0123456789abcdef", "", nil, Credential},
		{"RoleBinding kubewright:credential:0123456789abcdef", "", named, Credential},
		{"Secret a", "", func(c *candidate) { c.tokenWouldRevive = true }, RevokedToken},
		{"Secret a", "", func(c *candidate) { c.releaseInstalled = true }, Superseded},

		{"Job a", `status: {conditions: [{type: Suspended, status: "True"}]}`, nil, recovered},
		{"Job a", completedJob, nil, Finished},
		{"Job a", completedJob, named, recovered},
		{"Pod a", "status: {phase: Running}", nil, recovered},
		{"Pod a", "status: {phase: Failed}", nil, Finished},

		{"Pod a", ownedBy("ReplicaSet", "web", "true"), nil, Controlled},
		{"Widget a", ownedBy("Widget", "b", "true"), nil, Controlled},
		{"Widget a", ownedBy("Widget", "b", "true"), named, recovered},
		{"Widget a", ownedBy("Widget", "b", "false"), nil, recovered},
		{"Widget a", ownedBy("Pod", "b", "false"), nil, Controlled},
		{"Secret a", ownedBy("Widget", "b", "true"), nil, recovered},
		{"PersistentVolumeClaim data-db-0", ownedBy("StatefulSet", "db", "true"), nil, recovered},
		{"PersistentVolumeClaim data-db-0", ownedBy("Pod", "db-0", "true"), nil, recovered},
		{"PersistentVolumeClaim web-scratch", ownedBy("Pod", "web", "true"), nil, Controlled},

		{"ServiceAccount default", "automountServiceAccountToken: false", live("metadata: {uid: new}"), recovered},
		{"ServiceAccount default", "automountServiceAccountToken: false", live("metadata: {uid: default}"), Exists},
		{"ServiceAccount default", "automountServiceAccountToken: false", live("secrets: [{name: a}]"), Exists},
		{"ServiceAccount default", "", live("metadata: {uid: new}"), Exists},
		{"ServiceAccount other", "automountServiceAccountToken: false", live("metadata: {uid: new}"), Exists},
	} {
		object := saved(t, c.object, c.fields)
		if c.change != nil {
			c.change(object)
		}
		if got, _ := object.skipReason(Request{}); got != c.want {
			t.Errorf("skipReason(%s {%s}, live: %v) = %q; want %q", c.object, c.fields, object.live, got, c.want)
		}
	}
}

func TestClaimGetsItsVolumeOrIsSkippedWithItsCreators(t *testing.T) {
	const formerClaim = "claimRef: {namespace: shop, name: data-db-0, uid: old}"
	for volume, wantBack := range map[string]bool{
		"": false,
		"spec: {persistentVolumeReclaimPolicy: Retain, " + formerClaim + "}":                          true,
		"spec: {persistentVolumeReclaimPolicy: Retain, " + formerClaim + "}, " + beingDeleted:         false,
		"spec: {persistentVolumeReclaimPolicy: Delete, " + formerClaim + "}":                          false,
		"spec: {persistentVolumeReclaimPolicy: Delete, " + formerClaim + "}, status: {phase: Failed}": true,
		"spec: {persistentVolumeReclaimPolicy: Delete, claimRef: {namespace: shop, name: data-db-0}}": true,
		"spec: {persistentVolumeReclaimPolicy: Retain, claimRef: {namespace: bank, name: data-db-0}}": false,
		"spec: {persistentVolumeReclaimPolicy: Retain}":                                               true,
	} {
		for _, allowEmpty := range []bool{false, true} {
			claim := saved(t, "PersistentVolumeClaim data-db-0", boundClaim)
			if volume != "" {
				claim.volume = typed[corev1.PersistentVolume](parse(t, volume))
			}
			steps := decide(Request{EmptyVolumes: allowEmpty}, observation{candidates: []*candidate{
				claim, saved(t, "Widget operated", ""), saved(t, "StatefulSet d", setWithClaim),
				saved(t, "StatefulSet db", setWithClaim+", "+ownedBy("Widget", "operated", "false")),
			}})

			want := []Reason{VolumeLost, NeedsVolume, "", NeedsVolume}
			if wantBack || allowEmpty {
				want = make([]Reason, len(steps))
			}
			got := lists.Map(steps, func(s *step) Reason { return s.skip })
			if !slices.Equal(got, want) || steps[0].emptyVolume != (allowEmpty && !wantBack) {
				t.Errorf("volume {%s}, allowEmpty %t: reasons %q, emptyVolume %t; want %q", volume, allowEmpty, got,
					steps[0].emptyVolume, want)
			}
		}
	}
}

func TestReplacedClaimNamesItsFormerVolume(t *testing.T) {
	claim := saved(t, "PersistentVolumeClaim data", "spec: {volumeName: pv-former}")
	claim.volume = &corev1.PersistentVolume{}
	claim.live = parse(t, "spec: {volumeName: pv-empty}")
	s := decide(Request{}, observation{candidates: []*candidate{claim}})[0]
	if s.skip != Exists || !strings.Contains(s.message, "pv-former") {
		t.Errorf("the claim is skipped as %q with the message %q; want the name of its former volume", s.skip, s.message)
	}
}

func TestOrderOfCreation(t *testing.T) {
	want := []string{"Namespace shop", "ServiceAccount a", "Secret a", "PersistentVolumeClaim a", "Service b",
		"Service a", "Widget a", "Deployment a", "Pod a", "ResourceQuota a"}
	found := observation{addresses: map[string]string{clusterIP("10.96.0.5"): "bank/web"}}
	for _, name := range slices.Backward(want) {
		fields := map[string]string{"Service a": "spec: {clusterIPs: [10.96.0.5]}"}[name]
		found.candidates = append(found.candidates, saved(t, name, fields))
	}
	got := lists.Map(decide(Request{}, found), func(s *step) string { return s.ref.Kind + " " + s.ref.Name })
	if !slices.Equal(got, want) {
		t.Errorf("the order is %q; want %q", got, want)
	}
}

func TestUnreadableKindMakesTheRecoveryIncomplete(t *testing.T) {
	found := observation{unreadable: map[kube.Ref]error{{Kind: "Widget"}: errors.New("no webhook")}}
	if report := (&Recovery{steps: decide(Request{}, found)}).Report(); report.Complete() || len(report.Skipped) != 1 {
		t.Errorf("the report is %+v; want an incomplete one with the kind", report)
	}
}

func TestDependentsOf(t *testing.T) {
	root := saved(t, "StatefulSet db", setWithClaim+", "+ownedBy("Secret", "cycle", "false"))
	got := lists.Map(dependentsOf(root, []*candidate{root,
		saved(t, "PersistentVolumeClaim data-db-0", ""), saved(t, "PersistentVolumeClaim data-db-other-0", ""),
		saved(t, "PersistentVolumeClaim data-db-1", ownedBy("StatefulSet", "db", "true")),
		saved(t, "Secret cycle", ownedBy("PersistentVolumeClaim", "data-db-1", "false")), saved(t, "Secret other", ""),
	}), func(c *candidate) string { return c.ref.Name })
	if want := []string{"data-db-0", "data-db-1", "cycle"}; !slices.Equal(got, want) {
		t.Errorf("dependentsOf() = %q; want %q", got, want)
	}
}

func TestMergeOwnersKeepsTheCurrentController(t *testing.T) {
	current := []metav1.OwnerReference{{UID: "a", Controller: new(true)}, {UID: "b"}}
	merged := mergeOwners(current, []metav1.OwnerReference{{UID: "b"}, {UID: "c", Controller: new(true)}, {UID: "d"}})
	got := lists.Map(merged, func(o metav1.OwnerReference) types.UID { return o.UID })
	if want := []types.UID{"a", "b", "d"}; !slices.Equal(got, want) {
		t.Errorf("mergeOwners() = %q; want %q", got, want)
	}
}

func TestFindResource(t *testing.T) {
	resources := []metav1.APIResource{
		{Version: "v1", Kind: "Service", Name: "services", ShortNames: []string{"svc"}},
		{Group: "knative.dev", Version: "v2", Kind: "Service", Name: "services"},
	}
	const notFound = ""
	for name, version := range map[string]string{"svc": "v1", "Service": "v1", "services.knative.dev": "v2",
		"service.v2.knative.dev": "v2", "svc.knative.dev": notFound, "widget": notFound, ".knative.dev": notFound} {
		got, err := findResource(resources, name)
		if (err != nil) != (version == notFound) || (err == nil && got.Version != version) {
			t.Errorf("findResource(%q) = %s, %v; want %q", name, got.Version, err, version)
		}
	}
}
