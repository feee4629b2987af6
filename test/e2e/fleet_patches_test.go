package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// patchedDNS holds the settings that checkPatches adds to the cluster file.
const patchedDNS = `
addons:
  coreDNS:
    extraLines: rewrite name api.example.test kubernetes.default.svc.cluster.local
    zones: [{name: site.test, extraLines: "hosts {\n192.0.2.7 db.site.test\n}"}]
patches:
- target: {kind: Deployment, name: coredns}
  ignore: [/spec/replicas]
  patch: {spec: {template: {spec: {containers: [{name: coredns, resources: {limits: {memory: 300Mi}}}]}}}}
`

// checkPatches changes CoreDNS manually, and then keeps such changes with the cluster file. An included file must turn
// the DNS cache on.
func (o operator) checkPatches(t *testing.T) {
	file := filepath.Join(o.dir, "cluster.yaml")
	original, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	o.kube(t, "-n kube-system scale deployment coredns --replicas=3")
	o.kube(t, "-n kube-system get configmap coredns -o json | sed 's/cache 30/cache 31/' | "+kubectl+"replace -f -")
	mentions(t, o.run(t, "plan", "--output", "json").stdout, "ManualChange", "spec.replicas, set by kubectl",
		"data.Corefile, set by kubectl-replace", "addons.coreDNS.extraLines")

	o.write(t, file, string(original)+strings.Replace(patchedDNS, "Deployment", "DaemonSet", 1))
	r := o.run(t, "plan")
	mentions(t, r.stdout+r.stderr, "cluster.yaml:", "patches[0]:", "patchable")

	o.write(t, file, string(original)+patchedDNS)
	o.must(t, "apply", "--yes")
	mentions(t, o.kube(t, "-n kube-system get deployment coredns -o jsonpath="+
		"'{.spec.replicas} {.spec.template.spec.containers[0].resources.limits.memory}'"), "3 300Mi")

	dir := t.TempDir()
	must(t, libraries["glibc"], "-static", "-o", filepath.Join(dir, "glibc"), "testdata/lookup.c")
	o.testserver(t, "m2")
	o.copyTo(t, "m2", dir, "/srv")
	// Without the Service as a second name server, every answer comes through the cache.
	o.hostProgram(t, "resolver", `[/testserver, serve, "8080"]`,
		"dnsPolicy: None\n  dnsConfig: {nameservers: ["+cacheAddress+"]}")
	for _, name := range []string{"api.example.test.", "db.site.test."} {
		o.eventually(t, name+" to resolve", kubectl+"exec resolver -- /srv/glibc "+name+" 10", " 0 failed")
	}
	o.kube(t, "delete pod resolver")
}
