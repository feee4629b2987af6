package manifests_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

// scenarios run against the fake API here, and against a real API server in TestRealAPIServer.
var scenarios = map[string]func(*site){
	"lifecycle": lifecycle, "secrets": secrets, "move": move, "rename": rename, "left-behind": leftBehind,
	"proof": deletionNeedsProof, "unreadable": unreadableEntry, "owners": otherOwners, "duplicates": duplicates,
	"create-once": createOnce, "hand-over": handOver, "interrupted": interrupted, "missing": missingPrerequisites,
	"finalizers": finalizers, "exported": exported, "secret-values": secretValues, "re-created": recreated,
	"old-record": oldRecord, "empty-file": emptyFile, "operator": operatorsClaims, "scale-down": scaleDown,
	"kustomize": kustomized, "old-owner": oldOwner,
}

func TestScenarios(t *testing.T) {
	for name, scenario := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, env, api := kubeapitest.Start(t)
			scenario(newSite(t, env, api, name))
		})
	}
}

func lifecycle(s *site) {
	const namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: $NS-2}}"
	const inner = "{apiVersion: v1, kind: ConfigMap, metadata: {name: inner, namespace: $NS-2}}"
	rest := []string{thing("v1", "size: 1"), inner, storageClass, definition(sizeField, "v1"), namespace}
	s.list("shop", append(rest, configMap("a", "one"))...)
	s.wantText(s.status(), "shop is not-applied")
	s.wantPlan("Thing $NS/t: absent → present", "ConfigMap $NS-2/inner: absent → present",
		"StorageClass $NS: absent → present", "!blocked", "!not exist", "!not have")
	s.apply()
	s.wantPresent(rest...)

	s.patch(configMap("a", ""), "{data: {k: drift, other: kept}}")
	s.delete(storageClass)
	s.wantPlan("ConfigMap $NS/a: data.k: drift → one", "StorageClass $NS: absent → present", "!other", "!Thing")
	s.apply()
	s.wantText(s.live(configMap("a", "")), `"k":"one"`, `"other":"kept"`, `"kubewright.dev/manifest":"shop"`)

	s.list("shop", definition(sizeField, "v1"), namespace, configMap("a", "two"))
	s.wantPlan("data.k: one → two", "Thing $NS/t: present → deleted", "StorageClass $NS: present → deleted",
		"ConfigMap $NS-2/inner: present → deleted (manifest shop no longer lists it)")
	s.apply()
	s.wantAbsent(thing("v1", ""), storageClass, inner)

	s.unlist("shop")
	s.wantPlan("ConfigMap $NS/a: present → deleted", "Namespace $NS-2: managed → left behind",
		"CustomResourceDefinition things.$NS.test: managed → left behind")
	s.apply()
	s.wantAbsent(configMap("a", ""), record("shop"))
	s.wantPresent(namespace, definition(sizeField, "v1"))
}

func secrets(s *site) {
	secret := func(data string) string {
		return "{apiVersion: v1, kind: Secret, metadata: {name: s, annotations: {copy: '{\"was\": \"" + data +
			"\"}'}}, stringData: {" + data + "}}"
	}

	s.put(`{apiVersion: v1, kind: Secret, metadata: {name: s, annotations: ` +
		`{kubectl.kubernetes.io/last-applied-configuration: hunter0}}, data: {a: aHVudGVyMA==}}`)
	s.list("shop", secret("a: hunter1, b: hunter2"))
	s.wantPlan("Secret $NS/s: data.a: (not shown) → (changed, not shown)", "!hunter", "!aHVudGVy")
	s.apply()
	s.list("shop", secret("a: hunter3"))
	s.wantPlan("data.a", "data.b: (not shown) → none", "!hunter", "!aHVudGVy")
	s.apply()
	s.wantText(s.live(secret("")), `"data":{"a":"aHVudGVyMw=="}`)
	s.list("shop", secret("pin: 123456"))
	s.wantPlan("blocked: shop.yaml:1: Secret $NS/s: stringData.pin must be a string", "!123456")
}

// secretValues changes secrets that are not in a Secret.
func secretValues(s *site) {
	objects := func(v string) []string {
		return []string{
			strings.Replace(deployment("a", ""), "image: i,", "image: i, args: [--db-password="+v+", --level="+v[6:]+
				"], env: [{name: AWS_SECRET_ACCESS_KEY, value: "+v+"}, {name: DB_PASS, value: "+v+"}],", 1),
			"{apiVersion: v1, kind: ConfigMap, metadata: {name: c}, data: {SECRET_KEY_BASE: " + v + ", " +
				"DATABASE_URL: 'postgres://shop:" + v + "@db/shop'}}",
		}
	}

	s.list("shop", objects("hunter1")...)
	s.apply()
	s.list("shop", objects("hunter2")...)
	s.wantPlan("env[AWS_SECRET_ACCESS_KEY].value", "env[DB_PASS].value", "data.SECRET_KEY_BASE", "data.DATABASE_URL",
		"--level=2", "!hunter")
}

