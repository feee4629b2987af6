package e2e

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// s3 starts an S3-compatible store with the bucket "backups" on a machine. It returns the cluster file entry for the
// store, whose host name only a proxy on the same machine knows.
func (o operator) s3(t *testing.T, machine string) string {
	t.Helper()
	root := t.TempDir()
	program := filepath.Join(root, "usr", "local", "bin", "versitygw")
	build := exec.Command("go", "build", "-o", program, "github.com/versity/versitygw/cmd/versitygw")
	build.Dir = "../../tools/s3"
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building versitygw: %v\n%s", err, out)
	}

	must(t, "env", "CGO_ENABLED=0", "go", "build", "-trimpath", noDWARF, "-ldflags=-s -w", "-o", filepath.Dir(program),
		"../testserver")
	o.write(t, filepath.Join(root, "usr", "local", "proxy.password"), loginPassword)
	o.write(t, filepath.Join(o.dir, "proxy.password"), loginPassword)
	o.copyTo(t, machine, root, "/")
	o.on(t, machine, "systemd-run --quiet --unit=proxy testserver proxy 3128 7070 /usr/local/proxy.password")
	o.on(t, machine,
		"mkdir -p /srv/s3/backups && systemd-run --quiet --unit=s3 -E ROOT_ACCESS_KEY=key -E "+
			"ROOT_SECRET_KEY=not-a-secret versitygw --port :7070 --region eu posix /srv/s3")
	o.eventuallyOn(t, machine, "the store to answer", "ss -Hltn 'sport = 7070'", "LISTEN")

	o.eventuallyOn(t, machine, "the proxy to answer", "ss -Hltn 'sport = 3128'", "LISTEN")
	o.write(t, filepath.Join(o.dir, "s3.secret"), "not-a-secret\n")
	return fmt.Sprintf(`  s3:
  - name: offsite
    endpoint: http://s3.test:7070
    region: eu
    bucket: backups
    credentials: {username: key, passwordFile: s3.secret}
    proxy: {url: "http://%s:3128", credentials: {username: me, passwordFile: proxy.password}}
`, o.address(t, machine))
}

// checkStores runs "check" before the cluster exists. backupSection ends with the store from s3, to which it adds one
// that works without the proxy and three that are misconfigured.
func (o operator) checkStores(t *testing.T, machine, backupSection string) {
	t.Helper()
	const keys = "region: eu, credentials: {username: key, passwordFile: s3.secret}"
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1", "m4")+backupSection+fmt.Sprintf(
		`  - {name: direct, endpoint: "http://%[1]s:7070", bucket: backups, %[2]s}
  - {name: missing, endpoint: "http://%[1]s:7070", bucket: missing, %[2]s}
  - {name: login, endpoint: "http://s3.test:7070", bucket: backups, %[2]s, proxy: {url: "http://%[1]s:3128"}}
  - name: secret
    endpoint: http://%[1]s:7070
    region: eu
    bucket: backups
    credentials: {username: key, passwordFile: proxy.password}
`, o.address(t, machine), keys))

	r := o.run(t, "check", "--output", "json")
	var result doctor.Checks
	if err := json.Unmarshal([]byte(r.stdout), &result); err != nil {
		t.Fatalf("decoding the output of check: %v:\n%s%s", err, r.stdout, r.stderr)
	}

	var outcomes, messages []string
	for _, c := range result.Checks {
		if c.Name == "backup store" {
			outcomes = append(outcomes, c.Host+" "+string(c.Outcome))
			messages = append(messages, c.Message)
		}
	}

	if want := []string{"m1 pass", "m1 pass", "m1 fail", "m1 fail", "m1 fail"}; !slices.Equal(outcomes, want) ||
		r.code != 1 {
		t.Fatalf("check exits with %d, and the stores have the outcomes %q; want 1 and %q:\n%s", r.code, outcomes, want,
			r.stdout)
	}

	mentions(t, strings.Join(messages, "\n"), "bucket missing does not exist", "check proxy.credentials",
		"the secret key was rejected")
	if all := r.stdout + r.stderr; strings.Contains(all, "hunter2") || strings.Contains(all, "not-a-secret") {
		t.Errorf("check shows a secret:\n%s", all)
	}
	if left := o.on(t, machine, "find /srv/s3/backups -name '.kubewright-check-*'"); left != "" {
		t.Errorf("check left test objects: %s", left)
	}
}

