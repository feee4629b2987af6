package capacity

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

func parse[T any](t testing.TB, format string, args ...any) *T {
	t.Helper()
	var object T
	if err := yaml.UnmarshalStrict(fmt.Appendf(nil, format, args...), &object); err != nil {
		t.Fatal(err)
	}
	return &object
}

// pod returns a Pod with extra spec fields and a controller of the given kind, whose UID is the name up to the first
// dash.
func pod(t testing.TB, name, kind, requests, more string) Pod {
	t.Helper()
	owner, _, _ := strings.Cut(name, "-")
	return NewPod(parse[corev1.Pod](t, `{metadata: {namespace: a, name: %s, ownerReferences: [{kind: %q, uid: %s,
		controller: %t}]}, spec: {containers: [{resources: {requests: {%s}}}], %s}}`,
		name, kind, owner, kind != "", requests, more))
}

// worker returns a worker with 8 GiB of memory and a DaemonSet Pod that requests half a CPU.
func worker(t testing.TB, name string, cpus int, labels, taints string, pods ...Pod) Worker {
	t.Helper()
	return Worker{Removable: true, Pods: append(pods, pod(t, "proxy-"+name, "DaemonSet", "cpu: 500m", "")),
		Node: parse[corev1.Node](t, `{metadata: {name: %s, labels: {kubernetes.io/hostname: %[1]s, %s}},
		spec: {taints: [%s]}, status: {allocatable: {cpu: %d, memory: 8Gi, pods: 4}}}`, name, labels, taints, cpus)}
}

const (
	gpu       = "{key: gpu, effect: NoSchedule}"
	onePerKey = `affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: %s}]}}`
)

func TestStarved(t *testing.T) {
	const taint = "1 node(s) had untolerated taint(s)"
	for why, want := range map[string]bool{
		taint + ", 2 Insufficient cpu":                                       true,
		"2 Insufficient memory. preemption: 2 No volume":                     true,
		"1 Insufficient cpu, 2 node(s) didn't match pod anti-affinity rules": true,

		taint: false,
		"3 node(s) didn't match Pod's node affinity/selector":                         false,
		"pod has unbound immediate PersistentVolumeClaims":                            false,
		"1 Insufficient cpu, 2 node(s) didn't match PersistentVolume's node affinity": false,
		"1 Insufficient cpu, 2 node(s) didn't match pod affinity rules":               false,
		"3 Insufficient example.com/gpu":                                              false,
		taint + ". preemption: 0/3 nodes are available: 3 Insufficient cpu":           false,
	} {
		p := parse[corev1.Pod](t, `status: {conditions: [{type: PodScheduled, reason: Unschedulable, message: %q}]}`,
			"0/3 nodes are available: "+why)
		if Starved(p) != want {
			t.Errorf("%s: starved is %t", why, !want)
		}
		p.Status.NominatedNodeName = "w1"
		if Starved(p) {
			t.Errorf("%s: the Pod counts as starved although it has a nominated node", why)
		}
	}
}

func TestPlace(t *testing.T) {
	some := func(n int, requests, more string) (pods []Pod) {
		for i := range n {
			pods = append(pods, pod(t, fmt.Sprint("web-", i), "ReplicaSet", requests, more))
		}
		return pods
	}

	workers := []Worker{worker(t, "w1", 4, "", "", some(3, "cpu: 1", "")...), worker(t, "big", 16, "disk: ssd", gpu)}
	for _, c := range []struct {
		name string
		pods []Pod
		want string // Like, then the counts of OneWorker, MoreWorkers, LargerWorker and NoWorker
	}{
		{"none", nil, " 0 0 0 0"},
		{"DaemonSets take their share", some(3, "cpu: 2", ""), "w1 1 2 0 0"},
		{"exactly", some(1, "cpu: 3500m", ""), "w1 1 0 0 0"},
		{"too large after DaemonSets", some(1, "cpu: 4", ""), " 0 0 1 0"},
		{"memory", append(some(3, "memory: 3Gi", ""), pod(t, "db", "", "memory: 9Gi", "")), "w1 2 1 1 0"},
		{"Pods per node", some(5, "cpu: 1m", ""), "w1 3 2 0 0"},
		{"an init container", some(1, "cpu: 1", "initContainers: [{resources: {requests: {cpu: 5}}}]"), " 0 0 1 0"},
		{"a toleration", some(3, "cpu: 5", "tolerations: [{key: gpu, operator: Exists}]"), "big 3 0 0 0"},
		{"a label without the toleration", some(1, "cpu: 1", "nodeSelector: {disk: ssd}"), " 0 0 0 1"},
		{"pinned to one node", some(1, "cpu: 1", "nodeSelector: {kubernetes.io/hostname: w1}"), " 0 0 0 1"},
		{"one Pod per node", some(3, "cpu: 1", fmt.Sprintf(onePerKey, corev1.LabelHostname)), "w1 1 2 0 0"},
		{"a sidecar's host port",
			some(3, "cpu: 1", "initContainers: [{restartPolicy: Always, ports: [{hostPort: 80}]}]"), "w1 1 2 0 0"},
		{"an init container's host port", some(3, "cpu: 1", "initContainers: [{ports: [{hostPort: 80}]}]"),
			"w1 3 0 0 0"},
	} {
		p := Place(c.pods, workers)
		if got := fmt.Sprintf("%s %d %d %d %d", p.Like, p.OneWorker.Count, p.MoreWorkers.Count, p.LargerWorker.Count,
			p.NoWorker.Count); got != c.want || p.Count() != len(c.pods) {
			t.Errorf("%s: got %q; want %q", c.name, got, c.want)
		}
	}
}

