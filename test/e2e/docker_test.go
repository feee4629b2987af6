package e2e

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/inspect/status"
)

// dockerSettings configures a registry on m1, whose certificate is for *.example.com.
const dockerSettings = `runtime: {name: docker}
acceptRisks: [DockerMirrorLogin]
kubelet: {config: {containerLogMaxSize: 300M, containerLogMaxFiles: 2}}
registries:
- {host: "ca.example.com:5000", ca: ca.pem, credentials: {username: node, passwordFile: password}}
- {host: "insecure.test:5000", insecure: true, credentials: {username: node, passwordFile: password}}
- {host: ignored.test, mirrors: ["https://ca.example.com:5000"]}
- host: docker.io
  mirrors: ["https://mirror.example.com:5000"]
  ca: ca.pem
  credentials: {username: node, passwordFile: password}
`

// TestDocker covers the life cycle of a cluster that uses the bundle's Docker.
func TestDocker(t *testing.T) {
	o := newSmall(t, "docker").operator
	o.servesRegistry(t)
	m1 := o.address(t, "m1")
	o.on(t, "m2", "echo "+m1+" {ca,mirror,other}.example.com insecure.test registry-1.docker.io >>/etc/hosts")
	must(t, "sh", "-c", `openssl s_client -connect "$0" </dev/null | openssl x509 -out "$1"/ca.pem`, m1+":5000", o.dir)
	o.write(t, filepath.Join(o.dir, "password"), loginPassword)
	hosts := o.fileOf(t, "m1", "m2")
	wants := func(more string) {
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), hosts+strings.Replace(dockerSettings, "}", more+"}", 1))
	}
	wants("")
	before := o.snapshot(t, "m2")
	mentions(t, o.must(t, "plan"), "Docker ignores mirrors for ignored.test", "cannot pin images")
	o.must(t, "apply", "--yes")
	o.nothing(t, "after the first apply")

	t.Run("Pods", func(t *testing.T) { o.dockerRunsPods(t, "m2") })
	t.Run("NetworkPolicies", func(t *testing.T) { o.checkFirstPackets(t, "m2") })
	t.Run("settings", func(t *testing.T) {
		mentions(t, o.on(t, "m2", "docker inspect -f '{{.HostConfig.LogConfig}}' $(docker ps -lq)"),
			"max-file:2 max-size:297000000")
		o.on(t, "m2", "! ls -R /run/containerd && ! ip link show docker0 && ! nft list ruleset | grep DOCKER")
		o.on(t, "m2", "docker run --rm --init --network host "+testImage+" connect 127.0.0.1:22")
	})
	t.Run("pulls", func(t *testing.T) {
		for i, registry := range []string{"ca.example.com:5000", "insecure.test:5000", "docker.io"} {
			o.kube(t, fmt.Sprintf("run pulled%d -l pulled=yes --image=%s/node/token -- serve 8080", i, registry))
		}
		o.kube(t, "wait pod -l pulled --for=condition=Ready --timeout=1m || ! "+kubectl+"events")
		o.kube(t, "delete pod -l pulled")
		mentions(t, o.on(t, "m2", "! docker pull other.example.com:5000/node/token 2>&1"), "unknown authority")
	})
	t.Run("images and a restart", func(t *testing.T) {
		running := o.containers(t, "m1") + o.containers(t, "m2")
		named := func(name string) string {
			return o.on(t, "m2", "docker images --format {{.Repository}}:{{.Tag}} | grep "+name)
		}
		deleted := named("/kube-proxy:")
		replaced := named("/coredns:")
		o.on(t, "m2", "docker rmi --force "+deleted+" && docker tag "+testImage+" "+replaced)
		wants(", maxConcurrentDownloads: 10")
		mentions(t, o.must(t, "plan"), deleted, replaced, "docker.service restarts")
		o.must(t, "apply", "--yes")
		o.on(t, "m2", "systemctl restart docker-containerd docker cri-docker")
		mentions(t, o.on(t, "m2", "docker run --rm "+replaced+" -version"), "CoreDNS")
		o.succeedsSoon(t, "m1", kubectl+"exec web -- /testserver connect web:8080")
		if now := o.containers(t, "m1") + o.containers(t, "m2"); now != running {
			t.Errorf("containers were restarted:\n%s\n\n%s", running, now)
		}
	})
	t.Run("a static Pod restarts", func(t *testing.T) {
		const scheduler = "crictl ps -q --name kube-scheduler"
		was := o.on(t, "m1", "rm /etc/kubernetes/scheduler.conf && "+scheduler)
		o.must(t, "apply", "--yes")
		if o.on(t, "m1", scheduler) == was {
			t.Error("the scheduler still runs with its old kubeconfig")
		}
	})
	t.Run("another root", func(t *testing.T) {
		wants(", root: /var/lib/images")
		r := o.run(t, "apply", "--yes")
		wants(", maxConcurrentDownloads: 10")
		mentions(t, r.stdout+r.stderr, "Docker's data is in /var/lib/docker and cannot be moved")
	})
	t.Run("power failure", func(t *testing.T) {
		o.machines(t, "kill", "--all")
		o.machines(t, "start", "--all")
		o.succeedsSoon(t, "m1", kubectl+"exec web -- /testserver connect web:8080")
		o.planEmpty(t)
	})

	o.on(t, "m2", "docker run --detach --restart always "+testImage+" serve 8080")
	o.must(t, "reset", "--all", "--yes")
	o.on(t, "m2", "rm -rf /srv/volume")
	for _, line := range difference(before, o.snapshot(t, "m2")) {
		if line != "new: unit network-online.target loaded active active" {
			t.Errorf("after reset: %s", line)
		}
	}
}

