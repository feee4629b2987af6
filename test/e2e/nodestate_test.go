package e2e

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
)

const (
	leaseDir       = "/var/lib/cni/networks/cbr0"
	containerdRoot = "/var/lib/containerd"
	snapshotterDir = containerdRoot + "/io.containerd.snapshotter.v1.overlayfs"
)

// damageNodeState damages the state that nodes keep on disk.
func (o operator) damageNodeState(t *testing.T) {
	o.testserver(t, "m2")
	o.createOnWorker(t, "older")
	o.awaitStarted(t, "older")
	o.inSequence(t, part{"leaked leases", o.leakLeases}, part{"lost leases", o.loseLeases},
		part{"deleted bridge", o.deleteBridge}, part{"corrupt images", o.corruptImages},
		part{"hung containerd", o.hangContainerd},
		part{"corrupt store", o.corruptWorkerStore}, part{"deleted database", o.deleteDatabase},
		part{"corrupt control plane store", o.corruptControlPlaneStore})
}

func (o operator) createOnWorker(t *testing.T, pod string) {
	t.Helper()
	o.kube(t, "run "+pod+" --image="+testImage+` --image-pull-policy=Never `+
		`--overrides='{"apiVersion":"v1","spec":{"nodeName":"m2","terminationGracePeriodSeconds":1}}' -- serve 8080`)
}

func (o operator) awaitStarted(t *testing.T, pod string) {
	t.Helper()
	o.kube(t, "wait --for=condition=Ready pod/"+pod+" --timeout=2m || { "+kubectl+"describe pod "+pod+"; false; }")
}

func (o operator) addressOfPod(t *testing.T, pod string) string {
	t.Helper()
	return o.kube(t, "get pod "+pod+" -o jsonpath={.status.podIP}")
}

