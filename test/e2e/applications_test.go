package e2e

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// applications is a one-node cluster. Each test lists only its own manifests and charts, in its own namespace.
type applications struct {
	operator
	// busybox is the bundle's image, which the local storage add-on puts on the node.
	busybox string
}

// The add-ons of TestApplications. metrics-server is installed from its chart instead.
const (
	withAddons = "addons: {metricsServer: {disabled: true}, localStorage: {enabled: true}, " +
		"ingress: {enabled: true}}\n"
	withoutAddons = "addons: {metricsServer: {disabled: true}}\n"
)

// TestApplications installs, changes, breaks and removes manifests and charts, and then turns the add-ons off.
func TestApplications(t *testing.T) {
	f := newFixture(t, "apps")
	f.machines(t, "up", "--count", "1")
	a := applications{newOperator(t, f, ""), bundledImage(t, "library/busybox").Name}
	usePrivateStore(t)
	if !a.runParts(t, part{"create", a.createCluster}) && a.try(t, "m1", kubectl+"get node m1").ExitCode != 0 {
		return
	}

	a.runParts(t, part{"host ports", a.serveOnHostPorts}, part{"manifests", a.changeManifests},
		part{"broken manifests", a.breakManifests}, part{"public chart", a.usePublicChart},
		part{"killed hook", a.killDuringHook},
		part{"cloned release", a.cloneRelease}, part{"forgotten chart", a.forgetChart},
		part{"empty manifest file", a.emptyManifestFile}, part{"copied ConfigMap", a.copyCoreDNSConfig},
		part{"deletion protection", a.removeWhileProtected}, part{"copied file", a.refuseCopiedFile},
		part{"add-ons off", a.turnAddonsOff})
}

// declare writes the cluster file with the add-ons and the given manifests and charts.
func (a applications) declare(t *testing.T, entries string) {
	t.Helper()
	a.writeFile(t, "cluster.yaml", a.oneNodeFile(t)+withAddons+entries+"\n")
}

