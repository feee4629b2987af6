package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestAdoptFirstReference adopts a cluster with the host's CRI-O, two external etcds and Calico. It then adds a worker,
// and removes it.
func TestAdoptFirstReference(t *testing.T) {
	shape := oneNode(adoptedVersion)
	shape.runtime = v1alpha1.CRIO
	shape.externalEtcd = true
	shape.calico = true
	shape.spares = []string{spareWorker}
	k := newKubeadmCluster(t, "adoptfirst", shape)
	k.rehearse(t, k.previews("NO BACKUP", "CRI-O on m1 stays yours"), part{"obstacles", k.listsAllObstacles},
		k.abortsAfter("objects before the adoption", crioState))
	k.runStages(t, k.adoptInPlace(crioState), part{"checks", k.checkManaged},
		k.addWorker(crioState), part{"etcd", k.checkEtcds}, part{"stopped CRI-O", k.stopCRIO},
		part{"removal", k.removeCRIOWorker})
}

// TestAdoptThirdReference adopts a cluster with Docker and cri-dockerd behind HAProxy and keepalived. It then adds a
// worker, and removes it.
func TestAdoptThirdReference(t *testing.T) {
	shape := oneNode(adoptedVersion)
	shape.runtime = v1alpha1.Docker
	shape.keepalived = true
	shape.spares = []string{spareWorker}
	k := newKubeadmCluster(t, "adoptthird", shape)
	k.rehearse(t, k.previews("a backup is taken", "Docker on m1 stays yours"), k.abortsAfter("identity", dockerState))
	k.runStages(t, k.adoptInPlace(dockerState),
		part{"checks", k.checkManaged}, k.addWorker(dockerState), part{"services", func(t *testing.T) {
			mentions(t, k.on(t, "m1", "pgrep -a cri-dockerd"), "/usr/local/bin/cri-dockerd")
			k.on(t, "m1", "! systemctl is-enabled cri-docker.socket && ! systemctl is-active cri-docker.socket")
			mentions(t, k.on(t, spareWorker, "ss -Htnp state established | grep kubelet"), k.endpoint(t)+":6443")
		}}, part{"removal", k.removeDockerWorker})
}

const (
	spareWorker = "m3"
	// crioState and dockerState print the processes, programs and settings of a user's runtime.
	crioState = "systemctl show -p MainPID -p FragmentPath -p DropInPaths -p UnitFileState crio && which crio && " +
		"find /etc/crio /etc/containers /usr/libexec/crio -type f -exec sha256sum {} + | sort"
	dockerState = "systemctl show -p MainPID -p FragmentPath docker containerd && which docker containerd runc && " +
		"cat /etc/docker/daemon.json"
)

// keeps checks that a script prints the same on a machine before and after an action.
func (k kubeadmCluster) keeps(t *testing.T, machine, script string, action func()) {
	t.Helper()
	before := k.on(t, machine, script)
	action()
	if after := k.on(t, machine, script); after != before {
		t.Errorf("%s changed from\n%s\nto\n%s", machine, before, after)
	}
}

// rehearse imports the cluster, and runs parts that leave it unchanged. The test continues if they fail.
func (k kubeadmCluster) rehearse(t *testing.T, parts ...part) {
	if !k.isImported() {
		k.importOnce(t)
		k.changesNothing(t, func() { k.runParts(t, parts...) })
	}
}

func (k kubeadmCluster) previews(warnings ...string) part {
	return part{"preview", func(t *testing.T) { mentions(t, k.must(t, "adopt", "--dry-run"), warnings...) }}
}

// listsAllObstacles gives etcd a wrong port. The survey finds the changed flag, and the plan the failed connection.
func (k kubeadmCluster) listsAllObstacles(t *testing.T) {
	k.writeFile(t, "refused.yaml", must(t, "sed", "s/:2379/:2579/", filepath.Join(k.dir, "cluster.yaml")))
	k.refuses(t, []string{"adopt", "refused.yaml", "--dry-run"}, "would be lost", "no member is reachable")
}

func (k kubeadmCluster) abortsAfter(step, runtime string) part {
	return part{"abort", func(t *testing.T) {
		k.keeps(t, "m1", runtime, func() {
			k.killAdoptAt(t, event.StepDone, " "+step+":")
			mentions(t, k.must(t, confirmed("adopt", "--abort")...), "Aborted")
		})
	}}
}

// adoptInPlace adopts a cluster whose runtime and workloads must not restart.
func (k kubeadmCluster) adoptInPlace(runtime string) part {
	const workloads = " && crictl ps -q --name '^(ledger|agent)$' | sort | grep ."
	return part{"adoption", func(t *testing.T) {
		k.keeps(t, "m1", runtime+workloads, func() {
			k.underLoad(t, func() { testlog.Print(t, k.must(t, confirmed("adopt")...)) })
		})
	}}
}

