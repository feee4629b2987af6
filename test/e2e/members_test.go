package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestMembersComeAndGo changes the hosts of a cluster with three control plane nodes and two workers. Meanwhile, one
// client writes to the API through a worker's load balancer, and another queries a Service with two replicas. The test
// logs what the clients observed during each change:
//   - an API server flag changes;
//   - the first control plane node is replaced in one apply;
//   - the etcd leader's host loses power and is replaced;
//   - a member loses its data;
//   - a worker loses power;
//   - the control plane grows to five nodes and shrinks again;
//   - two hosts swap roles.
//
// No acknowledged write may be missing, and the plan must be empty afterwards. Finally, a majority of the members is
// lost permanently, and the cluster is recovered from the remaining member.
func TestMembersComeAndGo(t *testing.T) {
	f, o := newHosts(t, "members", 6)
	flags := ""
	cluster := func(planes, workers string) {
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, planes, workers)+flags)
	}
	cluster("m1 m2 m3", "m4 m5")
	o.must(t, "apply", "--yes")
	o.deployService(t, "m1")
	writer := o.writes(t, "m4")
	asker := o.queriesService(t, "m4")
	change := func(what string, do func()) {
		t.Helper()
		writer.begin()
		asker.begin()
		start := time.Now()
		do()
		testlog.Printf(t, "%s: %.0f s; API: %s; Service: %s", what, time.Since(start).Seconds(), writer.end(),
			asker.end())
	}
	apply := func() string { t.Helper(); return o.must(t, "apply", "--yes") }
	change("a flag of the API servers changes", func() {
		flags = "apiServer: {extraArgs: {event-ttl: 2h}}\n"
		cluster("m1 m2 m3", "m4 m5")
		o.applyOneAtATime(t, "control plane", 3)
	})
	if _, failed := writer.counts(); failed > 0 {
		t.Errorf("%d requests failed during the rolling restart of the API servers", failed)
		o.logHealthChecks(t, "m4")
	}
	kube := func(on, args string) string { t.Helper(); return o.on(t, on, kubectl+args) }

	// All machines share this computer's CPUs, so an API server that the change does not touch serves as the baseline.
	untouched := o.writesTo(t, "m3", o.address(t, "m3")+":6443")
	change("the first control plane node is replaced", func() {
		cluster("m2 m3 m6", "m4 m5")
		untouched.begin()
		if said := apply(); !strings.Contains(said,
			"m1: was removed from the cluster file: it will be drained and reset") {
			t.Errorf("apply does not mention the removal of m1:\n%s", said)
		}
		o.planEmpty(t)
		testlog.Printf(t, "baseline from an untouched API server, queried directly: %s", untouched.end())
	})
	untouched.stop()
	if got := o.on(t, "m1",
		"ls /etc/kubernetes /var/lib/etcd /var/lib/kubewright 2>&1; systemctl is-active kubelet containerd; true"); strings.Contains(got, "manifests") || strings.Contains(got, "\nactive") {
		t.Errorf("left on m1: %s", got)
	}
	if nodes := kube("m2", "get nodes -o name"); strings.Contains(nodes, "m1") || !strings.Contains(nodes, "m6") {
		t.Errorf("the nodes are %s", nodes)
	}

	var dead, spare = o.leader(t, "m2", "m3", "m6"), "m1"
	stay := slices.DeleteFunc([]string{"m2", "m3", "m6"}, func(m string) bool { return m == dead })
	change("the etcd leader, "+dead+", loses power and is replaced by "+spare+" in one apply", func() {
		f.machines(t, "kill", dead)
		cluster(strings.Join(append(slices.Clone(stay), spare), " "), "m4 m5")
		if said := apply(); !strings.Contains(said, dead+": was removed from the cluster file and is unreachable") {
			t.Errorf("apply does not mention the removal of %s:\n%s", dead, said)
		}
		o.planEmpty(t)
	})
	// The removed host boots again and must not rejoin the cluster.
	f.machines(t, "start", dead)
	o.planEmpty(t)
	if nodes := kube(stay[0], "get nodes -o name"); strings.Contains(nodes, dead) {
		t.Errorf("%s is a node again: %s", dead, nodes)
	}
	o.must(t, "reset", dead, "--yes")

	fresh := stay[0]
	// The member restarts repeatedly with an empty data directory. It must rejoin the existing cluster as a new member,
	// not bootstrap a second cluster.
	was, before := o.member(t, fresh)
	change("the data of the member on "+fresh+" is lost", func() {
		o.on(t, fresh, "mv /var/lib/etcd/member /root/member && crictl stop $(crictl ps -q --name '^etcd$')")
		apply()
		o.planEmpty(t)
	})
	if is, now := o.member(t, fresh); is != was || now == before {
		t.Errorf("the member on %s is %s of the cluster %s; it was %s of %s", fresh, now, is, before, was)
	}
	o.on(t, fresh, "rm -r /root/member")
	planes := append(slices.Clone(stay), spare)
	o.checkRecoverConfig(t, spare)
	change("a worker loses power and is removed", func() {
		f.machines(t, "kill", "m5")
		cluster(strings.Join(planes, " "), "m4")
		apply()
		o.planEmpty(t)
	})
	// The removed worker also boots again. It has valid credentials and reaches the API through its load balancer, but
	// must not get a Node object.
	f.machines(t, "start", "m5")
	o.eventuallyOn(t, "m5", "the kubelet of m5 to be rejected as removed",
		"journalctl -u kubelet --since -10min --no-pager | grep -m1 'this host left the cluster'", "left the cluster")
	if nodes := kube(stay[0], "get nodes -o name"); strings.Contains(nodes, "m5") {
		t.Errorf("m5 is a node again: %s", nodes)
	}
	o.must(t, "reset", "m5", "--yes")
	cluster(strings.Join(planes, " "), "m4 m5")
	o.checkNewWorkerPlan(t, "m5", planes)
	cluster(strings.Join(planes, " "), "m4")
	change(fresh+" comes back with an empty disk", func() {
		f.machines(t, "reset", fresh)
		o.trustKeys(t)
		apply()
		o.planEmpty(t)
	})
	change("three become five", func() {
		f.machines(t, "up", "--count", "7")
		cluster(strings.Join(append(slices.Clone(planes), dead, "m7"), " "), "m4 m5")
		o.trustKeys(t)
		apply()
		o.planEmpty(t)
	})
	change("five become three", func() {
		cluster(strings.Join(planes, " "), "m4 m5")
		apply()
		o.planEmpty(t)
	})
	change("a control plane and a worker change roles", func() {
		swapped := append(slices.Clone(planes[:2]), "m5")
		worker := planes[2]
		cluster(strings.Join(swapped, " "), "m4 "+worker)
		planes = swapped
		apply()
		o.planEmpty(t)
		for _, m := range []string{worker, "m5"} {
			o.newService(t, planes[0], m)
		}
	})
	writer.stop()
	asker.stop()
	if lost := writer.missing(t); len(lost) > 0 {
		t.Errorf("%d of %d acknowledged writes are missing: %s", len(lost), writer.acknowledged,
			strings.Join(lost, " "))
	}
	testlog.Printf(t, "%d writes were acknowledged, and all are there", writer.acknowledged)

	// Two of three members are lost with their disks. The third has all the data.
	for _, m := range planes[1:] {
		f.machines(t, "kill", m)
	}
	if said := o.run(t, "status"); !strings.Contains(said.stdout, "has no leader, so it is not part of a quorum") {
		t.Errorf("without a quorum, status says:\n%s", said.stdout)
	}
	const watchers = "pgrep -x 'kubelet|kube-proxy'"
	were := strings.Fields(o.on(t, planes[0], watchers))
	o.must(t, "etcd", "recover", "--from", planes[0], "--yes", "--cluster", "e2e")
	if now := strings.Fields(o.on(t, planes[0], watchers)); len(were) != 2 ||
		slices.Contains(now, were[0]) || slices.Contains(now, were[1]) {
		t.Errorf("kubelet and kube-proxy were the processes %s, and after the recovery are %s", were, now)
	}
	for _, m := range planes[1:] {
		f.machines(t, "start", m)
		f.machines(t, "reset", m)
	}
	o.trustKeys(t)
	apply()
	o.planEmpty(t)
	if lost := writer.missing(t); len(lost) > 0 {
		t.Errorf("after the recovery, %d of %d acknowledged writes are missing", len(lost), writer.acknowledged)
	}
}

