package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// outcomeParts returns tests for a cluster with the workers m2 and m3, in which no Pod's state shows what is wrong.
// The caller must cancel the reboot and close the shop after each.
func (o operator) outcomeParts() []part {
	var parts []part
	for _, p := range []part{{"deleted Secret", o.rebootWithoutSecret},
		{"update breaks a DaemonSet", o.rebootBreaksDaemonSet},
		{"DaemonSet needs an evicted Pod", o.rebootBackendOfDaemonSet},
		{"Pod tolerates the cordon", o.rebootTolerantPod},
		{"blocked drain", o.rebootAgainstBudget},
		{"cluster-scoped controller", o.drainCustomPod},
		{"the user's cordon", o.rebootCordonedNode},
		{"Pods return before a taint", o.taintTolerantPods}} {
		parts = append(parts, part{p.name, func(t *testing.T) {
			path := filepath.Join(o.dir, "cluster.yaml")
			original := o.fileOf(t, "m1", "m2 m3")
			o.write(t, path, original+"rollout: {drainTimeout: 30s}\n")
			defer o.write(t, path, original)
			p.run(t)
		}})
	}
	return parts
}

// openShopOnM2 is like openShop, but lets no Pod start on m3.
func (o operator) openShopOnM2(t *testing.T, objects string, workloads ...string) {
	t.Helper()
	o.kube(t, "cordon m3")
	o.openShop(t, objects, workloads...)
	o.kube(t, "uncordon m3")
}

// withPodFields adds fields to the Pods of a shopDeployment, and to their container.
func withPodFields(deployment, pod, container string) string {
	return strings.Replace(deployment, "      containers:\n      - name: web\n",
		"      "+pod+"\n      containers:\n      - name: web\n        "+container+"\n", 1)
}

// shopDaemonSet returns the DaemonSet agent, with further fields for its Pods and their container.
func shopDaemonSet(pod, container string) string {
	return fmt.Sprintf(`---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent}
spec:
  selector: {matchLabels: {app: agent}}
  template:
    metadata: {labels: {app: agent}}
    spec:
      terminationGracePeriodSeconds: 1
      %s
      containers: [{name: main, image: "%s", imagePullPolicy: Never, args: [serve, "8080"], %s}]
`, pod, testImage, container)
}

func (o operator) bootID(t *testing.T, node string) string {
	t.Helper()
	return o.kube(t, "get node "+node+" -o jsonpath={.status.nodeInfo.bootID}")
}

func (o operator) kubeEquals(t *testing.T, args, want string) {
	t.Helper()
	if got := o.kube(t, args); got != want {
		t.Errorf("kubectl %s prints %q, want %q", args, got, want)
	}
}

func (o operator) rebootWithoutSecret(t *testing.T) {
	web := withPodFields(shopDeployment("web", testImage, 2, 0), "volumes: [{name: key, secret: {secretName: key}}]",
		"volumeMounts: [{name: key, mountPath: /key}]")
	o.openShopOnM2(t, "apiVersion: v1\nkind: Secret\nmetadata: {name: key}\n"+web, "deployment/web")
	o.kube(t, "-n shop delete secret key")
	w := o.watchShop(t, "m1", "127.0.0.1:6443", "web")

	o.exits(t, 1, "node reboot m2 --yes", "Deployment shop/web cannot move", `secret "key" not found`,
		"--allow Interruption=shop/web")
	o.must(t, "node", "reboot", "--cancel", "--yes")
	o.exits(t, 1, "node reboot m2 --yes", "Deployment shop/web is down to one ready replica",
		"--allow Interruption=shop/web")
	w.requireReady(t, 1)

	o.exits(t, 0, "node reboot m2 --yes --allow Interruption=shop/web", "Deployment shop/web is interrupted")
}

func (o operator) rebootBreaksDaemonSet(t *testing.T) {
	const create = "touch /srv/driver"
	o.on(t, "m2", create)
	o.on(t, "m3", create)
	o.openShop(t, shopDaemonSet("volumes: [{name: driver, hostPath: {path: /srv/driver, type: File}}]",
		"volumeMounts: [{name: driver, mountPath: /driver}]"), "daemonset/agent")
	before := o.bootID(t, "m3")

	for range 2 {
		r := o.run(t, "node", "reboot", "m2", "m3", "--yes", "--run", "rm /srv/driver")
		if r.code != 1 || !mentionsAll(r, "m2: test after the change", "DaemonSet shop/agent", "/srv/driver") {
			t.Errorf("the reboot exits with %d, want 1 because of the DaemonSet:\n%s%s", r.code, r.stdout, r.stderr)
		}
	}
	o.kubeEquals(t, "get node m2 -o jsonpath={.spec.unschedulable}", "true")
	if o.bootID(t, "m3") != before {
		t.Error("m3 has rebooted too")
	}

	o.on(t, "m2", create)
	o.kube(t, "-n shop rollout status --timeout=3m daemonset/agent")
	o.exits(t, 0, "node reboot m2 m3 --yes --run true")
}