// listBackups returns the existing backups, newest first.
func (o operator) listBackups(t *testing.T) (all []operation.KeptBackup) {
	t.Helper()
	if err := json.Unmarshal([]byte(o.run(t, "backup", "list", "--output", "json").stdout), &all); err != nil {
		t.Fatal(err)
	}
	return all
}

// watcher simulates a user's controller that caches the ConfigMaps of a namespace.
type watcher struct {
	api        atomic.Pointer[string] // address that new connections go to
	client     *dynamic.DynamicClient
	cachedKeys func() []string
}

var configMaps = schema.GroupVersionResource{Version: "v1", Resource: "configmaps"}

// watchConfigMaps starts a watcher that uses the API server on a machine.
func (o operator) watchConfigMaps(t *testing.T, machine, namespace string) *watcher {
	t.Helper()
	file := filepath.Join(t.TempDir(), "kubeconfig")
	// A credential with a role would be revoked by a restore onto new control plane nodes.
	o.must(t, "kubeconfig", "--group", "kubeadm:cluster-admins", "-o", file)
	config, err := clientcmd.BuildConfigFromFlags("", file)
	if err != nil {
		t.Fatal(err)
	}

	w := &watcher{}
	w.to(o.address(t, machine))
	config.TLSClientConfig.ServerName = "kubernetes"
	config.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, network, *w.api.Load())
	}
	if w.client, err = dynamic.NewForConfig(config); err != nil {
		t.Fatal(err)
	}

	of := w.client.Resource(configMaps).Namespace(namespace)
	store, informer := cache.NewInformerWithOptions(cache.InformerOptions{ObjectType: &unstructured.Unstructured{},
		Handler: cache.ResourceEventHandlerFuncs{}, ListerWatcher: &cache.ListWatch{
			ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
				return of.List(ctx, o)
			},
			WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
				return of.Watch(ctx, o)
			},
		}})
	go informer.RunWithContext(t.Context())
	cache.WaitForCacheSync(t.Context().Done(), informer.HasSynced)
	w.cachedKeys = func() []string { return slices.Sorted(slices.Values(store.ListKeys())) }
	return w
}

func (w *watcher) to(address string) {
	address = net.JoinHostPort(address, "6443")
	w.api.Store(&address)
}