// dockerRunsPods tests the Pod features that go through cri-dockerd. It leaves the Pod web running.
func (o operator) dockerRunsPods(t *testing.T, node string) {
	o.testserver(t, node)
	o.kube(t, `apply -f - <<'END'
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  containers:
  - name: main
    image: `+testImage+`
    args: [serve, "8080"]
    ports: [{containerPort: 8080, hostPort: 8088}]
    securityContext: {privileged: true}
    volumeMounts:
    - {name: volume, mountPath: /volume, mountPropagation: Bidirectional}
    - {name: usr, mountPath: /usr, readOnly: true}
    - {name: usr, mountPath: /lib, subPath: lib, readOnly: true}
    - {name: usr, mountPath: /lib64, subPath: lib64, readOnly: true}
  volumes:
  - {name: volume, hostPath: {path: /srv/volume, type: DirectoryOrCreate}}
  - {name: usr, hostPath: {path: /usr}}
END`)
	o.kube(t, "expose pod web")

	o.kube(t, "wait pod web --for=condition=Ready --timeout=90s || ! "+kubectl+"events")
	o.succeedsSoon(t, "m1", kubectl+"exec web -- /testserver connect web:8080")
	o.succeedsSoon(t, "m1", ": </dev/tcp/"+o.address(t, node)+"/8088")
	o.succeedsSoon(t, "m1", "timeout 5 env "+kubectl+"port-forward web 18080:8080 & "+
		"until exec 3<>/dev/tcp/127.0.0.1/18080; do kill -0 $! || exit; sleep 0.2; done; "+
		`printf 'GET /hostname HTTP/1.0\r\n\r\n' >&3 && grep -q web <&3`)
	mentions(t, o.kube(t, "logs web"), "listening on port 8080")
	if got := o.must(t, "logs", "m1", "etcd"); !strings.Contains(got, `"level":`) {
		t.Errorf("the log of etcd is:\n%s", got)
	}

	o.succeedsSoon(t, "m1", kubectl+"top pod web")
	tried := func(n status.NodeReachStatus) bool { return n.Node == node && n.State == status.Healthy }
	if s := o.podNetwork(t); !s.Healthy || !slices.ContainsFunc(s.PodNetwork.From, tried) {
		t.Errorf("status says %+v", s.PodNetwork)
	}
	o.kube(t, "exec web -- sh -ec 'mkdir /volume/m; mount -t tmpfs none /volume/m; touch /volume/m/written'")
	o.on(t, node, "ls /srv/volume/m/written && umount /srv/volume/m")
}