func TestFindIdle(t *testing.T) {
	busy := func(name, cpu string) Worker {
		return worker(t, name, 4, "", "", pod(t, "web-"+name, "ReplicaSet", "cpu: "+cpu, ""))
	}
	with := func(name, kind, requests, more string) []Worker {
		return []Worker{busy("w1", "3"), busy("w2", "3"),
			worker(t, "w3", 4, "zone: b", "", pod(t, name, kind, requests, more))}
	}

	plane := worker(t, "cp", 4, "", "")
	plane.Removable = false
	small := func(name string) Worker { return worker(t, name, 4, "", "", pod(t, name, "Job", "cpu: 400m", "")) }
	bestEffort := pod(t, "job", "Job", "", "")
	for _, c := range []struct {
		name    string
		workers []Worker
		want    string
	}{
		{"its Pod fits elsewhere", with("job", "Job", "cpu: 500m", ""), "[{w3 1 12}]"},
		{"it fits nowhere", with("job", "Job", "cpu: 600m", ""), "[]"},
		{"memory is in use", with("job", "Job", "memory: 2Gi", ""), "[]"},
		{"no controller", with("job", "", "cpu: 100m", ""), "[]"},
		{"a volume", with("db", "StatefulSet", "", "volumes: [{persistentVolumeClaim: {claimName: a}}]"), "[]"},
		{"a label", with("job", "Job", "", "nodeSelector: {zone: b}"), "[]"},
		{"a replica on each node", with("web", "ReplicaSet", "", fmt.Sprintf(onePerKey, corev1.LabelHostname)), "[]"},
		{"no replica on others", with("dns", "ReplicaSet", "", fmt.Sprintf(onePerKey, corev1.LabelHostname)),
			"[{w3 1 2}]"},
		{"a replica in each zone", with("dns", "ReplicaSet", "", fmt.Sprintf(onePerKey, "zone")), "[]"},
		{"Pods without requests", []Worker{busy("w1", "1"), busy("w2", "1"),
			worker(t, "w3", 1, "", "", bestEffort, bestEffort)}, "[]"},
		{"two workers always remain",
			[]Worker{worker(t, "w1", 4, "", ""), worker(t, "w2", 4, "", ""), worker(t, "w3", 4, "", "")},
			"[{w3 0 0}]"},
		{"a taint", []Worker{busy("w1", "1"), busy("w2", "1"), worker(t, "w3", 4, "", gpu)}, "[]"},
		{"a tainted worker replaces no other",
			[]Worker{busy("w1", "1"), worker(t, "w2", 4, "", gpu), worker(t, "w3", 4, "", "")}, "[]"},
		{"another role", []Worker{busy("w1", "1"), busy("w2", "1"), plane}, "[]"},
		{"free capacity is counted once",
			[]Worker{busy("w1", "3"), busy("w2", "3500m"), small("w3"), small("w4")}, "[{w4 1 10}]"},
		{"a worker that receives Pods stays",
			[]Worker{busy("w1", "3500m"), busy("w2", "3500m"), small("w3"), small("w4"),
				small("w5")}, "[{w5 1 10} {w4 1 10}]"},
	} {
		if got := fmt.Sprint(FindIdle(c.workers)); got != c.want {
			t.Errorf("%s: idle workers = %s; want %s", c.name, got, c.want)
		}
	}
}

func TestSample(t *testing.T) {
	nodes := []*corev1.Node{worker(t, "gpu", 4, "", gpu).Node}
	used := map[string]int64{"gpu": 1000}
	for i := range 200 {
		nodes = append(nodes, worker(t, fmt.Sprint("w", i), 4, "", "").Node)
		used[fmt.Sprint("w", i)] = int64(i)
	}

	for want, got := range map[string][]*corev1.Node{
		"50 w150 w199": Sample(nodes, nil, false), "50 w0 w49": Sample(nodes, used, false),
		"51 gpu w49": Sample(nodes, used, true), "3 gpu w1": Sample(nodes[:3], nil, false),
	} {
		if is := fmt.Sprint(len(got), " ", got[0].Name, " ", got[len(got)-1].Name); is != want {
			t.Errorf("got %s; want %s", is, want)
		}
	}
}

// BenchmarkLargest uses 5,000 workers, each of a different kind, and 10,000 pending Pods.
func BenchmarkLargest(b *testing.B) {
	w := worker(b, "w", 4, "", "")
	p := pod(b, "web", "ReplicaSet", "cpu: 5", "")
	var nodes []*corev1.Node
	for i := range 5000 {
		n := w.Node.DeepCopy()
		n.Name = fmt.Sprint("w", i)
		n.Labels["rack"] = fmt.Sprint(i)
		nodes = append(nodes, n)
	}

	starved := make([]Pod, 10000)
	for i := range starved {
		starved[i] = p
	}

	for b.Loop() {
		var workers []Worker
		for _, n := range Sample(nodes, nil, true) {
			workers = append(workers, Worker{n, w.Pods, true})
		}
		Place(starved, workers)
		FindIdle(workers)
	}
}