// waitForSync waits until the watcher's cache matches the API server, and returns the cached keys.
func (w *watcher) waitForSync(t *testing.T, namespace string) []string {
	t.Helper()
	var there []string
	wait(t, "the cache of a running controller to match the API server", func(ctx context.Context) error {
		list, err := w.client.Resource(configMaps).Namespace(namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		there = nil
		for _, item := range list.Items {
			there = append(there, namespace+"/"+item.GetName())
		}

		slices.Sort(there)
		if known := w.cachedKeys(); !slices.Equal(known, there) {
			return fmt.Errorf("the cache has %v, but the API server has %v", known, there)
		}
		return nil
	})
	return there
}

// timeUntilAPIReady returns a channel that receives the time until the API server on any of the machines is ready.
func (o operator) timeUntilAPIReady(t *testing.T, machines ...string) <-chan time.Duration {
	start := time.Now()
	ready := make(chan time.Duration, 1)
	client := http.Client{Timeout: time.Second,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}
	var at []string
	for _, m := range machines {
		at = append(at, "https://"+net.JoinHostPort(o.address(t, m), "6443")+"/readyz")
	}

	go func() {
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for {
			for _, url := range at {
				if answer, err := client.Get(url); err == nil {
					_ = answer.Body.Close()
					if answer.StatusCode == http.StatusOK {
						ready <- time.Since(start)
						return
					}
				}
			}

			select {
			case <-tick.C:
			case <-t.Context().Done():
				return
			}
		}
	}()
	return ready
}

// TestBackups destroys all control plane nodes of a cluster, including their disks, while a client watches the API. It
// then restores the cluster onto other machines from an S3 store. Before that, it takes, tests and opens backups and
// recovers objects from one. Afterwards, one of the old control plane nodes returns.
func TestBackups(t *testing.T) {
	f, o := newHosts(t, "backups", 8) // m1-m3 and later m6-m8: control plane; m4: worker; m5: store
	key := filepath.Join(o.dir, "backup.key")
	backupSection := o.must(t, "backup", "key", key) + o.s3(t, "m5")
	o.checkStores(t, "m5", backupSection)
	more := backupSection + "apiServer: {extraArgs: {etcd-compaction-interval: 5s}}\n"
	cluster := func(planes string) {
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, planes, "m4")+more)
	}
	cluster("m1 m2 m3")
	o.must(t, "apply", "--yes")
	kube := func(on, args string) string { t.Helper(); return o.on(t, on, kubectl+args) }
	kube("m1", "create namespace shop")
	kube("m1", "create configmap before --namespace shop")
	kube("m1", "create secret generic password --namespace shop --from-literal=is=old")

	o.must(t, "backup", "now")
	all := o.listBackups(t)
	if len(all) == 0 || len(all[0].Hosts) != 1 || !slices.Equal(all[0].Stores, []string{"offsite"}) {
		t.Fatalf("the backups are %+v", all)
	}
	saved := all[0].Name
	if got := o.must(t, "backup", "test"); !strings.Contains(got, "Restore test passed") {
		t.Errorf("backup test says %s", got)
	}
	if got := o.must(t, "backup", "show", "latest"); !strings.Contains(got, "objects") ||
		strings.Contains(got, "FAILED") {
		t.Errorf("a backup that was tested is shown as\n%s", got)
	}
	o.must(t, "backup", "key", key, "--record-signer")
	o.must(t, "backup", "test", saved, "--identity", key)
	o.must(t, "backup", "get", saved, "--out", filepath.Join(o.dir, "saved.backup"))
	mentions(t, o.must(t, "status"), "the newest tested backup is")
	// Members can be compared only after etcd has compacted its history, which the API servers trigger periodically.
	o.eventuallyOn(t, "m1", "all members of etcd to be compared before a backup",
		"systemctl start kubewright-backup; journalctl -u kubewright-backup | grep -q 'compared 3 etcd members' && "+
			"echo yes || echo no", "yes")
	// The timer's unit also reaches the store through the proxy.
	mentions(t, o.on(t, "m1", "journalctl -u kubewright-backup"), "copying the backup to store offsite")
	if got := o.on(t, "m1", "cat "+backup.RecordPath); strings.Contains(got, `"failed"`) {
		t.Errorf("a scheduled backup or its copy failed:\n%s", got)
	}
	o.checkBackupSignals(t, "m1", "m2", "m3")
	// Recover a namespace and its Secret while the cluster keeps running.
	kube("m1", "delete namespace shop")
	if got := o.must(t, "backup", "recover", "namespace/shop", "--from", saved, "--yes"); !strings.Contains(got,
		" password") {
		t.Errorf("backup recover says %s", got)
	}
	if got := kube("m1", "get secret password --namespace shop -o jsonpath={.data.is}"); got != "b2xk" {
		t.Errorf("the recovered Secret contains %q", got)
	}
	if got := o.must(t, "backup", "open", saved, "--", "sh", "-c",
		"sed -n 's/.*server: //p' $KUBECONFIG"); !strings.Contains(got, "https://127.0.0.1:") {
		t.Errorf("the API server of the opened backup is at %q", got)
	}
	o.checkOpenedBackup(t, saved, all[0].Hosts[0])

	w := o.watchConfigMaps(t, "m1", "shop")
	kube("m1", "create configmap changed --namespace shop")
	o.must(t, "backup", "now")
	kube("m1", "create configmap after --namespace shop")
	kube("m1", "delete configmap before --namespace shop")
	w.waitForSync(t, "shop")
	// The forgery claims to be the newest backup, and lacks the ConfigMap "changed".
	o.storeForgery(t, "m5", filepath.Join(o.dir, "saved.backup"), key)

	for _, m := range []string{"m1", "m2", "m3"} {
		f.machines(t, "kill", m)
	}
	cluster("m6 m7 m8")
	ready := o.timeUntilAPIReady(t, "m6", "m7", "m8")
	w.to(o.address(t, "m6"))
	start := time.Now()
	if said := o.must(t, "restore", "newest", "--identity", key, "--yes", "--cluster", "e2e"); !strings.Contains(said,
		"m1 ("+o.address(t, "m1")+") was a control plane or etcd host") {
		t.Errorf("restore does not mention the former control plane nodes:\n%s", said)
	}
	testlog.Printf(t, "restore from the store onto fresh machines: API ready after %.0f s, complete after %.0f s",
		(<-ready).Seconds(), time.Since(start).Seconds())
	if there := w.waitForSync(t, "shop"); !slices.Contains(there, "shop/before") ||
		!slices.Contains(there, "shop/changed") || slices.Contains(there, "shop/after") {
		t.Errorf("after the restore, there are %v", there)
	}
	o.planEmpty(t)
	o.eventuallyOn(t, "m6", "all nodes to be ready", kubectl+"get nodes --no-headers | grep -cw Ready", "4")
	if got := kube("m6", "get secret password --namespace shop -o jsonpath={.data.is}"); got != "b2xk" {
		t.Errorf("the Secret holds %q", got)
	}
	o.checkBackupsAfterRestore(t)

	// An old control plane node returns with its old data. It must stay isolated from the restored cluster.
	f.machines(t, "start", "m1")
	o.eventuallyOn(t, "m1", "its etcd member to run", "crictl ps -q --name '^etcd$' | wc -l", "1")
	o.planEmpty(t)
	if got := kube("m6", "get nodes -o name"); strings.Contains(got, "m1") {
		t.Errorf("the nodes are %s", got)
	}
	if got := w.waitForSync(t, "shop"); !slices.Contains(got, "shop/before") {
		t.Errorf("after an old control plane came back, there are %v", got)
	}
}

