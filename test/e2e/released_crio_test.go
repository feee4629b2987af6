package e2e

import (
	"strings"
	"testing"
)

// TestReleasedCRIO upgrades a release's CRI-O 1.34 in place. No registry has the test image, so new Pods start only if
// the upgrade keeps the images.
func TestReleasedCRIO(t *testing.T) {
	_, export := exportNewest(t)
	old, o := releasedOperators(t, sixthRelease, "2", "--with", "cri-o")
	// Pods can move between these nodes, which is a condition for a drain.
	o.writeFile(t, "cluster.yaml", o.fileWith(t, map[string]string{"control-plane, worker": "m1", "worker": "m2"})+
		"runtime: {name: cri-o}\n")
	old.must(t, "apply", "--yes")
	o.testserver(t, "m1", "m2")

	startPod := func(name, spec string) {
		t.Helper()
		o.kube(t, "run "+name+" --image="+testImage+" --image-pull-policy=Never"+
			` --overrides='{"spec":{`+spec+`}}' -- serve 8080`)
		o.kube(t, "wait pod "+name+" --for=condition=Ready --timeout=90s || ! "+kubectl+"events")
	}
	o.eventually(t, "the service account", kubectl+"get serviceaccount default", "default")
	startPod("plain", `"nodeName":"m2"`)
	startPod("shared", `"nodeName":"m2","shareProcessNamespace":true`) // only this Pod has a pause container

	const versions = kubectl + "get nodes -o jsonpath='{.items[*].status.nodeInfo.containerRuntimeVersion}'"
	const workload = "crictl ps -q --no-trunc --label io.kubernetes.pod.namespace=default | sort; " +
		"crictl pods -q --no-trunc --state ready --namespace default | sort"
	mentions(t, o.on(t, "m1", versions), "cri-o://1.34.0 cri-o://1.34.0")
	before := o.on(t, "m2", workload)
	if len(strings.Fields(before)) != 4 {
		t.Fatalf("want the IDs of two containers and two Pods, got:\n%s", before)
	}

	// A drain would fail at these Pods, or delete them.
	o.must(t, "bundle", "import", export)
	o.must(t, "apply", "--yes")
	o.eventually(t, "the new CRI-O", versions+" | grep -o 'cri-o://1.37' | wc -l", "2")
	if after := o.on(t, "m2", workload); after != before {
		t.Errorf("the upgrade replaced containers or Pods:\n%s\n\n%s", before, after)
	}

	startPod("new", `"nodeName":"m2"`)
	address := o.kube(t, "get pod new -o jsonpath={.status.podIP}")
	for _, pod := range []string{"plain", "shared"} {
		o.eventually(t, pod+" to reach the new Pod", kubectl+"exec "+pod+" -- /testserver connect "+address+":8080", "")
		mentions(t, o.kube(t, "logs "+pod), "listening on port 8080")
	}
	o.kube(t, "delete pod plain shared --grace-period=1 --timeout=90s")

	o.must(t, "plan", "--detailed-exitcode")
	o.must(t, "reset", "--all", "--yes")
}