// The output of "kubectl get" has the revision that the Deployment controller maintains.
func exported(s *site) {
	s.list("shop", strings.Replace(deployment("a", ""), "name: web", "name: web, resourceVersion: '5', "+
		"annotations: {deployment.kubernetes.io/revision: '7'}", 1))
	s.apply()
	s.patch(deployment("a", ""), "{metadata: {annotations: {deployment.kubernetes.io/revision: '1'}}}")
	s.wantEmptyPlan()
}

func move(s *site) {
	s.list("from", configMap("a", "one"), configMap("b", "one"))
	s.apply()
	s.patch(configMap("b", ""), "{data: {other: kept}}")
	s.list("from", configMap("a", "one"))
	s.list("to", configMap("b", "one"))
	s.wantPlan("from → to", "!deleted", "!adopted")
	s.apply()
	s.wantText(s.live(configMap("b", "")), "kept")
	s.unlist("to")
	s.apply()
	s.wantAbsent(configMap("b", ""))
}

// The new entry has another default namespace, which a cluster-scoped object ignores. It is blocked at first.
func rename(s *site) {
	s.list("old", storageClass, configMap("dropped", "one"))
	s.apply()
	s.patch(storageClass, "{metadata: {labels: {other: kept}}}")
	s.unlist("old")
	s.list("new", storageClass, "{apiVersion: v1, kind: Mistake, metadata: {name: m}}").Namespace = "default"
	s.wantFailure("no kind Mistake in v1")
	s.wantPresent(record("old"))

	s.list("new", storageClass).Namespace = "default"
	s.apply()
	s.list("new", storageClass)
	s.wantPlan("!deleted")
	s.apply()
	s.wantText(s.live(storageClass), "kept", `"kubewright.dev/manifest":"new"`)
	s.wantAbsent(record("old"), configMap("dropped", ""))
}

func leftBehind(s *site) {
	const node = "{apiVersion: v1, kind: Node, metadata: {name: $NS, labels: {disk: ssd}}}"
	s.put("{apiVersion: v1, kind: Node, metadata: {name: $NS}}")
	s.put(configMap("theirs", "one"))
	kept := []string{node, configMap("theirs", "two"), configMap("controlled", "one"),
		"{apiVersion: v1, kind: ServiceAccount, metadata: {name: default}}",
		"{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: c}, spec: {accessModes: [ReadWriteOnce], " +
			"resources: {requests: {storage: 1Gi}}}}",
		"{apiVersion: v1, kind: PersistentVolume, metadata: {name: $NS}, spec: {accessModes: [ReadWriteOnce], " +
			"capacity: {storage: 1Gi}, hostPath: {path: /v}}}"}
	s.list("old", kept...)
	s.wantPlan("ConfigMap $NS/theirs: unmanaged → adopted", "data.k: one → two", "Node $NS: unmanaged → adopted",
		"!kubewright.dev")

	s.apply()
	s.unlist("old")
	s.list("new", kept...)
	s.apply()
	s.patch(configMap("controlled", ""),
		"{metadata: {ownerReferences: [{apiVersion: a.test/v1, kind: Owner, name: o, uid: u, controller: true}]}}")
	s.list("new", configMap("a", "one"))
	s.wantPlan("theirs: managed → left behind (it existed before", "Owner o controls it", "!→ deleted")
	s.apply()
	s.wantPresent(kept...)
	s.wantText(s.live(node), "ssd", "!kubewright.dev")
}

func deletionNeedsProof(s *site) {
	s.list("shop", configMap("replaced", "one"), configMap("relabelled", "one"), configMap("gone", "one"))
	s.apply()
	s.delete(configMap("gone", ""))
	s.delete(configMap("replaced", ""))
	s.put(configMap("replaced", "theirs"))
	s.patch(configMap("relabelled", ""), "{metadata: {labels: {kubewright.dev/manifest: other}}}")
	s.put("{apiVersion: v1, kind: ConfigMap, metadata: {name: copy, labels: {kubewright.dev/manifest: shop}}}")
	s.unlist("shop")
	s.wantPlan("record of manifest shop: present → absent", "!deleted")
	s.apply()
	s.wantPresent(configMap("replaced", ""), configMap("relabelled", ""), configMap("copy", ""))
}