// awaitHealth waits until status reports the given health, and its output contains all the texts.
func (o operator) awaitHealth(t *testing.T, healthy bool, texts ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	what := fmt.Sprintf("status to report healthy=%t and %q", healthy, texts)
	if err := machines.Wait(ctx, what, func(context.Context) error {
		r := o.run(t, "status")
		if (r.code == 0) != healthy || !mentionsAll(r, texts...) {
			return fmt.Errorf("exit code %d: %s%s", r.code, r.stdout, r.stderr)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// mentionsAll reports whether a command's output contains all the texts, regardless of line breaks.
func mentionsAll(r output, texts ...string) bool {
	said := strings.Join(strings.Fields(r.stdout+r.stderr), " ")
	for _, text := range texts {
		if !strings.Contains(said, text) {
			return false
		}
	}
	return true
}

func (o operator) planAnnounces(t *testing.T, texts ...string) {
	t.Helper()
	if r := o.run(t, "plan", "--output", "json"); !mentionsAll(r, texts...) {
		t.Fatalf("the plan lacks one of %q:\n%s%s", texts, r.stdout, r.stderr)
	}
}

// worksAgain checks that a new Pod starts on the worker, and that the cluster is healthy.
func (o operator) worksAgain(t *testing.T, pod string) {
	t.Helper()
	o.createOnWorker(t, pod)
	o.awaitStarted(t, pod)
	o.awaitHealth(t, true)
}

// leakLeases leases every free address to a sandbox that does not exist. One lease is empty, as after a power failure.
func (o operator) leakLeases(t *testing.T) {
	own := o.addressOfPod(t, "older")
	network := own[:strings.LastIndex(own, ".")]
	o.on(t, "m2", "cd "+leaseDir+` && for i in $(seq 2 254); do f=`+network+`.$i; `+
		`[ -e $f ] || printf 'gone%s\r\neth0' $i >$f; done && : >`+network+`.254 && `+
		`echo garbage >last_reserved_ip.0 && touch -d '10 minutes ago' *`)
	o.createOnWorker(t, "waiting")
	o.awaitHealth(t, false, "no IP address is free in "+network+".0/24", "to free the leases")
	o.doctorNames(t, "leases of Pod addresses are leaked or lost", "no IP address is free")
	o.planAnnounces(t, "their Pod sandboxes do not exist")
	o.must(t, "apply", "--yes")
	o.on(t, "m2", "cd "+leaseDir+" && test -s "+own+" && ! test -e "+network+".254 && ! grep -rl gone .")
	o.awaitStarted(t, "waiting")
	o.awaitHealth(t, true)
}

// loseLeases deletes the leases, and starts a Pod that gets the address of a running one.
func (o operator) loseLeases(t *testing.T) {
	shared := o.addressOfPod(t, "older")
	const sandbox = "crictl pods -q --no-trunc --state ready --name older"
	before := o.on(t, "m2", sandbox)
	o.on(t, "m2", fmt.Sprintf("rm -r %s && mkdir %[1]s && printf %s >%[1]s/last_reserved_ip.0", leaseDir,
		netip.MustParseAddr(shared).Prev()))
	o.createOnWorker(t, "newer")
	o.awaitStarted(t, "newer")
	if got := o.addressOfPod(t, "newer"); got != shared {
		t.Fatalf("the new Pod has the address %s; want %s", got, shared)
	}

	o.awaitHealth(t, false, "default/older", "default/newer", "have lost their address leases")
	o.planAnnounces(t, "restart of default/newer", shared+", as the older Pod default/older")
	o.must(t, "apply", "--yes")
	o.eventually(t, "the newer Pod to get another address", "ip=$("+kubectl+
		`get pod newer -o jsonpath={.status.podIP}) && [ -n "$ip" ] && [ "$ip" != `+shared+" ] && echo other", "other")
	after := o.on(t, "m2", sandbox)
	lease := o.on(t, "m2", "cat "+leaseDir+"/"+shared)
	if after != before || !strings.HasPrefix(lease, before) {
		t.Errorf("the older Pod's sandbox was %s and is %s; the lease is %q", before, after, lease)
	}
	o.worksAgain(t, "after-leases")
}

// deleteBridge deletes cni0, which disconnects the running Pods.
func (o operator) deleteBridge(t *testing.T) {
	const sandbox = "crictl pods -q --state ready --name older"
	before := o.on(t, "m2", sandbox)
	o.on(t, "m2", "ip link delete cni0")
	o.awaitHealth(t, false, "the bridge cni0 was deleted", "to restart these Pods")
	o.must(t, "apply", "--yes")
	if o.on(t, "m2", sandbox) == before {
		t.Error("the disconnected Pod was not restarted")
	}
	o.worksAgain(t, "after-bridge")
}

// corruptImages deletes the program of the sandbox image, and truncates the manifest of another image.
func (o operator) corruptImages(t *testing.T) {
	o.on(t, "m2", "find "+snapshotterDir+"/snapshots -type f -name pause -print -delete | grep -q pause")
	o.on(t, "m2", `d=$(ctr --namespace k8s.io images ls | awk '$1 ~ /kube-proxy/ {print $3}') && `+
		`truncate -s 20 `+containerdRoot+`/io.containerd.content.v1.content/blobs/sha256/${d#sha256:}`)
	o.awaitHealth(t, false, "containers cannot start from corrupt images", "/pause:", "/kube-proxy:")
	o.planAnnounces(t, `"damaged"`, `"unavailable"`)
	o.must(t, "apply", "--yes")
	o.worksAgain(t, "after-images")
}

func (o operator) hangContainerd(t *testing.T) {
	const pid = "systemctl show --property MainPID --value containerd"
	before := o.on(t, "m2", pid)
	o.on(t, "m2", "kill -STOP "+before)
	o.awaitHealth(t, false, "containerd.service is suspended", "to restart containerd.service")
	said := o.must(t, "apply", "--yes")
	if !mentionsAll(output{stdout: said}, "restart containerd.service") || o.on(t, "m2", pid) == before {
		t.Errorf("apply did not announce and restart containerd:\n%s", said)
	}
	o.worksAgain(t, "after-hang")
}

// zeroHeader overwrites the start of one of containerd's databases while containerd is stopped.
func (o operator) zeroHeader(t *testing.T, machine, database string) {
	t.Helper()
	o.on(t, machine, "systemctl stop containerd && dd if=/dev/zero of="+database+
		" bs=16k count=1 conv=notrunc status=none && systemctl start --no-block containerd")
}

// corruptWorkerStore damages meta.db on a host that has a user's image.
func (o operator) corruptWorkerStore(t *testing.T) {
	const database, aside = "/io.containerd.metadata.v1.bolt/meta.db", containerdRoot + "/kubewright-corrupt-1"
	orphans := strings.Fields(o.on(t, "m2", "pgrep -x testserver"))
	sandbox := o.on(t, "m2", "crictl pods -q --no-trunc --state ready --name older")
	o.zeroHeader(t, "m2", containerdRoot+database)
	o.awaitHealth(t, false, "the store of containerd is corrupt", "invalid database",
		"kubewright apply --allow CorruptStore")
	o.doctorNames(t, "the store of the container runtime is corrupt", "invalid database")
	if r := o.run(t, "apply", "--yes"); r.code == 0 || !mentionsAll(r, "CorruptStore", "invalid database", aside) {
		t.Fatalf("apply without --allow exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}

	o.on(t, "m2", "! test -e "+aside+" && kill -0 "+strings.Join(orphans, " "))
	o.must(t, "apply", "--yes", "--allow", "CorruptStore", "--cluster", "e2e")
	o.on(t, "m2", "test -s "+aside+database+" && ! pgrep -x testserver && ! grep -r "+sandbox+" "+leaseDir)
	o.testserver(t, "m2")
	o.awaitStarted(t, "older")
	o.worksAgain(t, "after-store")
}

// deleteDatabase deletes meta.db. containerd starts without an error, but no longer knows the running Pods.
func (o operator) deleteDatabase(t *testing.T) {
	o.on(t, "m2", "systemctl stop containerd && rm "+containerdRoot+"/io.containerd.metadata.v1.bolt/meta.db && "+
		"systemctl start containerd")
	o.awaitHealth(t, false, "the store of containerd is corrupt", "has forgotten Pods that still run")
	o.must(t, "apply", "--yes", "--force", "--cluster", "e2e")
	o.on(t, "m2", "! pgrep -x testserver")
	o.testserver(t, "m2")
	o.worksAgain(t, "after-database")
}

// corruptControlPlaneStore damages the snapshotter's database on a host that has only the bundle's images.
func (o operator) corruptControlPlaneStore(t *testing.T) {
	o.zeroHeader(t, "m1", snapshotterDir+"/metadata.db")
	o.awaitHealth(t, false, "the store of containerd is corrupt", `"kubewright apply" to set the store aside`)
	o.must(t, "apply", "--yes")
	o.on(t, "m1", `test -d `+containerdRoot+`/kubewright-corrupt-1 && [ "$(pgrep -cx etcd)" = 1 ]`)
	o.worksAgain(t, "after-control-plane")
}
