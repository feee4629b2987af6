package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// BenchmarkCommands times the everyday commands on a small input and on one that is ten times as large, and prints
// their time, memory and growth. The cluster has one real host. Its other nodes are fake and not in the cluster file,
// so they add API reads, and no connections to hosts; BenchmarkScale covers those.
func BenchmarkCommands(b *testing.B) {
	if b.N > 1 {
		return // the first call has measured each command three times
	}

	f := newFixture(b, "commands-bench")
	f.machines(b, "up", "--count", "1", "--memory", "10G")
	// metrics-server would try to scrape the fake nodes, and apply would wait for them to stop their policy enforcers.
	o := newOperator(b, f, "network: {policy: false, podRanges: ["+fakePodRange+"]}\n"+withoutAddons+
		"scheduler: {extraArgs: {kube-api-qps: 200, kube-api-burst: 400}}\n")
	file := strings.Replace(must(b, "cat", filepath.Join(o.dir, "cluster.yaml")),
		"[control-plane]", "[control-plane, worker]", 1)
	bench := commandsBench{operator: o, b: b, file: file, table: &costTable{}}
	defer bench.table.print()

	for _, hosts := range []int{500, 5000} {
		bench.withHosts(hosts)
	}
	o.writeFile(b, "cluster.yaml", file)
	o.must(b, "apply", "--yes")
	for _, objects := range []int{200, 2000} {
		bench.withObjects(objects)
	}

	o.writeFile(b, "cluster.yaml", file)
	o.must(b, "apply", "--yes")
	fakes := startFakeNodes(b, o)
	for _, nodes := range []int{100, 1000} {
		bench.withNodes(fakes, nodes)
	}
}

// commandsBench holds the state of BenchmarkCommands.
type commandsBench struct {
	operator
	b *testing.B
	// file is the cluster file without applications.
	file  string
	table *costTable
}

// record measures a command, which must succeed and print the given texts.
func (c commandsBench) record(input, command string, says ...string) {
	c.table.add(input, command, c.measure(c.b, strings.Fields(command), says))
}

// withHosts measures the commands that only read a cluster file.
func (c commandsBench) withHosts(hosts int) {
	var file strings.Builder
	file.WriteString(fileHeader)
	for i := range hosts {
		role := "worker"
		if i < 3 {
			role = "control-plane"
		}
		fmt.Fprintf(&file, "- {name: h%d, address: 10.1.%d.%d, roles: [%s], labels: {rack: r%d}}\n",
			i, i/250, 1+i%250, role, i/40)
	}
	c.writeFile(c.b, "fleet.yaml", file.String()+"network: {podRanges: [10.128.0.0/10]}\n")

	const input = "500 hosts in the file"
	c.record(input, "validate fleet.yaml")
	c.record(input, "validate fleet.yaml --print", fmt.Sprint("h", hosts-1))
}

// withObjects measures the commands that depend on the user's manifests.
func (c commandsBench) withObjects(objects int) {
	var manifest strings.Builder
	for i := range objects - 1 { // the kustomization's own file counts against its limit
		fmt.Fprintf(&manifest, "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: set%d-%d, namespace: default}\n"+
			"data: {text: %s}\n", objects, i, strings.Repeat("x", 500))
	}
	c.writeFile(c.b, "objects/objects.yaml", manifest.String())
	c.writeFile(c.b, "objects/kustomization.yaml", "resources: [objects.yaml]\nnamePrefix: shop-\n")

	c.writeFile(c.b, "cluster.yaml", c.file+"manifests: [{name: objects, path: objects}]\n")
	c.record("200 objects in a kustomization", "validate")

	const input = "200 objects in a manifest"
	c.writeFile(c.b, "cluster.yaml", c.file+"manifests: [{name: objects, path: objects/objects.yaml}]\n")
	c.record(input, "validate")
	c.record(input, "plan --output json", "set")
	c.table.add(input, "apply --yes, which creates them", c.measureOnce(c.b, []string{"apply", "--yes"}, nil))
	c.record(input, "apply --yes", "nothing to do")
	c.record(input, "status")
}

// withNodes measures the commands that depend on the size of the cluster.
func (c commandsBench) withNodes(fakes *fakeNodes, nodes int) {
	fakes.grow(c.b, nodes, c.on(c.b, "m1", kubectl+"get node m1 -o jsonpath={.status.nodeInfo.kubeletVersion}"))
	stuck := fakes.addStuckPod(c.b, nodes-1)
	fakes.waitForDaemonSets(c.b)

	const input = "100 nodes with 3,000 Pods"
	unknown := fmt.Sprintf("%d more like this, on fake-", nodes-3)
	c.record(input, "plan", "nothing to do")
	c.record(input, "apply --yes", "nothing to do") // the fake nodes are not Kubewright's to remove
	c.record(input, "status", stuck, unknown)
	c.record(input, "doctor", stuck, unknown)
	for _, command := range []string{"node list", "history", "runs", "certificates", "access list", "kubeconfig",
		"logs m1 kubelet", "exec m1 -- true", "kubectl -- get namespaces", "backup now", "backup list"} {
		c.record(input, command)
	}
	c.hasHealthyNodes(c.b, 1+nodes)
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