// applyOneAtATime runs apply and checks that a step runs on the given number of hosts, never on two at once.
func (o operator) applyOneAtATime(t *testing.T, step string, hosts int) {
	t.Helper()
	s := o.start(t, "apply", "--yes", "--output", "json")
	defer func() { _ = s.cmd.Process.Kill() }()

	done := []string{}
	at := ""
	for {
		v, more := s.until(func(v event.Event) bool {
			return v.Step == step && (v.Kind == event.StepStarted || v.Kind == event.StepDone)
		})
		if !more {
			break
		}

		switch v.Kind {
		case event.StepStarted:
			if at != "" {
				t.Errorf("%s started on %s while it was still running on %s", step, v.Host, at)
			}
			at = v.Host
		case event.StepDone:
			done = append(done, v.Host)
			at = ""
		}
	}

	if code := s.end(); code != 0 {
		t.Fatalf("apply exits with %d:\n%s", code, s.stderr.String())
	}
	if len(done) != hosts {
		t.Errorf("%s was done on %q; want %d hosts", step, done, hosts)
	}
}

// checkNewWorkerPlan logs what adding a host changes on the other hosts, and checks that only control plane nodes are
// affected.
func (o operator) checkNewWorkerPlan(t *testing.T, newcomer string, planes []string) {
	t.Helper()
	var p plan.Plan
	if err := json.Unmarshal([]byte(o.must(t, "plan", "--output", "json")), &p); err != nil {
		t.Fatal(err)
	}
	changes := map[string]int{}
	for _, s := range p.Steps {
		changes[s.ID.Host] += len(s.Changes)
	}

	testlog.Printf(t, "changes per host for a new worker: %v", changes)
	if changes[newcomer] == 0 {
		t.Errorf("the plan has no changes for the new host %s", newcomer)
	}
	for host, n := range changes {
		if n > 0 && host != newcomer && !slices.Contains(planes, host) {
			t.Errorf("%d resources change on %s", n, host)
		}
	}
}