// recreate deletes a ConfigMap of the entry shop, and applies a copy as a field manager.
func (s *site) recreate(name, manager string) {
	s.delete(configMap(name, ""))
	copied := s.decode(configMap(name+", labels: {kubewright.dev/manifest: shop}", "one"))
	if _, err := s.client.ApplyStrict(s.Context(), copied, manager, false); err != nil {
		s.Fatal(err)
	}
}

func recreated(s *site) {
	s.list("shop", configMap("exact", "one"), configMap("listed", "one"), configMap("repaired", "one"))
	s.apply()
	s.recreate("listed", "kubectl")
	s.delete(configMap("repaired", ""))
	s.wantPlan("listed: unmanaged → adopted")
	s.apply()
	s.recreate("exact", "kubewright-manifests")
	s.unlist("shop")
	s.wantPlan("exact: managed → left behind (it was deleted and re-created")
	s.apply()
	s.wantPresent(configMap("exact", ""), configMap("listed", ""))
	s.wantAbsent(configMap("repaired", ""))
}

// Records without UIDs exist in clusters.
func oldRecord(s *site) {
	s.list("shop", configMap("a", "one"), configMap("b", "one"), configMap("c", "one"))
	s.apply()
	s.patch(record("shop"), `{data: {record.json: '{"version":1,"applied":true,"objects":[`+
		`["v1","ConfigMap","$NS","a"],["v1","ConfigMap","$NS","b"],["v1","ConfigMap","$NS","c"]]}'}}`)
	s.wantPlan("record of manifest shop: outdated → up to date", "!ConfigMap")
	s.recreate("c", "kubectl")
	s.list("shop", configMap("a", "one"))
	s.apply()
	s.wantAbsent(configMap("b", ""))
	s.wantPresent(configMap("c", ""))
	s.wantText(s.live(record("shop")), s.uid(configMap("a", "")))
}

func unreadableEntry(s *site) {
	s.list("a", configMap("a", "one"), configMap("moved", "one"))
	s.list("removed", configMap("r", "one"))
	s.apply()
	s.unlist("removed")
	s.list("a", configMap("a", "two"))
	s.list("broken", configMap("moved", "one"), "{unclosed")
	s.wantPlan("finding: manifest broken: broken.yaml:", "one → two", "!deleted")
	if err := s.run(); err != nil {
		s.Fatal(err)
	}
	s.wantPresent(configMap("moved", ""), configMap("r", ""))
}

func otherOwners(s *site) {
	const release = "{apiVersion: v1, kind: Secret, metadata: {name: r.v1, labels: {owner: helm, name: r}}}"
	s.put("{apiVersion: v1, kind: ConfigMap, metadata: {name: ours, labels: {kubewright.dev/component: dns}}}")
	s.put("{apiVersion: v1, kind: ConfigMap, metadata: {name: helms, annotations: " +
		"{meta.helm.sh/release-name: r, meta.helm.sh/release-namespace: $NS}}}")
	s.put(release)
	s.list("shop", configMap("fine", "one"), configMap("ours", "one"), configMap("helms", "one"), record("x"))
	s.wantFailure("shop.yaml:3: ConfigMap $NS/ours: it belongs to Kubewright's component dns",
		"shop.yaml:5: ConfigMap $NS/helms: it belongs to the Helm release $NS/r", "its name is reserved")
	s.wantAbsent(configMap("fine", ""), record("shop"))
	s.delete(release)
	s.list("shop", configMap("helms", "one"))
	s.wantPlan("adopted")
}

func duplicates(s *site) {
	s.list("a", configMap("c", "one"), storageClass)
	s.list("b", configMap("c", "one"))
	s.wantPlan("a.yaml:1: ConfigMap $NS/c is also listed at b.yaml:1", "b.yaml:1: ConfigMap $NS/c is also listed")
	s.list("b", configMap("c", "one"), storageClass).Namespace = "default"
	s.wantPlan("a.yaml:3: StorageClass $NS is also listed at b.yaml:3", "!ConfigMap")
}

