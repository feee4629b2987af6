package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource/protocol"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// BenchmarkLargeCluster measures the median time and the peak memory of plan, status and doctor in a cluster with one
// real host, first with 100 fake nodes and 3,000 Pods, then with ten times as many. The fake nodes are not in the
// cluster file, so it measures API reads, and not connections to hosts.
func BenchmarkLargeCluster(b *testing.B) {
	f := newFixture(b, "large-bench")
	f.machines(b, "up", "--count", "1", "--memory", "10G")
	// metrics-server would try to scrape the fake nodes.
	o := newOperator(b, f, "network: {podRanges: ["+fakePodRange+"]}\naddons: {metricsServer: {disabled: true}}\n"+
		"scheduler: {extraArgs: {kube-api-qps: 200, kube-api-burst: 400}}\n")
	file := filepath.Join(o.dir, "cluster.yaml")
	content, err := os.ReadFile(file)
	if err != nil {
		b.Fatal(err)
	}

	o.write(b, file, strings.Replace(string(content), "[control-plane]", "[control-plane, worker]", 1))
	o.must(b, "apply", "--yes")
	version := o.on(b, "m1", kubectl+"get node m1 -o jsonpath={.status.nodeInfo.kubeletVersion}")
	fakes := startFakeNodes(b, o)
	for _, nodes := range []int{100, 1000} {
		start := time.Now()
		fakes.grow(b, nodes, version)
		stuck := fakes.addStuckPod(b, nodes-1)
		fakes.waitForDaemonSets(b)
		testlog.Printf(b, "%5.1fs  until %d nodes run their Pods", time.Since(start).Seconds(), nodes)

		unknown := fmt.Sprintf("%d more like this, on fake-", nodes-3)
		for _, c := range []struct {
			command string
			says    []string
		}{
			{"plan", []string{"nothing to do"}},
			{"status", []string{stuck, unknown}},
			{"doctor", []string{stuck, unknown}},
		} {
			b.Run(fmt.Sprintf("%s/nodes=%d", c.command, nodes), func(b *testing.B) { o.measure(b, c.command, c.says) })
		}

		// The fake nodes are not Kubewright's to remove.
		o.must(b, "apply", "--yes")
		o.hasHealthyNodes(b, 1+nodes)
	}
}

// addStuckPod adds a Pod that cannot pull its image on a node. It is the last in the list of its namespace, so a
// command that reports it has read the Pods before it. It returns the Pod's name.
func (f *fakeNodes) addStuckPod(t testing.TB, node int) string {
	t.Helper()
	pod := f.pod(fmt.Sprintf("zz-stuck-%04d", node), node, 251)
	pod.Status.ContainerStatuses[0].State = corev1.ContainerState{
		Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull", Message: "no route to host"}}
	if err := f.store(t.Context(), map[string]runtime.Object{"/registry/pods/default/" + pod.Name: pod}); err != nil {
		t.Fatal(err)
	}

	asJSON, err := json.Marshal(pod)
	if err != nil {
		t.Fatal(err)
	}
	testlog.Printf(t, "a Pod has %d bytes as JSON and %d as protobuf", len(asJSON), pod.Size())
	return pod.Name
}

// waitForDaemonSets starts the Pods of DaemonSets until every node runs them.
func (f *fakeNodes) waitForDaemonSets(t testing.TB) {
	t.Helper()
	wait(t, "the DaemonSets", func(ctx context.Context) error {
		if err := f.startDaemonPods(ctx); err != nil {
			return err
		}
		var sets appsv1.DaemonSetList
		if err := callAPI(ctx, f.api.Get().AbsPath("/apis/apps/v1/daemonsets"), nil, &sets); err != nil {
			return err
		}

		for _, s := range sets.Items {
			if int64(s.Status.NumberReady) != 1+f.count.Load() {
				return fmt.Errorf("DaemonSet %s has %d ready Pods", s.Name, s.Status.NumberReady)
			}
		}
		return nil
	})
}

// hasHealthyNodes checks that status reports n healthy nodes, and has completed all its checks.
func (o operator) hasHealthyNodes(t testing.TB, n int) {
	t.Helper()
	var s status.Status
	if err := json.Unmarshal([]byte(o.must(t, "status", "--output", "json")), &s); err != nil {
		t.Fatal(err)
	}
	healthy := slices.DeleteFunc(s.Nodes, func(n status.NodeStatus) bool { return n.State != status.Healthy })
	if len(healthy) != n {
		t.Errorf("status reports %d healthy nodes, want %d", len(healthy), n)
	}

	for _, c := range s.Checks {
		if c.State == status.Unknown {
			t.Errorf("status could not check %s: %s", c.Name, c.Why)
		}
	}
}

// measure reports the median time and the peak memory of a command, which must succeed with a short output that has
// the given texts.
func (o operator) measure(b *testing.B, command string, says []string) {
	var times []time.Duration
	var peak peakMemory
	for b.Loop() {
		cmd := o.command(command)
		var out bytes.Buffer
		cmd.Stdout = &out
		cmd.Stderr = &out
		start := time.Now()
		if err := cmd.Start(); err != nil {
			b.Fatal(err)
		}

		ended := make(chan error)
		go func() { ended <- cmd.Wait() }()
		err := peak.watch(cmd.Process.Pid, o.Name(), ended)
		times = append(times, time.Since(start))
		got := out.String()
		if err != nil || strings.Count(got, "\n") > 100 || strings.Contains(got, "could not check") ||
			slices.ContainsFunc(says, func(text string) bool { return !strings.Contains(got, text) }) {
			b.Errorf("%s ends with %v; want at most 100 lines with %q:\n%s", command, err, says, got)
		}
	}

	if peak.workstation == 0 || peak.agent == 0 {
		b.Errorf("a process was not found: %+v", peak)
	}
	slices.Sort(times)
	b.ReportMetric(times[len(times)/2].Seconds(), "median-s")
	b.ReportMetric(float64(peak.workstation)/1e6, "workstation-MB")
	b.ReportMetric(float64(peak.agent)/1e6, "agent-MB")
}

// peakMemory holds the highest resident set sizes in bytes.
type peakMemory struct{ workstation, agent int64 }

// watch samples the program and the agents in a set of machines until the program has ended, and returns its result.
// The program's rusage is of no use, because it includes the memory of the test before exec.
func (p *peakMemory) watch(pid int, set string, ended <-chan error) error {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case err := <-ended:
			return err
		case <-tick.C:
		}

		p.workstation = max(p.workstation, peakRSS("/proc/"+strconv.Itoa(pid)))
		// Processes can exit at any time, so errors are expected.
		processes, _ := os.ReadDir("/proc")
		for _, process := range processes {
			dir := "/proc/" + process.Name()
			program, _ := os.Readlink(dir + "/exe")
			if !strings.Contains(program, protocol.Home) && !strings.Contains(program, protocol.UploadPrefix) {
				continue
			}
			if groups, _ := os.ReadFile(dir + "/cgroup"); strings.Contains(string(groups), set) {
				p.agent = max(p.agent, peakRSS(dir))
			}
		}
	}
}

// peakRSS returns the highest resident set size of the process with a directory in /proc, or 0 if it has exited.
func peakRSS(dir string) int64 {
	content, _ := os.ReadFile(dir + "/status")
	_, rest, _ := strings.Cut(string(content), "VmHWM:")
	var kibibytes int64
	_, _ = fmt.Sscan(rest, &kibibytes)
	return kibibytes << 10
}