// checkRecoverConfig deletes the cluster file and recovers it from a control plane node.
func (o operator) checkRecoverConfig(t *testing.T, plane string) {
	t.Helper()
	file := filepath.Join(o.dir, "cluster.yaml")
	was, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}

	o.must(t, "recover-config", "--from", "admin@"+o.address(t, plane))
	if is, err := os.ReadFile(file); err != nil || string(is) != string(was) {
		t.Errorf("the recovered cluster file is\n%s\nwant\n%s\n%v", is, was, err)
	}
	if r := o.run(t, "plan", "--detailed-exitcode"); r.code != 0 {
		t.Errorf("with the recovered file, plan exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
}

// member returns the etcd cluster ID and member ID on a machine.
func (o operator) member(t *testing.T, machine string) (cluster, id string) {
	t.Helper()
	said := o.etcdctl(t, machine, "etcd", "endpoint status --write-out=json")
	var status []struct {
		Status struct {
			Header struct {
				Cluster json.Number `json:"cluster_id"`
				Member  json.Number `json:"member_id"`
			} `json:"header"`
		} `json:"Status"`
	}
	if err := json.Unmarshal([]byte(said), &status); err != nil || len(status) != 1 ||
		status[0].Status.Header.Cluster == "" {
		t.Fatalf("invalid endpoint status on %s: %s: %v", machine, said, err)
	}
	return status[0].Status.Header.Cluster.String(), status[0].Status.Header.Member.String()
}

// fileOf returns a cluster file with the given control plane nodes and workers.
func (o operator) fileOf(t testing.TB, planes, workers string) string {
	t.Helper()
	return o.fileWith(t, map[string]string{"control-plane": planes, "worker": workers})
}

// fileWith returns a cluster file with the given machines by role.
func (o operator) fileWith(t testing.TB, roles map[string]string) string {
	t.Helper()
	var b strings.Builder
	b.WriteString(fileHeader)
	for role, names := range roles {
		for m := range strings.FieldsSeq(names) {
			fmt.Fprintf(&b, "- {name: %s, address: %s, roles: [%s]}\n", m, o.address(t, m), role)
		}
	}
	return b.String()
}

// leader returns the machine that runs the etcd leader.
func (o operator) leader(t *testing.T, planes ...string) string {
	t.Helper()
	for _, m := range planes {
		said := o.etcdctl(t, m, "etcd", "endpoint status --write-out=fields")
		var member, leader string
		for line := range strings.Lines(said) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), " : ")
			switch strings.Trim(name, `"`) {
			case "MemberID":
				member = value
			case "Leader":
				leader = value
			}
		}

		if member != "" && member == leader {
			return m
		}
	}
	t.Fatal("etcd has no leader")
	return ""
}

