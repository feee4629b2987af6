//go:build programs

package operation_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	goruntime "runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/testkit/apiservertest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const (
	podsPerNode = 30
	// workloadsPerNamespace includes one whose budget allows no eviction, and whose Pods avoid each other.
	workloadsPerNamespace = 10
)

// BenchmarkDrains plans the drains of 100 and of 1,000 fake nodes through an agent, against a real API server. It only
// reports times, which depend on other load.
func BenchmarkDrains(b *testing.B) {
	const maxGrowth = 12
	for b.Loop() {
		small := measureDrains(b, 100)
		large := measureDrains(b, 1000)
		fmt.Printf("%-34s %12s %12s %8s\n", "", "100 nodes", "1,000 nodes", "growth")
		for i, f := range small {
			growth := large[i].value / f.value
			fmt.Printf("%-34s %12.0f %12.0f %8.1f\n", f.name, f.value, large[i].value, growth)
			if f.limited && (f.value == 0 || growth > maxGrowth) {
				b.Errorf("%s: the growth is %.1f, want at most %d", f.name, growth, maxGrowth)
			}
		}
	}
}

type costFigure struct {
	name    string
	value   float64
	limited bool
}

// measureDrains returns the costs of observing all drains in one call, and of the checks that precede an upgrade.
func measureDrains(b *testing.B, nodes int) []costFigure {
	s := apiservertest.New(b)
	etcd := s.StartEtcd(b, "etcd")
	names := storeFakeNodes(b, s, etcd, nodes)
	defer s.StartAPIServer(b, "--etcd-servers="+etcd)()

	resourcetest.WriteFile(b, s.Env, bootFile, "boot 1\n")
	agentEnd, clientEnd := newWire(nil, nil)
	var serving sync.WaitGroup
	defer serving.Wait()
	// The client sees the agent's error through the stream.
	serving.Go(func() { _ = server.Serve(b.Context(), agentEnd, server.ServeOptions{Env: *s.Env}) })
	client, err := agent.Connect(b.Context(), "m", clientEnd, nil, nil)
	must(b, err)
	defer client.Close()

	var steps []plan.Step
	for _, name := range names {
		step := plan.NodeStep("m", plan.DrainKey, name)
		step.Resources = []resource.Resource{drain.Drain{API: s.API, Node: name, Returns: true}}
		steps = append(steps, step)
	}
	drains := medianCosts(b, s, "drains", func() {
		o, err := client.Observe(b.Context(), steps)
		must(b, err)
		for _, step := range steps {
			r := step.Resources[0]
			seen := o.Resources[r.ID().String()]
			d := resource.DetailsOf[drain.Details](seen)
			if len(r.Diff(seen)) == 0 || len(d.Pods) != podsPerNode || len(d.Outages) > 0 || d.ForecastError != "" ||
				len(d.Budgets) != podsPerNode/workloadsPerNamespace {
				b.Fatalf("%s: unexpected observation: %s %+v", r.ID(), seen.Reason, d)
			}
		}
	})
	return append(drains, medianCosts(b, s, "checks", func() {
		var warnings []string
		var obstacles []drain.Obstacle
		must(b, client.Query(b.Context(), drain.Report{API: s.API, Nodes: names}, &warnings))
		must(b, client.Query(b.Context(), drain.EvictionsReport{API: s.API}, &obstacles))
		if want := nodes / workloadsPerNamespace; len(warnings) > 0 || len(obstacles) != want {
			b.Fatalf("got the warnings %q and %d obstacles, want none and %d", warnings, len(obstacles), want)
		}
	})...)
}

// medianCosts calls do three times, and returns the median of each cost. This process is both agent and client.
func medianCosts(b *testing.B, s apiservertest.Server, name string, do func()) (figures []costFigure) {
	values := map[int][]float64{}
	for range 3 {
		requestsBefore, serverBefore := apiServerUsage(b, s)
		debug.FreeOSMemory()
		must(b, os.WriteFile("/proc/self/clear_refs", []byte("5"), 0o600)) // resets VmHWM
		var before, after goruntime.MemStats
		goruntime.ReadMemStats(&before)
		start := time.Now()
		cpuBefore := cpuTime(b)
		do()
		elapsed := time.Since(start)
		cpu := cpuTime(b) - cpuBefore
		peak := memory(b, "VmHWM:")
		goruntime.ReadMemStats(&after)

		requests, serverCPU := apiServerUsage(b, s)
		figures = []costFigure{
			{name + ", requests", requests - requestsBefore, true},
			{name + ", allocated MiB", float64(after.TotalAlloc-before.TotalAlloc) / (1 << 20), true},
			{name + ", peak MiB", float64(peak) / (1 << 20), true},
			{name + ", elapsed ms", elapsed.Seconds() * 1000, false},
			{name + ", CPU ms", cpu.Seconds() * 1000, false},
			{name + ", API server's CPU ms", (serverCPU - serverBefore) * 1000, false},
		}

		for i, f := range figures {
			values[i] = append(values[i], f.value)
		}
	}

	for i, v := range values {
		slices.Sort(v)
		figures[i].value = v[len(v)/2]
	}
	return figures
}

