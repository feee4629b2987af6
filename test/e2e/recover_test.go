package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource/kube/objectrecovery"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// recoverCluster is a cluster on one host with 4 GB of memory, whose cluster file has no backup setting.
type recoverCluster struct{ operator }

// TestRecover deletes objects and namespaces, and recovers them from backups.
func TestRecover(t *testing.T) {
	f := newFixture(t, "recover")
	f.machines(t, "up", "--count", "1", "--memory", "4G")
	c := recoverCluster{newOperator(t, f, "")}
	c.writeFile(t, "shop/namespace.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}")
	c.writeFile(t, "shop/declared.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: declared}, data: {a: b}}")
	c.writeFile(t, "cluster.yaml", c.oneNodeFile(t)+"manifests: [{name: shop, path: shop, namespace: shop}]\n")
	c.must(t, "apply", "--yes")

	if c.runParts(t, part{"create workloads", c.createWorkloads}) {
		c.runParts(t, part{"namespace", c.recoverNamespace}, part{"manifest", c.checkManifest},
			part{"single objects", c.recoverSingleObjects}, part{"lost volume", c.recoverWithoutVolume})
	}
	c.runParts(t, part{"many objects", c.compareWithKubectl}, part{"large namespace", c.recoverLargeNamespace})
}

const (
	widgetDefinition = `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
  metadata: {name: widgets.example.com}, spec: {group: example.com, scope: Namespaced,
  names: {kind: Widget, plural: widgets}, versions: [{name: v1, served: true, storage: true,
  schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`
	retainedVolume = `{apiVersion: v1, kind: PersistentVolume, metadata: {name: %[1]s}, spec: {capacity: {storage: 1Mi},
  accessModes: [ReadWriteOnce], hostPath: {path: /srv/%[1]s, type: DirectoryOrCreate}}}`
	ownedObject = `{apiVersion: %s, kind: %s, metadata: {name: %s,
  ownerReferences: [{apiVersion: example.com/v1, kind: Widget, name: parent, uid: %s, controller: %t}]}}`
	// databaseFiles is the volume as the StatefulSet's container sees it.
	databaseFiles = "/proc/$(pgrep -f '^/testserver serve 5432')/root/data"
)

// declare applies YAML to the namespace shop.
func (c recoverCluster) declare(t *testing.T, objects string) {
	t.Helper()
	c.on(t, "m1", kubectl+"-n shop apply -f - <<'END'\n"+objects+"\nEND")
}

// has checks a JSONPath of objects in the namespace shop.
func (c recoverCluster) has(t *testing.T, objects, path, want string) {
	t.Helper()
	if got := c.kube(t, "-n shop get --ignore-not-found "+objects+" -o jsonpath='"+path+"'"); got != want {
		t.Errorf("%s of %s = %q; want %q", path, objects, got, want)
	}
}

// recover runs "backup recover" without a prompt, checks its exit code, and returns its result.
func (c recoverCluster) recover(t *testing.T, wantCode int, args ...string) (result operation.ObjectRecovery) {
	t.Helper()
	r := c.run(t, append([]string{"backup", "recover", "--yes", "--output", "json"}, args...)...)
	if err := json.Unmarshal([]byte(r.stdout), &result); err != nil || r.code != wantCode {
		t.Fatalf("backup recover %v exits with %d; want %d:\n%s%+v", args, r.code, wantCode, r.stderr,
			result.Failed[:min(5, len(result.Failed))])
	}
	return result
}

// wantSkipped checks the reason for an object such as "Job migration".
func wantSkipped(t *testing.T, r operation.ObjectRecovery, object string, want objectrecovery.Reason) {
	t.Helper()
	got := lists.First(r.Skipped, func(o objectrecovery.Object) bool { return o.Kind+" "+o.Name == object })
	if got.Reason != want {
		t.Errorf("%s is skipped as %q; want %q", object, got.Reason, want)
	}
}

func (c recoverCluster) awaitWorkloads(t *testing.T) {
	t.Helper()
	for _, workload := range []string{"deployment/web", "daemonset/agent", "statefulset/db"} {
		c.kube(t, "-n shop rollout status --timeout=2m "+workload)
	}
	c.kube(t, "-n shop wait --timeout=2m --for=condition=Ready pod/bare")
	c.kube(t, "-n shop wait --timeout=2m --for=jsonpath={.status.ready}=1 job/running")
}