// deployService deploys a Service with two replicas on the workers. Its Pods terminate only after they have stopped
// receiving traffic.
func (o operator) deployService(t testing.TB, on string) {
	t.Helper()
	image := o.testserver(t, "m4", "m5")
	o.on(t, on, "cat <<'EOF' | "+kubectl+"apply -f -\n"+strings.ReplaceAll(served, "IMAGE", image)+"EOF\n"+kubectl+
		"rollout status deployment/served --timeout=10m")
}

const served = `apiVersion: apps/v1
kind: Deployment
metadata: {name: served, namespace: default}
spec:
  replicas: 2
  selector: {matchLabels: {app: served}}
  template:
    metadata: {labels: {app: served}}
    spec:
      topologySpreadConstraints:
      - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: served}}}
      containers:
      - name: served
        image: IMAGE
        imagePullPolicy: Never
        args: [serve, "8080"]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 2}
        lifecycle: {preStop: {sleep: {seconds: 5}}}
---
apiVersion: v1
kind: Service
metadata: {name: served, namespace: default}
spec:
  type: NodePort
  selector: {app: served}
  ports: [{port: 80, targetPort: 8080, nodePort: 30080}]
`

// client repeats a request and records the results. It does not wait for earlier requests, so a request that hangs does
// not affect later ones.
type client struct {
	do     func(ctx context.Context, n int) error
	name   func(n int) string // name of the created object; nil if requests create nothing
	cancel context.CancelFunc
	owned  sync.WaitGroup

	mu           sync.Mutex
	acknowledged int
	names        []string // names of the acknowledged objects
	last         time.Time
	gap          time.Duration // longest time without an acknowledged request
	slowest      time.Duration // duration of the slowest acknowledged request
	disturbed    time.Time     // end of the latest request that failed or exceeded slowRequest
	done, failed int
	why          string
}

// run sends a request at each interval until the client is stopped. Each request gets a new number, even after a
// failure.
func (c *client) run(ctx context.Context, every, within time.Duration) {
	ctx, c.cancel = context.WithCancel(ctx)
	c.last = time.Now()
	c.owned.Go(func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for n := 0; ; n++ {
			c.owned.Go(func() {
				start := time.Now()
				limited, cancel := context.WithTimeout(ctx, within)
				defer cancel()
				if err := c.do(limited, n); ctx.Err() == nil {
					c.note(n, time.Since(start), err)
				}
			})

			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
	})
}

func (c *client) note(n int, took time.Duration, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil || took > slowRequest {
		c.disturbed = time.Now()
	}
	if err != nil {
		c.failed++
		if c.failed <= 8 {
			c.why += fmt.Sprintf("\n    %s after %.1f s: %v", time.Now().Format(clock), took.Seconds(), err)
		}
		return
	}

	c.done++
	c.acknowledged++
	if c.name != nil {
		c.names = append(c.names, c.name(n))
	}
	c.gap = max(c.gap, time.Since(c.last))
	c.slowest = max(c.slowest, took)
	c.last = time.Now()
}

func (c *client) begin() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gap = 0
	c.slowest = 0
	c.done = 0
	c.failed = 0
	c.why = ""
	c.last = time.Now()
}

// disturbedFor returns the time from start until the end of the latest failed or slow request, or 0.
func (c *client) disturbedFor(start time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.disturbed.Sub(start), 0)
}

// counts returns the numbers of successful and failed requests since begin.
func (c *client) counts() (done, failed int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.done, c.failed
}

// end summarizes the requests since begin.
func (c *client) end() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return fmt.Sprintf("longest gap %.1f s, the slowest request %.1f s, %d of %d failed%s",
		max(c.gap, time.Since(c.last)).Seconds(), c.slowest.Seconds(), c.failed, c.done+c.failed, c.why)
}

func (c *client) stop() {
	c.cancel()
	c.owned.Wait()
}

const (
	slowRequest  = 2 * time.Second
	writeTimeout = 10 * time.Second
)

// writer creates uniquely named ConfigMaps through a worker's load balancer and reads them back.
type writer struct {
	client
	maps dynamic.ResourceInterface
}

func (o operator) writes(t testing.TB, by string) *writer {
	t.Helper()
	return o.writesTo(t, by, "127.0.0.1:6443")
}