func (k kubeadmCluster) listsSpare(t *testing.T) bool {
	return strings.Contains(must(t, "cat", filepath.Join(k.dir, "cluster.yaml")), k.address(t, spareWorker))
}

func (k kubeadmCluster) addWorker(runtime string) part {
	return part{"worker", func(t *testing.T) {
		if !k.listsSpare(t) {
			k.must(t, "node", "add", spareWorker, k.address(t, spareWorker))
		}
		k.keeps(t, spareWorker, runtime, func() { k.staged(t) })
		mentions(t, k.kube(t, "get node -o wide "+spareWorker), k.runtime+"://")
		k.workers = k.spares
		k.checkData(t)
		k.checkNodes(t)
		k.nothing(t, "with the new worker")
	}}
}

// stopCRIO deletes the worker's unused images and stops its CRI-O. Apply may succeed only if CRI-O then runs.
func (k kubeadmCluster) stopCRIO(t *testing.T) {
	k.on(t, spareWorker, "crictl rmi --prune; systemctl stop crio")
	r := k.run(t, "apply", "--yes")
	testlog.Print(t, r.stdout+r.stderr)
	if r.code == 0 {
		k.on(t, spareWorker, "systemctl is-active crio")
	} else {
		mentions(t, r.stdout+r.stderr, "CRI-O is not responding")
	}
	k.on(t, spareWorker, "systemctl start crio")
	k.must(t, "apply", "--yes")
	k.planEmpty(t)
}

func (k kubeadmCluster) removeCRIOWorker(t *testing.T) {
	// skopeo could mount over the storage of the running containers.
	k.removeWorker(t, crioState+" && grep -l "+toolsImage+" /var/lib/containers/storage/overlay-images/images.json")
}

// removeDockerWorker checks that a user's container keeps running, with its volume.
func (k kubeadmCluster) removeDockerWorker(t *testing.T) {
	k.on(t, spareWorker, "docker rm -f mine; docker run -di --name mine --network none -v mine:/data "+toolsImage+
		" cat && echo kept >/var/lib/docker/volumes/mine/_data/file")
	k.removeWorker(t, dockerState+" && docker inspect -f {{.State.Pid}} mine && docker exec mine cat /data/file")
}

func (k kubeadmCluster) removeWorker(t *testing.T, runtime string) {
	if k.listsSpare(t) {
		k.must(t, "node", "remove", spareWorker)
	}
	k.keeps(t, spareWorker, runtime, func() { k.must(t, confirmed("apply")...) })
	k.on(t, spareWorker, "! pgrep -l 'kubelet|kube-proxy|calico-node|testserver' && ! test -e /etc/kubernetes/pki")
	omits(t, k.kube(t, "get nodes -o name"), spareWorker)
	k.checkData(t)
	k.nothing(t, "after the removal")
}

// The client ports of the external etcds.
const mainEtcdPort, eventsEtcdPort = 2379, 2479

// startEtcds starts two etcds with one CA, whose key no node gets. It returns their part of a ClusterConfiguration.
func (k kubeadmCluster) startEtcds(t *testing.T) string {
	e := newUserEtcd(t, k.operator, k.site)
	e.start(t, mainEtcdPort)
	e.start(t, eventsEtcdPort)
	k.copyTo(t, "m1", filepath.Join(k.dir, "etcd"), "/etc/kubernetes/pki/etcd")
	k.on(t, "m1", "cd /etc/kubernetes/pki && for e in crt key; do mv etcd/client.$e apiserver-etcd-client.$e; done")
	return fmt.Sprintf(`etcd:
  external:
    endpoints: ["%s"]
    caFile: /etc/kubernetes/pki/etcd/ca.crt
    certFile: /etc/kubernetes/pki/apiserver-etcd-client.crt
    keyFile: /etc/kubernetes/pki/apiserver-etcd-client.key
apiServer:
  extraArgs: [{name: etcd-servers-overrides, value: "/events#%s"}]
`, e.url(mainEtcdPort), e.url(eventsEtcdPort))
}

// checkEtcds checks where the new worker's Node and events are stored.
func (k kubeadmCluster) checkEtcds(t *testing.T) {
	keys := func(port int) string {
		return k.on(t, k.site, fmt.Sprintf("cd /opt/etcd && ./etcdctl --endpoints https://%s:%d --cacert ca.crt "+
			"--cert server.crt --key server.key get --prefix --keys-only /registry/", k.address(t, k.site), port))
	}
	objects := keys(mainEtcdPort)
	mentions(t, objects, "/registry/minions/"+spareWorker)
	omits(t, objects, "/registry/events/")
	mentions(t, keys(eventsEtcdPort), "/registry/events/default/"+spareWorker+".")
	k.on(t, "m1", "! pgrep -x etcd && ! test -e /etc/kubernetes/pki/etcd/ca.key")
	mentions(t, must(t, "stat", "-c", "%a", filepath.Join(k.dir, "cluster-files/etcd-client.key")), "600")
}