func (c recoverCluster) createWorkloads(t *testing.T) {
	c.declare(t, widgetDefinition+"\n---\n"+fmt.Sprintf(retainedVolume, "used"))
	c.kube(t, "wait --for=condition=Established crd/widgets.example.com")
	c.declare(t, strings.ReplaceAll(must(t, "cat", filepath.Join("testdata", "recover.yaml")), "IMAGE",
		c.testserver(t, "m1")))
	parent := c.kube(t, "-n shop get widget/parent -o jsonpath={.metadata.uid}")
	c.declare(t, strings.Join([]string{
		fmt.Sprintf(ownedObject, "example.com/v1", "Widget", "owned", parent, false),
		fmt.Sprintf(ownedObject, "example.com/v1", "Widget", "controlled", parent, true),
		fmt.Sprintf(ownedObject, "v1", "Secret", "generated", parent, true),
	}, "\n---\n"))

	c.awaitWorkloads(t)
	c.kube(t, "-n shop wait --timeout=2m --for=condition=Complete job/migration")
	c.on(t, "m1", "echo balanced >"+databaseFiles+"/books")
	c.declare(t, fmt.Sprintf(retainedVolume, "empty")) // a new claim would get this one
	c.must(t, "backup", "now")
}

func (c recoverCluster) recoverNamespace(t *testing.T) {
	const webAddress = "-n shop get service/web -o jsonpath={.spec.clusterIP}"
	address := c.kube(t, webAddress)
	c.kube(t, "delete namespace shop")
	c.kube(t, "create service nodeport squatter --tcp=80 --node-port=30081")

	if r := c.run(t, "backup", "recover", "namespace/shop"); r.code != 2 || !strings.Contains(r.stderr, "--yes") {
		t.Errorf("without a terminal and --yes, backup recover exits with %d:\n%s", r.code, r.stderr)
	}
	preview := c.must(t, "backup", "recover", "namespace/shop", "--dry-run")
	testlog.Print(t, preview)
	mentions(t, preview, c.listBackups(t)[0].Name, " ago ", "ClusterRole edit to User jane", "volume used back",
		"node port 30081 changes")
	c.has(t, "namespace/shop", "{.metadata.name}", "")

	result := c.recover(t, 0, "namespace/shop")
	wantSkipped(t, result, "RoleBinding jane", objectrecovery.RoleBinding)
	wantSkipped(t, result, "Job migration", objectrecovery.Finished)
	wantSkipped(t, result, "Widget controlled", objectrecovery.Controlled)
	c.has(t, "rolebinding/jane job/migration widget/controlled", "{..name}", "")

	c.awaitWorkloads(t)
	mentions(t, c.on(t, "m1", "cat "+databaseFiles+"/books"), "balanced")
	c.has(t, "serviceaccount/default", "{.automountServiceAccountToken} {.imagePullSecrets[0].name}", "false registry")
	c.has(t, "configmap/settings secret/password widget/parent", "{..colour} {..is} {..size}", "green c3dvcmRmaXNo 3")
	c.has(t, "widget/owned secret/generated", "{..ownerReferences[0].uid}", strings.TrimSpace(
		strings.Repeat(c.kube(t, "-n shop get widget/parent -o jsonpath={.metadata.uid}")+" ", 2)))
	c.kube(t, "-n shop get ingress/web hpa/web pdb/web quota/pods service/headless service/external service/balanced")
	if now := c.kube(t, webAddress); now != address {
		t.Errorf("the Service web has the address %s; want %s as before", now, address)
	}
	noError(t, poll(t, time.Minute, "the node port", func() error {
		_, err := fetchURL(t, "http://"+c.address(t, "m1")+":30080/hostname", "")
		return err
	}))
	c.kube(t, "-n shop create job now --from=cronjob/yearly")
	c.kube(t, "-n shop wait --timeout=2m --for=condition=Complete job/now")
	c.eventually(t, "the token to work", "kubectl --kubeconfig=/dev/null --server=https://"+c.address(t, "m1")+
		":6443 --certificate-authority=/etc/kubernetes/pki/ca.crt auth whoami --token=$("+kubectl+
		"-n shop get secret/robot-token -o jsonpath={.data.token} | base64 -d)", "shop:robot")

	// A second run finds all objects, including the NodePort Services.
	again := c.recover(t, 0, "namespace/shop", "--role-bindings")
	wantSkipped(t, again, "Service port", objectrecovery.Exists)
	if len(again.Recovered) != 1 || again.Recovered[0].Name != "jane" {
		t.Errorf("the second run recovers %+v; want only the role binding", again.Recovered)
	}
}

