package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestDrainsKeepWorkloads reboots, drains and taints the workers m2 and m3 under applications that cannot simply move.
func TestDrainsKeepWorkloads(t *testing.T) {
	_, o := newHosts(t, "workloads", 3)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1", "m2 m3"))
	o.must(t, "apply", "--yes")
	o.testserver(t, "m2", "m3")

	for _, p := range append(o.outcomeParts(), []part{{"slow starters and an OS update", o.rebootSlowStarters},
		{"image on one node", o.rebootWithoutImage}, {"rejected Pods", o.drainRejectedPods},
		{"NoExecute taint", o.taintWorkers}}...) {
		t.Run(p.name, p.run)
		if got := o.kube(t, "get nodes -o jsonpath={..taints}"); strings.Contains(got, kubenode.QueuedTaint) {
			t.Errorf("%s left taints: %s", p.name, got)
		}
		o.must(t, "node", "reboot", "--cancel", "--yes")
		o.closeShop(t)
	}

	o.checkRebootEnded(t)
}

// exits runs a command, and checks its exit code and its output.
func (o operator) exits(t *testing.T, code int, command string, texts ...string) {
	t.Helper()
	r := o.run(t, strings.Fields(command)...)
	testlog.Print(t, r.stdout+r.stderr)
	if r.code != code {
		t.Errorf("%s exits with %d, want %d", command, r.code, code)
	}
	mentions(t, strings.Join(strings.Fields(r.stdout+r.stderr), " "), texts...)
}

// pendingUpdate installs a package and edits its configuration file. The only source then offers a version that
// replaces the file.
const pendingUpdate = `set -e; mkdir -p /srv/apt/p/DEBIAN /srv/apt/p/etc; cd /srv/apt; chmod -R 755 .
echo /etc/shop.conf > p/DEBIAN/conffiles
for v in 1 2; do
  printf 'Package: shop\nVersion: %s\nArchitecture: all\nMaintainer: test\nDescription: test\n' $v > p/DEBIAN/control
  echo $v > p/etc/shop.conf; dpkg-deb -b p $v.deb
done
dpkg -i 1.deb; echo edited > /etc/shop.conf
(cat p/DEBIAN/control; echo Filename: ./2.deb; stat -c 'Size: %s' 2.deb; echo SHA256: $(sha256sum 2.deb | cut -c-64)) > Packages
rm -f /etc/apt/sources.list.d/*; echo 'deb [trusted=yes] file:/srv/apt ./' > /etc/apt/sources.list`

func (o operator) rebootSlowStarters(t *testing.T) {
	manual, err := os.ReadFile("../../docs/operate/nodes.md")
	update := regexp.MustCompile(`--run '([^']*apt-get update[^']*)'`).FindSubmatch(manual)
	if update == nil {
		t.Fatal("the manual has no command for updates: ", err)
	}

	o.on(t, "m2", pendingUpdate)
	o.on(t, "m3", pendingUpdate)
	o.openShop(t, shopDeployment("slow", testImage, 2, 15)+shopDeployment("single", testImage, 1, 0),
		"deployment/slow", "deployment/single")
	w := o.watchShop(t, "m1", "127.0.0.1:6443", "slow")
	shown := o.must(t, "node", "reboot", "m2", "m3", "--yes", "--timeout", "3m", "--run", string(update[1]))
	testlog.Print(t, shown)
	w.requireReady(t, 1)
	mentions(t, strings.Join(strings.Fields(shown), " "), "workloads with one ready replica", "Deployment shop/single")

	if got := o.kube(t, "-n shop get deployment slow -o jsonpath={.status.readyReplicas}"); got != "2" {
		t.Errorf("the command ended with %q replicas ready", got)
	}
	if got := o.on(t, "m3", "echo $(dpkg-query -W shop; cat /etc/shop.conf)"); got != "shop 2 edited" {
		t.Errorf("after the update, the package and its file are %q", got)
	}
}

// deployOnM2 starts and watches two replicas on m2.
func (o operator) deployOnM2(t *testing.T, image string) *shopWatcher {
	t.Helper()
	o.openShopOnM2(t, shopDeployment("web", image, 2, 0), "deployment/web")
	return o.watchShop(t, "m1", "127.0.0.1:6443", "web")
}