// apiServerUsage returns the requests that the API server has answered, including its own, and its CPU time.
func apiServerUsage(b *testing.B, s apiservertest.Server) (requests, cpuSeconds float64) {
	c, err := s.API.Open(b.Context(), s.Env)
	must(b, err)
	must(b, c.Metrics(b.Context(), func(line string) {
		value, _ := strconv.ParseFloat(line[strings.LastIndex(line, " ")+1:], 64) // comments have no value
		if strings.HasPrefix(line, "apiserver_request_total{") {
			requests += value
		} else if strings.HasPrefix(line, "process_cpu_seconds_total ") {
			cpuSeconds = value
		}
	}))
	return requests, cpuSeconds
}

const (
	fakeNamespace = `{apiVersion: v1, kind: Namespace, metadata: {name: %s}}`
	fakeNode      = `{apiVersion: v1, kind: Node, metadata: {name: %s, labels: {kubernetes.io/hostname: %[1]s}},
  status: {allocatable: {cpu: 8, memory: 32Gi, pods: 110}, conditions: [{type: Ready, status: "True"}]}}`
	fakeBudget = `{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {namespace: %s, name: %s, uid: %[2]s},
  spec: {selector: {matchLabels: {app: %[2]s}}}, status: {disruptionsAllowed: %d}}`
	fakePod = `{apiVersion: v1, kind: Pod, metadata: {namespace: %s, labels: {app: %s, tier: web},
    ownerReferences: [{controller: true, apiVersion: apps/v1, kind: ReplicaSet, name: %[2]s, uid: %[2]s}]},
  spec: {containers: [{name: web, image: web, resources: {requests: {cpu: 100m, memory: 256Mi}}}],
    affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [
      {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: %[2]s}}}]}}},
  status: {phase: Running, conditions: [{type: Ready, status: "True"}]}}`
)

// storeFakeNodes stores nodes and as many workloads, each with a budget, and returns the names of the nodes. It writes
// directly to etcd, because the API would need two requests per Pod.
func storeFakeNodes(b *testing.B, s apiservertest.Server, etcd string, nodes int) (names []string) {
	ctx, cancel := context.WithTimeout(b.Context(), 2*time.Minute)
	defer cancel()

	kv := dialEtcd(b, s, etcd)
	codec := protobuf.NewSerializer(nil, nil)
	for i := range nodes {
		names = append(names, fmt.Sprintf("w%04d", i))
	}

	for i, node := range names {
		var txn pb.TxnRequest
		put := func(key string, object runtime.Object) {
			value, err := runtime.Encode(codec, object)
			must(b, err)
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{
				RequestPut: &pb.PutRequest{Key: []byte("/registry/" + key), Value: value}}})
		}

		namespace := fmt.Sprint("team", i/workloadsPerNamespace)
		app := fmt.Sprint("app", i)
		pod := parseObject[corev1.Pod](b, fakePod, namespace, app)
		allowed := 0
		if i%workloadsPerNamespace > 0 {
			pod.Spec.Affinity = nil
			allowed = 1
		}

		put("minions/"+node, parseObject[corev1.Node](b, fakeNode, node))
		put("namespaces/"+namespace, parseObject[corev1.Namespace](b, fakeNamespace, namespace))
		put("poddisruptionbudgets/"+namespace+"/"+app,
			parseObject[policyv1.PodDisruptionBudget](b, fakeBudget, namespace, app, allowed))

		for replica := range podsPerNode {
			pod.Name = fmt.Sprint(app, "-", replica)
			pod.Spec.NodeName = names[(i+replica)%nodes]
			pod.UID = types.UID(pod.Name)
			put("pods/"+namespace+"/"+pod.Name, pod)
		}
		_, err := kv.Txn(ctx, &txn, grpc.WaitForReady(true))
		must(b, err)
	}
	return names
}

func parseObject[T any](b *testing.B, format string, args ...any) *T {
	var object T
	must(b, yaml.UnmarshalStrict(fmt.Appendf(nil, format, args...), &object))
	return &object
}

func dialEtcd(b *testing.B, s apiservertest.Server, url string) pb.KVClient {
	pair, err := tls.LoadX509KeyPair(filepath.Join(s.Dir, "a.crt"), filepath.Join(s.Dir, "a.key"))
	must(b, err)
	config := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(resourcetest.Ours().Certificate)
	c, err := grpc.NewClient("passthrough:///"+strings.TrimPrefix(url, "https://"), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(credentials.NewTLS(config)))
	must(b, err)
	b.Cleanup(func() { must(b, c.Close()) })
	return pb.NewKVClient(c)
}