func createOnce(s *site) {
	s.put(configMap("existing", "theirs"))
	s.list("flux", configMap("a", "one"), configMap("b", "one"), configMap("existing", "one")).CreateOnce = true
	s.wantPlan("ConfigMap $NS/a: absent → present", "!existing")
	s.apply()
	s.wantText(s.live(configMap("existing", "")), "theirs", "!kubewright.dev")
	s.delete(configMap("a", ""))
	s.list("flux", configMap("a", "two"), configMap("c", "one")).CreateOnce = true
	s.wantEmptyPlan()
	s.wantText(s.status(), "flux is ready")
	s.unlist("flux")
	s.apply()
	s.wantPresent(configMap("b", ""))
	s.wantAbsent(record("flux"))
}

func handOver(s *site) {
	s.list("shop", configMap("a", "one"), configMap("b", "one"), configMap("c", "one"))
	s.list("other", configMap("o", "one"), configMap("moved", "one"))
	s.apply()
	s.delete(configMap("c", ""))
	s.list("other", configMap("o", "one"))
	s.list("shop", configMap("a", "two"), configMap("c", "one"), configMap("moved", "one")).CreateOnce = true
	s.wantPlan("managed → handed over", "!two", "!→ deleted", "!absent")
	s.apply()
	s.unlist("shop")
	s.apply()
	s.wantPresent(configMap("b", ""), configMap("moved", ""))
	s.wantAbsent(configMap("c", ""))
	s.wantText(s.live(configMap("a", "")), `"k":"one"`)
}

// Objects that a failed run created are pruned like any others.
func interrupted(s *site) {
	s.list("shop", "{apiVersion: v1, kind: Node, metadata: {name: $NS}}", configMap("a", "one")).Timeout = "1s"
	s.wantFailure("shop.yaml:1: Node $NS: the cluster has no such node (retried for 1s)")
	s.wantText(s.status(), "shop is failed: shop.yaml:1")
	s.wantPresent(configMap("a", ""))
	s.list("shop", configMap("b", "one"))
	s.apply()
	s.wantAbsent(configMap("a", ""))
	s.wantText(s.status(), "shop is ready")
}

func missingPrerequisites(s *site) {
	s.list("shop", configMap("a", "one")).Namespace = "nowhere"
	s.wantPlan("its namespace does not exist yet", "!blocked")
	s.wantFailure("shop.yaml:1: ConfigMap nowhere/a: namespace nowhere does not exist")
	s.list("shop", thing("v1", "")).Timeout = "1s"
	s.wantPlan("the cluster does not have this kind yet", "!blocked")
	s.wantFailure("shop.yaml:1: Thing $NS/t: the API server has no kind Thing in $NS.test/v1; install its")
	s.list("shop", "{apiVersion: networking.k8s.io/v1beta1, kind: Ingress, metadata: {name: i}}")
	s.wantPlan("blocked: shop.yaml:1", "use apiVersion networking.k8s.io/v1")
}

// A controller stays until the custom resources that it must finalize are gone.
func finalizers(s *site) {
	s.list("shop", definition(sizeField, "v1"), thing("v1", ""), deployment("a", ""))
	s.apply()
	s.patch(thing("v1", ""), "{metadata: {finalizers: [a.test/cleanup]}}")
	s.list("shop", definition(sizeField, "v1")).Timeout = "2s"
	s.wantFailure("Thing $NS/t is being deleted", "a.test/cleanup")
	s.wantPresent(deployment("a", ""))
}

// A changed value gives the generated ConfigMap another name, and the old one is pruned.
func kustomized(s *site) {
	s.list("base", configMap("a", "one"))
	s.unlist("base")
	const overlay = "resources: [base.yaml]\nnamePrefix: x-\nconfigMapGenerator: [{name: g, literals: [k=one]}]"
	s.list("kustomization", overlay).Path = "."
	s.apply()
	s.wantPresent(configMap("x-a", ""))
	s.list("kustomization", strings.Replace(overlay, "one", "two", 1)).Path = "."
	s.wantPlan("ConfigMap $NS/x-g-", "absent → present", "present → deleted", "!x-a")
	s.apply()
	s.list("kustomization", "resources: [gone.yaml]").Path = "."
	s.wantPlan("gone.yaml: no such file", "!deleted")
}

// An export names owners by the UIDs that they had in another cluster.
func oldOwner(s *site) {
	owner := configMap("owner", "one")
	s.put(owner)
	owned := configMap("owned, "+s.ownedBy(owner), "one")
	s.list("shop", owned)
	s.apply()
	const refused = "shop.yaml:1: ConfigMap $NS/owned: its owner ConfigMap $NS/owner does not exist with that UID"
	s.delete(owner)
	s.wantPlan("blocked: " + refused)
	s.delete(owned)
	s.put(owner)
	s.wantFailure(refused)
	s.wantAbsent(owned)
}
