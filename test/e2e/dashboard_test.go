package e2e

import (
	"bufio"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/ui/dashboard/browsertest"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// dashboardTest is a cluster whose dashboard is open in a browser.
type dashboardTest struct {
	operator
	browser *browsertest.Browser
	process *exec.Cmd
}

// TestDashboard watches a cluster in Chromium while hosts fail. It leaves screenshots in the journals' directory.
func TestDashboard(t *testing.T) {
	d := dashboardTest{browser: browsertest.Start(t)}
	_, d.operator = newHosts(t, "dashboard", 5)
	file := strings.Replace(d.fileOf(t, "m1 m2 m3", ""), "name: e2e", "name: demo", 1) +
		"- {name: m4, address: " + d.address(t, "m4") + ", roles: [worker], pool: web}\n" +
		"- {name: m5, address: " + d.address(t, "m5") + ", roles: [worker], pool: batch}\n" +
		"pools: [{name: web}, {name: batch}]\n"
	d.writeFile(t, "cluster.yaml", file)
	d.must(t, "apply", "--yes")
	d.must(t, "backup", "now")

	d.open(t)
	d.see(t, "h1", "demo is healthy")
	t.Run("healthy", d.showsEverySection)
	t.Run("apply", func(t *testing.T) { d.followsApply(t, file) })
	t.Run("killed host", d.showsKilledHost)
	t.Run("killed leader", d.showsKilledLeader)
	t.Run("HTML in a Pod's message", d.showsMarkupAsText)
	t.Run("no quorum", d.worksWithoutQuorum)
	t.Run("stopped", d.showsItsOwnEnd)
}

// open starts the dashboard, and opens the URL that it prints.
func (d *dashboardTest) open(t *testing.T) {
	t.Helper()
	d.process = d.command("dashboard")
	d.process.Stderr = os.Stderr
	output, err := d.process.StdoutPipe()
	noError(t, err)
	noError(t, d.process.Start())
	t.Cleanup(func() {
		_ = d.process.Process.Kill() // both fail if the test has already ended the process
		_ = d.process.Wait()
	})

	for lines := bufio.NewScanner(output); lines.Scan(); {
		if url := strings.TrimSpace(lines.Text()); strings.HasPrefix(url, "http://") {
			d.browser.Open(t, url)
			return
		}
	}
	t.Fatal("the dashboard ended without printing a URL")
}

// see waits for a text on the page, and returns the time that this took.
func (d *dashboardTest) see(t *testing.T, selector, text string) time.Duration {
	t.Helper()
	took := d.browser.WaitFor(t, selector, text)
	testlog.Printf(t, "%5.1fs  until %s shows %q", took.Seconds(), selector, text)
	return took
}

// photograph saves the first screen, and the whole page.
func (d *dashboardTest) photograph(t *testing.T, name string) {
	t.Helper()
	d.browser.Eval(t, "scrollTo(0, 0)")
	d.browser.SetWindow(t, 1280, 680, "light")
	d.browser.Screenshot(t, filepath.Join(*journals, "dashboard", name+".png"))
	d.browser.SetWindow(t, 1280, 2200, "light")
	d.browser.Screenshot(t, filepath.Join(*journals, "dashboard", name+"-all.png"))
}

func (d *dashboardTest) showsEverySection(t *testing.T) {
	defer d.photograph(t, "healthy")
	d.see(t, ".etcd", "3 of 3 members are healthy; 1 may fail")
	d.see(t, "#summary", "Matches the cluster")
	d.see(t, "#summary", "Newest")
	d.see(t, "#certificates", "etcd/peer")
	d.see(t, "#history", "1. apply demo succeeded")
	mentions(t, d.browser.Text(t, "#cluster"), "leader", "Pool web", "Pool batch")
	if problems := d.browser.Errors(t); len(problems) > 0 {
		t.Errorf("the browser reports errors: %q", problems)
	}
}

// followsApply applies a change with a password while the dashboard runs.
func (d *dashboardTest) followsApply(t *testing.T, file string) {
	const password = "marker-7f3a91c2"
	defer d.photograph(t, "applied")
	d.writeFile(t, "cluster.yaml", file+"# password: "+password+"\nkubelet: {maxPods: 120}\n")
	d.see(t, "#summary", "Differs on")

	apply := d.command("apply", "--yes", "--lock-timeout=1s")
	var output strings.Builder
	apply.Stdout = &output
	apply.Stderr = &output
	noError(t, apply.Start())
	applied := make(chan error, 1)
	go func() { applied <- apply.Wait() }()
	d.see(t, "#summary", "In progress: apply demo")
	d.see(t, "#runs", "Now:")
	d.browser.Click(t, "#runs summary")
	d.photograph(t, "applying")
	if err := <-applied; err != nil {
		t.Fatalf("apply: %v\n%s", err, &output)
	}

	d.see(t, "#history", "2. apply demo succeeded")
	d.see(t, "#summary", "Matches the cluster")
	d.browser.WaitInFrame(t, "#runs iframe", "h1", "apply demo: done")
	d.browser.Click(t, "#revision-2 summary")
	d.see(t, "#revision-2", "+kubelet: {maxPods: 120}")
	if strings.Contains(d.browser.Eval(t, "document.documentElement.outerHTML"), password) {
		t.Error("the page contains the password")
	}
}

// firstCommand is the first command that the page offers.
const firstCommand = `document.querySelector("#problems .command")?.textContent ?? ""`

// awaitDeadNode waits until the Node of a silent host is shown as unhealthy. It must never be healthy meanwhile,
// although its condition stays Ready for 50 seconds.
func (d *dashboardTest) awaitDeadNode(t *testing.T, host string) {
	t.Helper()
	nodeRow := `document.querySelector("#host-` + host + ` .states li")`
	for start := time.Now(); ; time.Sleep(250 * time.Millisecond) {
		switch tone := d.browser.Eval(t, nodeRow+".className"); {
		case tone == "bad":
			return
		case tone != "unknown", time.Since(start) > 3*time.Minute:
			t.Errorf("%s after %s went silent, its Node is %s: %s", time.Since(start), host, tone,
				d.browser.Eval(t, nodeRow+".textContent"))
			return
		}
	}
}

func (d *dashboardTest) showsKilledHost(t *testing.T) {
	d.see(t, "h1", "demo is healthy")
	noError(t, d.Kill(t.Context(), "m5"))
	// The SSH keepalive alone would take 20 seconds.
	if took := d.see(t, ".tile.bad", "m5"); took > 12*time.Second {
		t.Errorf("m5 turned red after %s", took)
	}
	if first := d.browser.Eval(t, firstCommand); first == "" || strings.Contains(first, "remove") {
		t.Errorf("the first command for a silent host is %q; want one that diagnoses it", first)
	}
	d.awaitDeadNode(t, "m5")
	d.see(t, "#problems", "the host is unreachable")
	d.see(t, "#problems .command", "kubewright node remove m5")
	d.photograph(t, "unreachable")
	d.browser.Click(t, ".tile.bad")
	d.see(t, "#host-m5", "Check that the host is running")
	d.browser.Click(t, "#host-m5 .close")

	noError(t, d.Start(t.Context(), "m5"))
	d.see(t, ".tile.good", "m5")
	d.see(t, "h1", "demo is healthy")
}

// leaderBox selects the etcd member that the page shows as the leader.
const leaderBox = ".etcd .box:has(.leader)"

// showsKilledLeader kills m1 while it leads etcd. As the first control plane host, it is also the one that reads the
// API for the dashboard and for "status --watch".
func (d *dashboardTest) showsKilledLeader(t *testing.T) {
	const expired = "the API was read through m1, which has stopped responding"
	d.see(t, "h1", "demo is healthy")
	d.moveLeaderTo(t, "m1")
	d.see(t, leaderBox, "m1 leader")
	awaitStatus := d.watchStatus(t)
	awaitStatus(func(s status.Status) bool { return s.Healthy })

	noError(t, d.Kill(t.Context(), "m1"))
	// Both must tell before the next complete status, which waits 20 seconds for the SSH keepalive.
	silent := awaitStatus(func(s status.Status) bool {
		return slices.ContainsFunc(s.Findings, func(f plan.Finding) bool { return f.Is(condition.HostUnreachable) })
	})
	for _, addon := range silent.Addons {
		if addon.State != status.Unknown || addon.Why != expired {
			t.Errorf("status --watch shows %s as %s (%s); want unknown: %s", addon.Name, addon.State, addon.Why,
				expired)
		}
	}
	d.see(t, "#problems", expired)
	if healthy := d.browser.Text(t, ".tile.good, #software .good, "+leaderBox); healthy != "" {
		t.Errorf("after m1 went silent, the page still vouches for %q", healthy)
	}
	d.photograph(t, "silent-leader")

	d.see(t, leaderBox, "leader")
	if leader := d.browser.Text(t, leaderBox); leader != "m2 leader" && leader != "m3 leader" {
		t.Errorf("without m1, the page shows %q; want one other leader", leader)
	}
	d.see(t, ".etcd", "2 of 3 members are healthy, 1 unknown; none of them may fail")

	noError(t, d.Start(t.Context(), "m1"))
	d.see(t, ".etcd", "3 of 3 members are healthy; 1 may fail")
	d.see(t, "h1", "demo is healthy")
}

// moveLeaderTo makes the etcd member on a host the leader.
func (d *dashboardTest) moveLeaderTo(t *testing.T, host string) {
	t.Helper()
	d.see(t, leaderBox, "leader")
	leader, _, _ := strings.Cut(d.browser.Text(t, leaderBox), " ")
	if leader == host {
		return
	}
	members := d.etcdctl(t, leader, "etcd", "member list")
	for line := range strings.Lines(members) {
		if id, _, found := strings.Cut(line, ", started, "+host+","); found {
			d.etcdctl(t, leader, "etcd", "move-leader "+id)
			return
		}
	}
	t.Fatalf("%s is not among the members:\n%s", host, members)
}

// watchStatus runs "status --watch" until the end of the test, or for at most 3 minutes. The returned function waits
// for the next status that meets a condition.
func (d *dashboardTest) watchStatus(t *testing.T) func(wanted func(status.Status) bool) status.Status {
	t.Helper()
	watch := d.command("status", "--watch", "--output", "json")
	output, err := watch.StdoutPipe()
	noError(t, err)
	noError(t, watch.Start())
	kill := func() { _ = watch.Process.Kill() } // it fails if the process has ended
	limit := time.AfterFunc(3*time.Minute, kill)
	t.Cleanup(func() {
		limit.Stop()
		kill()
		_ = watch.Wait() // it reports the kill
	})

	statuses := json.NewDecoder(output)
	return func(wanted func(status.Status) bool) status.Status {
		t.Helper()
		var previous status.Status
		for {
			var s status.Status
			if err := statuses.Decode(&s); err != nil {
				t.Fatalf("reading status --watch: %v; the last findings were %v", err, previous.Findings)
			}
			if wanted(s) {
				return s
			}
			previous = s
		}
	}
}

// showsMarkupAsText creates a Pod whose volume is missing. The kubelet's message quotes the path.
func (d *dashboardTest) showsMarkupAsText(t *testing.T) {
	const markup = "<img src=x onerror=document.body.remove()>"
	defer d.photograph(t, "markup")
	d.kube(t, `apply -f - <<'END'
apiVersion: v1
kind: Pod
metadata: {name: markup}
spec:
  nodeName: m4
  containers: [{name: c, image: none, imagePullPolicy: Never, volumeMounts: [{name: v, mountPath: /v}]}]
  volumes: [{name: v, hostPath: {type: Directory, path: "/`+markup+`"}}]
END`)
	d.see(t, "#problems", markup)
	if images := d.browser.Eval(t, "document.images.length"); images != "0" {
		t.Errorf("the page has %s images", images)
	}
}

// worksWithoutQuorum takes two of three etcd members away, and also writes the page to a file.
func (d *dashboardTest) worksWithoutQuorum(t *testing.T) {
	defer d.photograph(t, "no-quorum")
	noError(t, d.Kill(t.Context(), "m3"))
	d.see(t, ".etcd", "none of them may fail")
	d.on(t, "m2", "mv /etc/kubernetes/manifests/etcd.yaml /root/")
	d.see(t, "h1", "etcd has no quorum")
	d.see(t, "#problems .command", "kubewright etcd recover")

	d.must(t, "dashboard", "--no-plan", "--out", "page.html")
	page, err := os.ReadFile(filepath.Join(d.dir, "page.html"))
	noError(t, err)
	for _, want := range []string{"etcd has no quorum", "etcd/peer", "1. apply demo", "m3 is unreachable, and may"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the file lacks %q", want)
		}
	}
}

func (d *dashboardTest) showsItsOwnEnd(t *testing.T) {
	noError(t, d.process.Process.Signal(syscall.SIGSTOP))
	d.see(t, "h1", "Not connected")
	d.photograph(t, "stopped")
	noError(t, d.process.Process.Signal(syscall.SIGCONT))
	d.see(t, "#verdict", "demo")

	noError(t, d.process.Process.Signal(os.Interrupt))
	if err := d.process.Wait(); err != nil {
		t.Errorf("after Ctrl-C, the dashboard ends with %v", err)
	}
	d.see(t, "h1", "Not connected")
}