// converge applies the cluster file, checks that a second plan is empty, and returns the output of apply.
func (a applications) converge(t *testing.T) string {
	t.Helper()
	r := a.run(t, "apply", "--yes")
	if r.code != 0 {
		t.Fatalf("apply exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
	if second := a.run(t, "plan", "--detailed-exitcode"); second.code != 0 {
		t.Errorf("the second plan is not empty:\n%s%s", second.stdout, second.stderr)
	}
	return r.stdout + r.stderr
}

// shows checks the output of "kubectl get". A missing object gives no output.
func (a applications) shows(t *testing.T, args, want string) {
	t.Helper()
	if r := a.try(t, "m1", kubectl+"get --ignore-not-found "+args); r.ExitCode != 0 ||
		strings.Join(strings.Fields(r.Stdout), " ") != want {
		t.Errorf("kubectl get %s prints %q, want %q\n%s", args, r.Stdout, want, r.Stderr)
	}
}

// createCluster creates the cluster with the tutorial's application.
func (a applications) createCluster(t *testing.T) {
	for path, content := range readTutorial(t, "first-application.md", "").files {
		a.writeFile(t, path, strings.ReplaceAll(content, "docker.io/library/busybox:1.37.0", a.busybox))
	}
	a.declare(t, "manifests:\n- {name: web, path: web, namespace: web, timeout: 90s}")
	a.converge(t)
}

func (a applications) serveOnHostPorts(t *testing.T) {
	for _, site := range []string{"web.example.com", "gateway.example.com"} {
		var page string
		if err := poll(t, 20*time.Second, site, func() (err error) {
			page, err = fetchPage(t, a.address(t, "m1"), site)
			return err
		}); err != nil || !strings.Contains(page, "Hello from a volume") {
			t.Errorf("%s serves %q: %v", site, page, err)
		}
	}

	// Removing the entry keeps the data.
	a.declare(t, "")
	mentions(t, a.converge(t), "web/pages")
	a.shows(t, "-n web deployment/web service/web ingress/web httproute/web -o name", "")
	a.shows(t, "-n web namespace/web pvc/pages -o jsonpath='{.items[*].status.phase}{..deletionTimestamp}'",
		"Active Bound")
}

// shopObjects lists a custom resource before its definition, and the namespace last.
const shopObjects = `apiVersion: example.com/v1
kind: Widget
metadata: {name: first}
spec: {size: SIZE, color: green}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: v1
kind: Secret
metadata: {name: login}
stringData: {password: PASSWORD}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop}
`

// settingsObject returns a ConfigMap with one value.
func settingsObject(name, value string) string {
	return fmt.Sprintf("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s}\ndata: {value: %s}\n", name, value)
}

func (a applications) changeManifests(t *testing.T) {
	const oldPassword, newPassword = "xyzzy-before-1", "plugh-after-22"
	writeShop := func(size, password string) {
		a.writeFile(t, "shop/shop.yaml", strings.NewReplacer("SIZE", size, "PASSWORD", password).Replace(shopObjects))
	}
	writeShop("small", oldPassword)
	a.writeFile(t, "shop/drifts.yaml", settingsObject("drifts", "declared"))
	a.writeFile(t, "shop/leaves.yaml", "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: leaves}\n")
	a.writeFile(t, "seed.yaml", settingsObject("seed", "first"))
	a.declare(t, "manifests:\n- {name: seed, path: seed.yaml, namespace: shop, after: [shop], createOnce: true}\n"+
		"- {name: shop, path: shop, namespace: shop, timeout: 1m}")
	printed := a.converge(t)
	a.shows(t, "-n shop widget/first -o jsonpath={.spec.size}", "small")
	a.shows(t, "-n shop configmap/seed -o jsonpath={.data.value}", "first")
	a.shows(t, "-n shop serviceaccount/leaves -o name", "serviceaccount/leaves")

	// One plan has a changed field, a changed Secret, drift, and an object that left with the last file of its kind.
	writeShop("large", newPassword)
	noError(t, os.Remove(filepath.Join(a.dir, "shop/leaves.yaml")))
	a.writeFile(t, "seed.yaml", settingsObject("seed", "second"))
	a.kube(t, `-n shop patch configmap/drifts configmap/seed --type merge -p '{"data":{"value":"manual"}}'`)
	preview := a.must(t, "plan", "--full", "-o", "shop.plan")
	testlog.Print(t, "\n"+preview)
	mentions(t, preview, "shop/first", "size", "small", "large", "shop/login", "shop/drifts", "manual", "shop/leaves")
	if strings.Contains(preview, "shop/seed") {
		t.Error("the plan changes an object that is created once")
	}
	printed += preview + a.must(t, "plan", "--output", "json") +
		a.must(t, "apply", "--yes", "--output", "json", "shop.plan")
	a.shows(t, "-n shop widget/first -o jsonpath={.spec.size}", "large")
	a.shows(t, "-n shop secret/login -o jsonpath={.data.password}", encodeBase64(newPassword))
	a.shows(t, "-n shop configmap/drifts configmap/seed -o jsonpath={.items[*].data.value}", "declared manual")
	a.shows(t, "-n shop serviceaccount/leaves -o name", "")

	a.declare(t, "")
	printed += a.converge(t)
	a.shows(t, "-n shop widget/first secret/login configmap/drifts -o name", "")
	a.shows(t, "-n shop namespace/shop crd/widgets.example.com configmap/seed "+
		"-o jsonpath='{.items[*].metadata.name}{..deletionTimestamp}'", "shop widgets.example.com seed")

	a.writeFile(t, "printed", printed)
	for _, secret := range []string{oldPassword, newPassword, encodeBase64(oldPassword), encodeBase64(newPassword)} {
		// The home directory holds the journals of all runs.
		if r := run(t, "grep", "--recursive", "--fixed-strings", "--devices=skip", secret, a.home,
			filepath.Join(a.dir, "printed"), filepath.Join(a.dir, "shop.plan")); r.code != 1 {
			t.Errorf("a password is not masked:\n%s%s", r.stdout, r.stderr)
		}
	}
}

func encodeBase64(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// breakManifests checks that broken entries fail, and hinder neither other entries nor a repair of the cluster.
func (a applications) breakManifests(t *testing.T) {
	const working = "manifests:\n- {name: typo, path: typo.yaml}\n- {name: fine, path: fine.yaml}\n"
	a.writeFile(t, "typo.yaml", settingsObject("typo", "first"))
	a.writeFile(t, "fine.yaml", settingsObject("fine", "first"))
	a.declare(t, working)
	a.must(t, "apply", "--yes")

	a.writeFile(t, "typo.yaml", settingsObject("typo", "[unclosed"))
	a.writeFile(t, "fine.yaml", settingsObject("fine", "second"))
	a.writeFile(t, "refused.yaml", settingsObject("refused", "first")+
		"---\napiVersion: v1\nkind: Service\nmetadata: {name: refused}\nspec: {ports: [{port: 70000}]}\n")
	a.declare(t, working+"- {name: refused, path: refused.yaml, timeout: 30s}")
	a.kube(t, "-n kube-system delete deployment coredns --wait=false")
	r := a.run(t, "apply", "--yes")
	testlog.Print(t, "\n"+r.stdout+r.stderr)
	if r.code != 1 {
		t.Errorf("apply exits with %d, want 1", r.code)
	}
	mentions(t, r.stdout+r.stderr, "refused.yaml:6", "must be between 1 and 65535", "typo.yaml:")
	a.shows(t, "configmap/typo configmap/fine -o jsonpath={.items[*].data.value}", "first second")
	a.kube(t, "-n kube-system rollout status deployment/coredns --timeout=5s")
}

// turnAddonsOff removes the add-ons, and everything that the other tests left in the cluster file.
func (a applications) turnAddonsOff(t *testing.T) {
	const page = "cat /opt/local-path-provisioner/*_web_pages/index.html"
	a.writeFile(t, "cluster.yaml", a.oneNodeFile(t)+withoutAddons)
	mentions(t, a.converge(t), "will no longer be served", "will stay Pending")
	if err := poll(t, time.Minute, "the add-ons to be removed", func() error {
		left := a.kube(t, "get pods,deployments,daemonsets,services,ingressclasses,clusterroles -A -o name")
		if strings.Contains(left, "traefik") || strings.Contains(left, "local-path") {
			return fmt.Errorf("these objects exist:\n%s", left)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
	mentions(t, a.on(t, "m1", page), "Hello from a volume")
	a.must(t, "status")
}