// writesTo starts a writer that connects to an API address as seen from a machine.
func (o operator) writesTo(t testing.TB, by, api string) *writer {
	t.Helper()
	config, err := clientcmd.RESTConfigFromKubeConfig([]byte(o.must(t, "kubeconfig", "--user", "writer", "--ttl",
		"4h", "--role", "cluster-admin")))
	if err != nil {
		t.Fatal(err)
	}
	config.Host = "https://" + o.tunnel(t, by, api)
	config.ServerName = "kubernetes"
	return startWriter(t, config, by)
}

// startWriter starts a writer whose ConfigMaps have by in their names.
func startWriter(t testing.TB, config *rest.Config, by string) *writer {
	t.Helper()
	config.QPS = -1
	config.Burst = 0
	all, err := dynamic.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}

	w := &writer{maps: all.Resource(schema.GroupVersionResource{Version: "v1", Resource: "configmaps"}).Namespace(
		"default")}
	w.name = func(n int) string { return fmt.Sprintf("write-%s-%06d", by, n) }
	w.do = func(ctx context.Context, n int) error {
		m := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "ConfigMap",
			"metadata": map[string]any{"name": w.name(n), "labels": map[string]any{"written": "yes"}}}}
		if _, err := w.maps.Create(ctx, m, metav1.CreateOptions{}); err != nil && !apierrors.IsAlreadyExists(err) {
			return err
		}
		_, err := w.maps.Get(ctx, w.name(n), metav1.GetOptions{})
		return err
	}

	w.run(t.Context(), 500*time.Millisecond, writeTimeout)
	t.Cleanup(w.stop)
	return w
}

// missing returns the acknowledged writes that do not exist.
func (w *writer) missing(t testing.TB) []string {
	t.Helper()
	w.mu.Lock()
	names := slices.Clone(w.names) // copy before listing, because the writer may still be running
	w.mu.Unlock()
	list, err := w.maps.List(t.Context(), metav1.ListOptions{LabelSelector: "written=yes"})
	if err != nil {
		t.Fatal(err)
	}

	there := map[string]bool{}
	for _, m := range list.Items {
		there[m.GetName()] = true
	}
	return slices.DeleteFunc(names, func(name string) bool { return there[name] })
}

// more waits until n more writes have been acknowledged.
func (w *writer) more(t *testing.T, n int) {
	t.Helper()
	before, _ := w.counts()
	wait(t, fmt.Sprintf("%d more writes", n), func(context.Context) error {
		if done, failed := w.counts(); done < before+n {
			return fmt.Errorf("%d of them, %d failed", done-before, failed)
		}
		return nil
	})
}

// queriesService starts a client that queries the Service through a node, with a new connection for each request.
func (o operator) queriesService(t testing.TB, by string) *client {
	t.Helper()
	address := o.address(t, by)
	return queriesServiceAt(t, func() string { return address })
}

// queriesServiceAt is like queriesService, but calls node for the address of each request.
func queriesServiceAt(t testing.TB, node func() string) *client {
	return queriesURL(t, 200*time.Millisecond,
		func() string { return "http://" + net.JoinHostPort(node(), "30080") + "/hostname" })
}

// queriesURL starts a client that requests a URL at each interval. It calls url for each request.
func queriesURL(t testing.TB, every time.Duration, url func() string) *client {
	c := &client{do: func(ctx context.Context, _ int) error { return getOnNewConnection(ctx, url()) }}
	c.run(t.Context(), every, 5*time.Second)
	t.Cleanup(c.stop)
	return c
}

// getOnNewConnection requests a URL, and returns an error unless the status is 200.
func getOnNewConnection(ctx context.Context, url string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	plain := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	reply, err := plain.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = reply.Body.Close() }()

	if _, err := io.Copy(io.Discard, reply.Body); err != nil || reply.StatusCode == http.StatusOK {
		return err
	}
	return errors.New(reply.Status)
}

// tunnel returns a local address that forwards to an address as seen from a machine.
func (o operator) tunnel(t testing.TB, machine, to string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := l.Addr().String()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}

	cmd := exec.Command("ssh", "-F", o.SSHConfig(), "-N", "-o", "ExitOnForwardFailure=yes", "-L", at+":"+to, machine)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // ssh forwards until it is killed
		_ = cmd.Wait()
	})

	wait(t, "the tunnel to "+machine, func(ctx context.Context) error {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", at)
		if err != nil {
			return err
		}
		return c.Close()
	})
	return at
}