func (o operator) rebootWithoutImage(t *testing.T) {
	const image = "example.test/only-on-m2:1"
	o.on(t, "m2", "ctr -n k8s.io images tag "+testImage+" "+image)
	w := o.deployOnM2(t, image)
	for range 2 {
		o.exits(t, 1, "node reboot m2 m3 --yes --timeout 3m", "Deployment shop/web cannot move", "ErrImageNeverPull",
			"--allow Regression=m2")
	}
	w.requireReady(t, 1)
}

func (o operator) drainRejectedPods(t *testing.T) {
	w := o.deployOnM2(t, testImage)
	o.kube(t, "label namespace shop pod-security.kubernetes.io/enforce=restricted")
	o.exits(t, 1, "node reboot m2 --yes --timeout 3m", "Deployment shop/web cannot move", "violates PodSecurity")
	w.requireReady(t, 1)
	o.must(t, "node", "reboot", "--cancel", "--yes")
	o.exits(t, 0, "node drain m2 --yes", "Deployment shop/web is interrupted", "violates PodSecurity")
	o.must(t, "node", "uncordon", "m2")
	wait(t, "status to name the workload, once it is a minute old", func(context.Context) error {
		if r := o.run(t, "status"); r.code != 0 || !mentionsAll(r, "shop/web") {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	})
}

func (o operator) taintWorkers(t *testing.T) {
	o.openShop(t, shopDeployment("web", testImage, 4, 0), "deployment/web")
	o.kube(t, "-n shop create poddisruptionbudget web --selector app=web --min-available 3")
	w := o.watchShop(t, "m1", "127.0.0.1:6443", "web")
	path := filepath.Join(o.dir, "cluster.yaml")
	original := o.fileOf(t, "m1", "m2 m3")
	o.write(t, path, strings.ReplaceAll(original, "roles: [worker]", "roles: [worker], pool: gpu")+
		"pools: [{name: gpu, taints: [{key: gpu, effect: NoExecute}]}]\n")
	o.exits(t, 0, "plan", "not tolerated by", "outage of Deployment shop/web")
	o.exits(t, 1, "apply --yes", "cannot be scheduled", "remove the new NoExecute taint")
	o.write(t, path, original)
	o.exits(t, 0, "apply --yes")
	w.requireReady(t, 3)
}

// BenchmarkRebootInUse reboots three workers under the applications of putInUse, in turns with Kubewright and with a
// loop of kubectl drain, reboot, a wait for the node, and kubectl uncordon. Each turn starts with new Pods.
func BenchmarkRebootInUse(b *testing.B) {
	_, o := newHosts(b, "reboot-bench", 4)
	workers := []string{"m2", "m3", "m4"}
	o.write(b, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(b, "m1", strings.Join(workers, " ")))
	o.must(b, "apply", "--yes")
	o.testserver(b, workers...)

	totals := map[string]float64{}
	measure := func(tool string, reboot func()) {
		w := o.putInUse(b, "m4", "m1", "127.0.0.1:6443")
		start := time.Now()
		reboot()
		totals[tool+"-s"] += time.Since(start).Seconds()
		o.kube(b, "-n shop rollout status --timeout=3m deployment/slower") // an outage can outlast the tool
		w.stop()
		totals[tool+"-evictions"] += float64(len(w.evicted))
		totals[tool+"-s-without-replica"] += w.outage.Seconds()
		o.closeShop(b)
	}

	for b.Loop() {
		measure("kubewright", func() { o.must(b, append([]string{"node", "reboot", "--yes"}, workers...)...) })
		measure("kubectl", func() {
			for _, node := range workers {
				o.rebootWithKubectl(b, node)
			}
		})
	}

	for unit, total := range totals {
		b.ReportMetric(total/float64(b.N), unit)
	}
}

func (o operator) rebootWithKubectl(t testing.TB, node string) {
	t.Helper()
	state := "get node " + node + ` -o jsonpath='{..bootID} {.status.conditions[?(@.type=="Ready")].status}'`
	bootID, _, _ := strings.Cut(o.kube(t, state), " ")
	o.kube(t, "drain --ignore-daemonsets --delete-emptydir-data "+node)
	o.on(t, node, "systemd-run -q --on-active=0.5 --timer-property=AccuracySec=1ms systemctl reboot")
	o.eventually(t, node+" to be Ready again", kubectl+state+" | grep -v "+bootID, "True")
	o.kube(t, "uncordon "+node)
}
