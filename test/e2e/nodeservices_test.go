package e2e

import (
	"path/filepath"
	"testing"
)

// siteCorefile serves a name that no other server knows.
const siteCorefile = `.:53 {
    health
    ready
    kubernetes cluster.local
}
site.test:53 {
    hosts {
        192.0.2.1 db.site.test
    }
}
`

// TestNodeServices tests the DNS cache and monitoring in a cluster with a control plane node that runs the events etcd,
// a worker, and a dedicated etcd host.
func TestNodeServices(t *testing.T) {
	_, o := newHosts(t, "nodeservices", 3)
	before := o.snapshot(t, "m2")
	o.write(t, filepath.Join(o.dir, "Corefile"), siteCorefile)
	o.write(t, filepath.Join(o.dir, "metrics-password"), metricsPassword+"\n")
	o.writeNodeServices(t, true)
	o.must(t, "apply", "--yes")
	o.nothing(t, "after apply")
	o.testserver(t, "m2")
	t.Run("monitoring", o.checkMonitoring)
	t.Run("cache", o.checkDNSCache)

	o.must(t, "reset", "--all", "--yes")
	o.on(t, "m2", "rm -rf /srv/*") // created by the test
	for _, line := range difference(before, o.snapshot(t, "m2")) {
		if line != "new: unit network-online.target loaded active active" {
			t.Errorf("after reset: %s", line)
		}
	}
}

// writeNodeServices writes the cluster file with both the DNS cache and monitoring, or with neither.
func (o operator) writeNodeServices(t *testing.T, on bool) {
	t.Helper()
	file := o.fileWith(t, map[string]string{"control-plane": "m1", "worker": "m2", "etcd": "m3"}) + `
etcd: {events: {hosts: [m1]}}
addons:
  metricsServer: {disabled: true}
  coreDNS: {corefile: Corefile}
`
	if on {
		file += "  nodeLocalDNS: {enabled: true}\n" +
			"monitoring: {credentials: {username: prometheus, passwordFile: metrics-password}}\n"
	}
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), file)
}

// hostProgram runs a binary from /srv on m2 in a Pod on that node, using the host's libraries. more holds additional
// fields for the Pod spec.
func (o operator) hostProgram(t *testing.T, name, command, more string) {
	t.Helper()
	o.kube(t, `apply -f - <<'END'
apiVersion: v1
kind: Pod
metadata: {name: `+name+`}
spec:
  nodeName: m2
  terminationGracePeriodSeconds: 1
  `+more+`
  containers:
  - name: main
    image: `+testImage+`
    command: `+command+`
    volumeMounts: [{name: srv, mountPath: /srv}, {name: lib, mountPath: /lib}, {name: lib64, mountPath: /lib64}]
  volumes:
  - {name: srv, hostPath: {path: /srv}}
  - {name: lib, hostPath: {path: /usr/lib}}
  - {name: lib64, hostPath: {path: /usr/lib64}}
END`)
	o.kube(t, "wait --for=condition=Ready --timeout=3m pod/"+name)
}
