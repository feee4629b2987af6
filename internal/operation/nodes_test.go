package operation_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// singleHost is a cluster of one control plane, c1, with an in-memory machine and API. The API has Nodes for c1 and for
// w1, which is not in the cluster file.
type singleHost struct {
	api     *kubetest.API
	machine *hosttest.Machine
	*engine.Session
	authority string
	onEvent   func(event.Event) // optional callback for each event

	mu     sync.Mutex
	events []event.Event
	locked bool
	starts bool // the API server exists but is not ready yet
}

// TryLock implements the machine's lock.
func (c *singleHost) TryLock(agent.Holder) (func(), *agent.Holder, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.locked = true
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.locked = false
	}, nil, nil
}

func newSingleHost(t *testing.T) *singleHost {
	t.Helper()
	c := &singleHost{api: kubetest.New(), machine: hosttest.New("c1", nil)}
	t.Cleanup(c.api.Close)
	ca, err := pki.NewCA("kubernetes", pki.ECDSAP256, time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	c.authority = string(ca.Certificate)
	host, port, err := net.SplitHostPort(c.api.Address)
	if err != nil {
		t.Fatal(err)
	}

	spec, err := v1alpha1.Parse("cluster.yaml",
		[]byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: prod\napiServer: {port: "+port+
			"}\nhosts:\n- {name: c1, address: c1.example.com, internalAddresses: ["+host+
			"], roles: [control-plane]}\n"))
	if err != nil {
		t.Fatal(err)
	}
	model, err := cluster.Load(t.Context(), spec, ".")
	if err != nil {
		t.Fatal(err)
	}

	env := c.machine.Env(nil)
	for path, content := range map[string]string{"/etc/kubernetes/admin.conf": string(c.api.Kubeconfig),
		bootFile: "boot 1\n"} {
		if err := env.Files.Write(path, resource.Attributes{Mode: 0o600}, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}

	for _, name := range []string{"c1", "w1"} {
		c.api.Put(`{apiVersion: v1, kind: Node, metadata: {name: ` + name +
			`}, status: {allocatable: {pods: "110"}, conditions: [{type: Ready, status: "True"}]}}`)
	}

	var serving sync.WaitGroup
	c.Session, err = operation.Open(t.Context(), engine.Options{
		Cluster: model, Holder: agent.Holder{Run: "run 1"},
		Events: func(v event.Event) {
			if c.onEvent != nil {
				c.onEvent(v)
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			c.events = append(c.events, v)
		},
		Connect: func(context.Context, v1alpha1.Host, func(string)) (io.ReadWriteCloser, error) {
			here, there := net.Pipe()
			serving.Go(func() {
				// a failure shows up in the test's results
				_ = server.Serve(context.Background(), there, server.ServeOptions{Env: *env, Lock: c, Facts: c.facts})
			})
			return here, nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		serving.Wait()
	})
	return c
}

func (c *singleHost) facts(_ context.Context, env *resource.Env) (facts.Host, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return facts.Host{
		Hostname: "c1", Clock: env.Kernel.Now(), Identity: facts.Identity{Machine: "machine of c1"},
		Kubernetes: facts.Kubernetes{
			API: !c.starts, Manifests: map[string]string{
				"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.1"},
			CAs: map[string]facts.CA{pki.Kubernetes: {Certificate: c.authority}},
		},
	}, nil
}

func (c *singleHost) node(name string) *unstructured.Unstructured {
	return c.api.Object(kube.Ref{APIVersion: "v1", Kind: "Node", Name: name})
}

// eventTexts returns the text of the recorded events of one kind.
func (c *singleHost) eventTexts(kind event.Kind) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []string
	for _, v := range c.events {
		if v.Kind == kind {
			all = append(all, strings.TrimSpace(v.Host+" "+v.Step+" "+v.Resource+" "+v.Message))
		}
	}
	return all
}

func agree(*plan.Plan) error { return nil }

// If an API server is still starting at the end of a run, apply waits for it and then queries it for Pods.
func TestApplyAwaitsTheAPI(t *testing.T) {
	c := newSingleHost(t)
	c.starts = true
	c.onEvent = func(v event.Event) {
		if v.Kind == event.Note {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.starts = false
		}
	}
	if _, err := (operation.Apply{}).Run(t.Context(), c.Session, agree); err != nil {
		t.Fatal(err)
	}

	want := []string{"waiting for the Pod network: no API server is ready"}
	if got := c.eventTexts(event.Note); !slices.Equal(got, want) {
		t.Errorf("got notes %q", got)
	}
	pods := func(r string) bool { return strings.Contains(r, "/pods") }
	if !slices.ContainsFunc(c.api.Requests(), pods) {
		t.Errorf("no request for Pods among %q", c.api.Requests())
	}
}

func TestDrainANode(t *testing.T) {
	c := newSingleHost(t)
	// A drain must leave everything else on the machine alone.
	if _, err := (operation.Apply{}).Run(t.Context(), c.Session, agree); err != nil {
		t.Fatal(err)
	}
	before := c.machine.State()
	if before["path "+files.IdentityPath] == "" {
		t.Fatalf("apply did not write the identity file: %v", before)
	}

	c.api.Put(
		`{apiVersion: v1, kind: Pod, metadata: {namespace: default, name: a,
		ownerReferences: [{controller: true, apiVersion: apps/v1, kind: ReplicaSet, name: x, uid: x}]},
		spec: {nodeName: w1}, status: {phase: Running}}`)
	var words []string
	ask := func(p *plan.Plan) error {
		words = nil
		for _, s := range p.Steps {
			for _, r := range s.Changes {
				for _, change := range r.Changes {
					words = append(words, s.Host+" "+r.Resource.String()+": "+change.String())
				}
			}
		}
		return nil
	}
	if err := operation.Drain("w1", time.Minute).Run(t.Context(), c.Session, ask); err != nil {
		t.Fatal(err)
	}

	want := []string{"c1 cordon w1: cordoned: no → yes", "c1 drain w1: cordoned: no → yes",
		"c1 drain w1: Pods: 1 (default/a) → moved to other nodes"}
	if !slices.Equal(words, want) {
		t.Errorf("the plan shows %q", words)
	}
	if n := c.node("w1"); len(n.GetAnnotations()) > 0 ||
		c.api.Object(kube.Ref{APIVersion: "v1", Kind: "Pod", Namespace: "default", Name: "a"}) != nil {
		t.Errorf("after the drain, the node has annotations or still has its Pod: %v", n)
	}

	if cordoned, _, _ := unstructured.NestedBool(c.node("w1").Object, "spec", "unschedulable"); !cordoned {
		t.Error("the node is not cordoned")
	}
	if got := c.eventTexts(event.StepDone); len(got) == 0 || got[len(got)-1] != "c1 drain w1" {
		t.Errorf("got StepDone events %q", got)
	}

	for name, state := range before {
		if now := c.machine.State()[name]; now != state {
			t.Errorf("%s was %s and is %s", name, state, now)
		}
	}

	// A second drain has nothing to do.
	if err := operation.Drain("w1", time.Minute).Run(t.Context(), c.Session, ask); err != nil || len(words) > 0 {
		t.Errorf("the second plan shows %q, %v", words, err)
	}
	if err := operation.Cordon("w1", false).Run(t.Context(), c.Session, ask); err != nil ||
		!slices.Equal(words, []string{"c1 cordon w1: cordoned: yes → no"}) {
		t.Errorf("the plan shows %q, %v", words, err)
	}
	if cordoned, _, _ := unstructured.NestedBool(c.node("w1").Object, "spec", "unschedulable"); cordoned {
		t.Error("the node is still cordoned")
	}
}

func TestDrainThatFails(t *testing.T) {
	c := newSingleHost(t)
	c.api.Put(
		"{apiVersion: v1, kind: Pod, metadata: {namespace: default, name: a}, spec: {nodeName: w1, " +
			"terminationGracePeriodSeconds: 600}, status: {phase: Running}}")
	if err := operation.Drain("w1", time.Minute).Run(t.Context(), c.Session,
		func(*plan.Plan) error { return engine.ErrDeclined }); !errors.Is(err, engine.ErrDeclined) {
		t.Errorf("a declined drain returned %v", err)
	}
	if cordoned, _, _ := unstructured.NestedBool(c.node("w1").Object, "spec", "unschedulable"); cordoned {
		t.Error("a declined drain cordoned the node")
	}

	err := operation.Drain("w1", time.Second).Run(t.Context(), c.Session, agree)
	if err == nil || !strings.HasPrefix(err.Error(),
		"drain w1: drain timed out after 1s: 1 Pod is still on w1:\n    default/a: may take 10m0s to terminate") {
		t.Errorf("draining w1 for 1s returned %v; want a timeout that names the Pod default/a", err)
	}
	err = operation.Drain("w9", time.Minute).Run(t.Context(), c.Session, agree)
	if unknown, ok := errors.AsType[*operation.UnknownNodeError](err); !ok || unknown.Name != "w9" ||
		!slices.Equal(unknown.Known, []string{"c1", "w1"}) {
		t.Errorf("draining an unknown node returned %v", err)
	}
}

// An interrupted drain does not wait for Pods.
func TestDrainThatIsInterrupted(t *testing.T) {
	c := newSingleHost(t)
	c.api.Put(
		"{apiVersion: v1, kind: Pod, metadata: {namespace: default, name: a}, spec: {nodeName: w1, " +
			"terminationGracePeriodSeconds: 600}, status: {phase: Running}}")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()

	c.onEvent = func(v event.Event) {
		if v.Kind == event.ResourceProgress {
			interrupt()
		}
	}
	if err := operation.Drain("w1", 0).Run(ctx, c.Session, agree); !errors.Is(err, engine.ErrInterrupted) {
		t.Errorf("an interrupted drain returned %v; want %v", err, engine.ErrInterrupted)
	}
}

func TestNodes(t *testing.T) {
	c := newSingleHost(t)
	nodes, err := c.Nodes(t.Context())
	if err != nil || len(nodes) != 2 || nodes[0].Name != "c1" || !nodes[1].Ready || c.locked {
		t.Errorf("%+v, %v, locked: %t", nodes, err, c.locked)
	}
	c.api.SetReady("[-]etcd failed")
	c.api.Close()
	if _, err := c.Nodes(t.Context()); err == nil || !strings.HasPrefix(err.Error(), "c1: ") {
		t.Errorf("without an API: %v", err)
	}
}

func TestJoin(t *testing.T) {
	c := newSingleHost(t)
	j, err := operation.Join(t.Context(), c.Session, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	pins, err := pki.Pins([]byte(c.authority))
	if err != nil {
		t.Fatal(err)
	}

	_, port, _ := net.SplitHostPort(c.api.Address)
	form := regexp.MustCompile(
		fmt.Sprintf(
			`^kubeadm join api\.prod\.internal:%s --token ([a-z0-9]{6})\.([a-z0-9]{16}) `+
				`--discovery-token-ca-cert-hash %s$`, port, pins[0]))
	parts := form.FindStringSubmatch(j.Command)
	if parts == nil || j.Hosts != "127.0.0.1 api.prod.internal" || time.Until(j.Until) > time.Hour {
		t.Fatalf("the join is %+v; want a command that matches %s, a hosts line for api.prod.internal, and at "+
			"most an hour of validity", j, form)
	}

	if c.api.Object(kube.Ref{APIVersion: "v1", Kind: "Secret", Namespace: "kube-system", Name: "bootstrap-token-" +
		parts[1]}) == nil {
		t.Error("the token's Secret does not exist")
	}
	for _, v := range c.events {
		if strings.Contains(fmt.Sprint(v), parts[2]) {
			t.Errorf("an event leaks the token: %v", v)
		}
	}

	if c.locked {
		t.Error("Join took a lock")
	}
}