// TestRestore checks that a restore rejects bad backups, survives being killed and works onto other topologies.
func TestRestore(t *testing.T) {
	f := newFixture(t, "restore")
	f.machines(t, "up", "--count", "8")
	r := newRestored(t, newOperator(t, f, ""))
	// The last part fills a disk, which can leave the node with DiskPressure.
	r.inSequence(t, part{"killed", r.restoreWithKills}, part{"other topologies", r.restoreOntoOtherHosts},
		part{"bad backups", r.refuseBadBackups})
}

// restored is a cluster with a backup, used to check the state after restoring that backup.
type restored struct {
	operator
	saved string // path of the backup file
}

// newRestored creates a cluster with one control plane node and one worker, and takes a backup.
func newRestored(t *testing.T, o operator) restored {
	t.Helper()
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1", "m2"))
	o.must(t, "apply", "--yes")
	o.on(t, "m1", kubectl+"create configmap kept")
	o.must(t, "backup", "now")
	r := restored{o, filepath.Join(o.dir, "saved.backup")}
	o.must(t, "backup", "get", "newest", "--out", r.saved)
	o.on(t, "m1", kubectl+"create configmap lost")
	return r
}

// checkRestored verifies that the cluster has the backup's state, then changes it again for the next restore.
func (r restored) checkRestored(t *testing.T) {
	t.Helper()
	if got := r.on(t, "m1", kubectl+"get configmaps -o name"); !strings.Contains(got, "/kept") ||
		strings.Contains(got, "/lost") {
		t.Errorf("unexpected ConfigMaps after the restore: %s", got)
	}
	r.planEmpty(t)
	r.on(t, "m1", kubectl+"create configmap lost")
}

// restoreWithKills kills the restore each time a step starts for the first time, and reruns it.
func (r restored) restoreWithKills(t *testing.T) {
	begun := map[string]bool{}
	for kills := 0; ; kills++ {
		ended := r.killedWhen(t, func(v event.Event) bool {
			is := v.Kind == event.StepStarted && !begun[v.Step]
			begun[v.Step] = true
			return is
		}, "restore", r.saved, "--yes", "--cluster", "e2e", "--output", "json")
		if ended == nil {
			continue
		}
		if ended.code != 0 {
			t.Fatalf("after %d kills, restore exits with %d:\n%s", kills, ended.code, ended.stderr)
		}
		testlog.Printf(t, "it was killed %d times", kills)
		break
	}

	r.checkRestored(t)
}