// checkManifest checks that the recovered objects of a manifest need no apply, and are still pruned.
func (c recoverCluster) checkManifest(t *testing.T) {
	c.nothing(t, "after a recovery")
	c.writeFile(t, "shop/declared.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: renamed}}")
	c.must(t, "apply", "--yes")
	c.has(t, "configmap/declared", "{.metadata.name}", "")
}

func (c recoverCluster) recoverSingleObjects(t *testing.T) {
	c.kube(t, "-n shop delete statefulset/db --cascade=foreground")
	c.kube(t, "wait --for=jsonpath={.status.phase}=Released pv/used")
	testlog.Print(t, c.must(t, "backup", "recover", "sts/db", "--namespace", "shop", "--yes"))
	c.awaitWorkloads(t)
	mentions(t, c.on(t, "m1", "cat "+databaseFiles+"/books"), "balanced")

	c.recover(t, 0, "job/migration", "--namespace", "shop")
	c.kube(t, "-n shop wait --timeout=2m --for=condition=Complete job/migration")
}

func (c recoverCluster) recoverWithoutVolume(t *testing.T) {
	c.kube(t, "-n shop delete statefulset/db --cascade=foreground")
	c.kube(t, "delete pv/used")
	result := c.recover(t, 1, "namespace/shop")
	wantSkipped(t, result, "PersistentVolumeClaim data-db-0", objectrecovery.VolumeLost)
	wantSkipped(t, result, "StatefulSet db", objectrecovery.NeedsVolume)
	c.has(t, "statefulset/db pvc/data-db-0", "{..name}", "")

	c.recover(t, 0, "statefulset/db", "--namespace", "shop", "--empty-volumes")
	c.awaitWorkloads(t)
	c.has(t, "pvc/data-db-0", "{.spec.volumeName}", "empty")

	// Follow the advice for a deleted volume whose storage still has the data.
	c.kube(t, "-n shop delete statefulset/db --cascade=foreground")
	c.recover(t, 0, "persistentvolume/used")
	c.recover(t, 0, "statefulset/db", "--namespace", "shop")
	c.awaitWorkloads(t)
	mentions(t, c.on(t, "m1", "cat "+databaseFiles+"/books"), "balanced")
}

// compareWithKubectl logs how long kubectl and a recovery take to create the same small objects.
func (c recoverCluster) compareWithKubectl(t *testing.T) {
	const count = 300
	c.kube(t, "create namespace many")
	c.on(t, "m1", fmt.Sprintf(`for i in $(seq %d); do echo "{apiVersion: v1, kind: ConfigMap, metadata: {name: c$i}, `+
		`data: {a: b}}"; echo ---; done | sed '1i ---' >/root/many.yaml`, count))
	start := time.Now()
	c.kube(t, "-n many create -f /root/many.yaml")
	byKubectl := time.Since(start)
	c.must(t, "backup", "now")
	c.kube(t, "delete namespace many")

	start = time.Now()
	c.must(t, "backup", "open", "--", "true")
	opening := time.Since(start)
	start = time.Now()
	result := c.recover(t, 0, "namespace/many")
	byRecovery := time.Since(start)
	testlog.Printf(t, "%d objects: kubectl create %.1fs, backup recover %.1fs (%.1f times), backup open alone %.1fs",
		count, byKubectl.Seconds(), byRecovery.Seconds(), byRecovery.Seconds()/byKubectl.Seconds(), opening.Seconds())

	if got := lists.Count(result.Recovered, func(o objectrecovery.Object) bool {
		return o.Kind == "ConfigMap"
	}); got != count {
		t.Errorf("recovered %d ConfigMaps; want %d", got, count)
	}
}
