package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// The default version of Kubernetes, and the release candidate of the next one. The setup "candidate" builds both.
const beforeCandidate, candidate = "v1.37.3", "v1.38.0-rc.0"

// withCandidateStore returns an operator whose default store also has the release candidate.
func (o operator) withCandidateStore(t *testing.T) operator {
	t.Helper()
	data := t.TempDir()
	noError(t, os.Mkdir(filepath.Join(data, "kubewright"), 0o700))
	noError(t, os.Symlink(store(t)+"-candidate", filepath.Join(data, "kubewright", "bundles")))
	return o.withEnv("XDG_DATA_HOME=" + data)
}

// TestUpgradeToCandidate upgrades a cluster under load to the release candidate. No request fails, no write is lost,
// and the worker with Docker still serves streams.
func TestUpgradeToCandidate(t *testing.T) {
	_, o := newHosts(t, "tocandidate", 5)
	o = o.withCandidateStore(t)
	file := strings.Replace(o.file(t, ""), "{name: m5,", "{name: m5, runtime: {name: docker},", 1)
	o.writeFile(t, "cluster.yaml", file) // without a version, so the candidate in the store must not be chosen
	o.must(t, "apply", "--yes")
	mentions(t, o.kube(t, "get --raw /version"), beforeCandidate)
	l := o.loaded(t)

	o.writeFile(t, "cluster.yaml", file+"kubernetesVersion: "+candidate+"\n")
	mentions(t, o.must(t, "plan", "--full"), "will be upgraded to "+candidate, "is experimental")
	o.staged(t)
	l.unnoticed(t, "to "+candidate)
	l.end(t)

	o.upgradedTo(t, candidate)
	mentions(t, o.kube(t, "get --raw /version"), candidate)
	o.checkCandidate(t, "m4", "m5")
}

// TestCreateCandidate creates a cluster with the release candidate: a control plane with containerd, and a worker with
// Docker. kube-proxy uses iptables, which it calls through a new library in this version.
func TestCreateCandidate(t *testing.T) {
	o := newSmall(t, "candidate").withCandidateStore(t)
	file := strings.Replace(o.fileOf(t, "m1", "m2"), "{name: m2,", "{name: m2, runtime: {name: docker},", 1)
	o.writeFile(t, "cluster.yaml", file+"kubernetesVersion: "+candidate+"\nkubeProxy: {mode: iptables}\n")
	o.staged(t)

	mentions(t, o.kube(t, "get --raw /version"), candidate)
	o.testserver(t, "m2")
	o.checkCandidate(t, "m1", "m2")
}

// checkCandidate checks a cluster that runs the release candidate, given one node with each runtime.
func (o operator) checkCandidate(t *testing.T, withContainerd, withDocker string) {
	t.Run("streams with Docker", func(t *testing.T) {
		mentions(t, o.on(t, withDocker, "crictl version"), "docker")
		o.checkStreams(t, withDocker)
	})
	t.Run("the runtime chooses the cgroup driver", func(t *testing.T) {
		for _, node := range []string{withContainerd, withDocker} {
			omits(t, o.on(t, node, "cat /var/lib/kubelet/config.yaml"), "cgroupDriver")
			// With the kubelet's default driver, cgroupfs, the directory would be named kubepods.
			mentions(t, o.on(t, node, "cat /proc/$(pgrep -xo kube-proxy)/cgroup"), "kubepods-")
		}
	})
	t.Run("probe", func(t *testing.T) { testlog.Print(t, o.must(t, "status", "--probe")) })
	t.Run("empty plan", func(t *testing.T) { o.nothing(t, "on "+candidate) })
}

// checkStreams checks kubectl exec, attach and port-forward with a Pod on a node that has the test image.
func (o operator) checkStreams(t *testing.T, node string) {
	// The Pod runs the host's shell, which executes what attach sends. No command contains its own result.
	o.kube(t, `apply -f - <<'END'
apiVersion: v1
kind: Pod
metadata: {name: streams}
spec:
  nodeName: `+node+`
  terminationGracePeriodSeconds: 1
  containers:
  - name: shell
    image: `+testImage+`
    command: [/usr/bin/sh]
    stdin: true
    volumeMounts:
    - {name: usr, mountPath: /usr, readOnly: true}
    - {name: usr, mountPath: /lib, subPath: lib, readOnly: true}
    - {name: usr, mountPath: /lib64, subPath: lib64, readOnly: true}
  - {name: web, image: "`+testImage+`", args: [serve, "8080"], readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}}
  volumes: [{name: usr, hostPath: {path: /usr}}]
END`)
	o.kube(t, "wait pod streams --for=condition=Ready --timeout=60s || ! "+kubectl+"events")

	const limited = "timeout 15 env " + kubectl
	for name, command := range map[string]string{
		"exec": `echo 'echo result-$((6*7))' | ` + limited + "exec -i streams -c shell -- /usr/bin/sh",
		// Repeat the command, because output from before the attachment is lost.
		"attach": `for i in 1 2 3 4 5; do echo 'echo result-$((6*7))'; sleep 1; done | ` + limited +
			"attach -i streams -c shell",
		"port-forward": limited + "port-forward streams 18080:8080 >&2 & " +
			"until exec 3<>/dev/tcp/127.0.0.1/18080; do kill -0 $! || exit; sleep 0.2; done; " +
			`printf 'GET /hostname HTTP/1.0\r\n\r\n' >&3 && grep -q streams <&3 && echo result-42; kill $!`,
	} {
		if r := o.try(t, "m1", command); !strings.Contains(r.Stdout, "result-42") {
			t.Errorf("kubectl %s exits with %d:\n%s%s", name, r.ExitCode, r.Stdout, r.Stderr)
		}
	}

	// The streams must have reached the kubelet as WebSockets: a fallback to SPDY works without a scheme in the URL.
	metrics := o.kube(t, "get --raw /api/v1/nodes/"+node+"/proxy/metrics | grep websocket_streaming_requests_total")
	mentions(t, metrics, `"exec"`, `"attach"`, `"portforward"`)
	o.kube(t, "delete pod streams")
}