func (o operator) rebootBackendOfDaemonSet(t *testing.T) {
	backend := withPodFields(shopDeployment("backend", testImage, 1, 0), "nodeSelector: {kubernetes.io/hostname: m2}",
		"ports: [{containerPort: 8080}]")
	const service = "---\napiVersion: v1\nkind: Service\nmetadata: {name: backend}\n" +
		"spec: {clusterIP: 10.96.0.77, selector: {app: backend}, ports: [{port: 8080}]}\n"
	agent := shopDaemonSet("", "readinessProbe: {tcpSocket: {host: 10.96.0.77, port: 8080}, periodSeconds: 1}")
	o.openShop(t, backend+service+agent, "deployment/backend", "daemonset/agent")

	// Without a kubelet, the Pods end abruptly and keep their UIDs.
	o.must(t, "node", "reboot", "m2", "--yes", "--run", "systemctl stop kubelet")
	o.eventually(t, "both agents", kubectl+"-n shop get daemonset agent -o jsonpath={.status.numberReady}", "2")
}

func (o operator) rebootTolerantPod(t *testing.T) {
	o.openShop(t, withPodFields(shopDeployment("operator", testImage, 1, 0),
		"tolerations: [{operator: Exists, effect: NoSchedule}]\n      nodeSelector: {kubernetes.io/hostname: m2}", ""),
		"deployment/operator")
	w := o.watchShop(t, "m1", "127.0.0.1:6443", "operator")

	o.exits(t, 0, "node reboot m2 --yes")
	w.stop()
	// The shutdown ends the Pod that has returned.
	if len(w.evicted) == 0 || len(w.evicted) > 2 {
		t.Errorf("%d Pods were disrupted, want one by the drain and at most one by the reboot", len(w.evicted))
	}
	o.kubeEquals(t, "-n shop get deployment operator -o jsonpath={.status.readyReplicas}", "1")
}

func (o operator) rebootAgainstBudget(t *testing.T) {
	job := "---\napiVersion: batch/v1\nkind: Job\nmetadata: {name: import}\nspec:\n  backoffLimit: 0\n" +
		"  template: {spec: {restartPolicy: Never, containers: [{name: main, image: \"" + testImage +
		"\", imagePullPolicy: Never, args: [serve, \"8080\"]}]}}\n"
	o.kube(t, "cordon m3")
	o.openShop(t, shopDeployment("web", testImage, 1, 0)+shopOthers("m2")+job, "deployment/web", "statefulset/database")
	o.eventually(t, "the Job's Pod", kubectl+"-n shop get job import -o jsonpath={.status.ready}", "1")
	o.kube(t, "uncordon m3")
	o.kube(t, "-n shop create poddisruptionbudget web --selector app=web --min-available 1")

	o.exits(t, 1, "node reboot m2 --yes", "PodDisruptionBudget shop/web", "lose their progress")
	o.kubeEquals(t, "-n shop get statefulset database -o jsonpath={.status.readyReplicas}", "1")
	o.kubeEquals(t, "-n shop get job import -o jsonpath={.status.ready}", "1")
}

func (o operator) drainCustomPod(t *testing.T) {
	o.openShop(t, fmt.Sprintf(`apiVersion: v1
kind: Pod
metadata:
  name: owned
  ownerReferences: [{apiVersion: v1, kind: Namespace, name: default, uid: %s, controller: true}]
spec:
  nodeName: m2
  containers: [{name: main, image: "%s", imagePullPolicy: Never, args: [serve, "8080"]}]
`, o.kube(t, "get namespace default -o jsonpath={.metadata.uid}"), testImage))
	o.kube(t, "-n shop wait --for=condition=Ready pod/owned")

	o.exits(t, 0, "node drain m2 --yes --timeout 1m", "Namespace shop/default has not recovered")
	o.must(t, "node", "uncordon", "m2")
}

func (o operator) rebootCordonedNode(t *testing.T) {
	o.kube(t, "label node m2 disk=ssd")
	o.openShop(t, withPodFields(shopDeployment("web", testImage, 2, 0), "nodeSelector: {disk: ssd}", ""),
		"deployment/web")
	o.kube(t, "cordon m2")
	w := o.watchShop(t, "m1", "127.0.0.1:6443", "web")

	o.exits(t, 1, "node reboot m2 --yes", "Deployment shop/web cannot move", "cannot be scheduled")
	w.requireReady(t, 1)
	o.kube(t, "uncordon m2")
	o.kube(t, "label node m2 disk-")
}

func (o operator) taintTolerantPods(t *testing.T) {
	const prefersM2 = `tolerations: [{operator: Exists, effect: NoSchedule},
        {operator: Exists, effect: PreferNoSchedule}]
      affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100,
        preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [m2]}]}}]}}`
	o.openShop(t, withPodFields(shopDeployment("web", testImage, 2, 3), prefersM2, ""), "deployment/web")
	w := o.watchShop(t, "m1", "127.0.0.1:6443", "web")

	path := filepath.Join(o.dir, "cluster.yaml")
	original := o.fileOf(t, "m1", "m2 m3")
	o.write(t, path, strings.Replace(original, "roles: [worker]", "roles: [worker], pool: gpu", 1)+
		"pools: [{name: gpu, taints: [{key: gpu, effect: NoExecute}]}]\nrollout: {drainTimeout: 30s}\n")
	o.exits(t, 1, "apply --yes", "Deployment shop/web cannot move", "return to the node")
	w.requireReady(t, 1)
	if len(w.evicted) != 1 {
		t.Errorf("%d Pods were evicted, want 1", len(w.evicted))
	}

	o.write(t, path, original)
	o.exits(t, 0, "apply --yes")
}