// restoreOntoOtherHosts restores the same backup repeatedly, onto a different topology each time.
func (r restored) restoreOntoOtherHosts(t *testing.T) {
	for _, c := range []struct {
		what  string
		roles map[string]string
		more  string
	}{
		{"onto dedicated etcd hosts, with a separate etcd for events", map[string]string{"control-plane": "m1",
			"etcd": "m3 m4 m5", "worker": "m2"}, "etcd: {events: {hosts: [m1]}}\n"},
		{"onto five members", map[string]string{"control-plane, worker": "m1 m2 m6 m7 m8"}, ""},
		{"onto one member", map[string]string{"control-plane": "m1", "worker": "m2"}, ""},
	} {
		r.write(t, filepath.Join(r.dir, "cluster.yaml"), r.fileWith(t, c.roles)+c.more)
		start := time.Now()
		r.must(t, "restore", r.saved, "--yes", "--cluster", "e2e", "--force") // most of the hosts are removed
		testlog.Printf(t, "%s: %.0f s", c.what, time.Since(start).Seconds())
		r.checkRestored(t)
	}
}

// refuseBadBackups checks that a restore rejects unusable backups before it stops anything.
func (o operator) refuseBadBackups(t *testing.T) {
	o.must(t, "backup", "now")
	path := filepath.Join(o.dir, "good.backup")
	o.must(t, "backup", "get", "--out", path)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	o.must(t, "backup", "key", filepath.Join(o.dir, "other.key"))
	running := o.containers(t, "m1")
	refused := func(what, want string, args ...string) {
		t.Helper()
		r := o.run(t, append([]string{"restore", "--yes", "--cluster", "e2e"}, args...)...)
		if r.code == 0 || !strings.Contains(strings.Join(strings.Fields(r.stderr), " "), want) {
			t.Errorf("%s: restore exits with %d; want it to say %q:\n%s", what, r.code, want, r.stderr)
		}
		if now := o.containers(t, "m1"); now != running {
			t.Fatalf("%s: containers were stopped:\n%s\nbefore:\n%s", what, now, running)
		}
	}

	o.write(t, filepath.Join(o.dir, "half.backup"), string(whole[:len(whole)/2]))
	refused("half a backup", "truncated", filepath.Join(o.dir, "half.backup"))
	refused("another key", "none of the given keys can decrypt", path, "--identity", filepath.Join(o.dir, "other.key"))
	refused("an unknown name", "backup e2e-0 not found", "e2e-0")
	o.refusesForgeries(t, path)

	// The disk is filled before each command, because the kubelet frees some space when it removes old containers.
	const fill = "n=$(($(df --output=avail -B1 /var/lib/etcd | tail -1) - 300000)); " +
		"[ $n -le 0 ] || fallocate -l $n $(mktemp /var/lib/etcd/full.XXXX)"
	o.on(t, "m1", fill)
	refused("a full disk", "restoring the etcd snapshot needs", path)
	o.on(t, "m1", fill)
	if r := o.run(t, "backup", "now"); r.code == 0 || !strings.Contains(r.stderr, "not enough disk space") {
		t.Errorf("on a full disk, backup now exits with %d:\n%s", r.code, r.stderr)
	}
	if !o.statusFailsOn(t, condition.BackupFailed) {
		t.Errorf("status does not fail on the only host's failed backup:\n%s", o.run(t, "status").stdout)
	}

	o.on(t, "m1", "rm /var/lib/etcd/full.*")
	o.must(t, "backup", "now")
	if o.statusFailsOn(t, condition.BackupFailed) {
		t.Error("status still fails after a backup has succeeded")
	}
	// The host recorded the backup's copy before it tried to fetch it. The next apply removes that record.
	mentions(t, o.must(t, "apply", "--yes"), "- fetched backup ")
}
