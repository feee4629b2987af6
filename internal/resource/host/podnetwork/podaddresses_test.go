package podnetwork_test

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// The Pods and the bridge have addresses in the node's previous Pod CIDR. Pods with a controller are evicted. The
// others are left alone and named in a warning.
func TestPodAddresses(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	t.Parallel() // the test waits for several seconds
	a, m, env, api := kubeapitest.StartJoined(t, nil)
	p := podnetwork.PodAddresses{Node: "m1", API: api, Network: "cbr0", Bridge: "cni0"}
	m.SetAddresses("cni0", netip.MustParsePrefix("10.244.1.1/24"), netip.MustParsePrefix("10.244.5.1/24"))
	const dir = "/var/lib/cni/networks/cbr0/"
	write := func(name, content string) {
		t.Helper()
		if err := env.Files.Write(dir+name, resource.Attributes{Mode: 0o644}, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
	write("last_reserved_ip.0", "10.244.5.2")
	write("lock", "")
	var pods []*cri.PodSandbox
	var containers []*cri.Container
	run := func(name, address, rest string) *cri.PodSandbox {
		t.Helper()
		s := resourcetest.Sandbox(name, "default", name)
		s.Labels["io.kubernetes.pod.uid"] = "u-" + name
		pods = append(pods, s)
		containers = append(containers, resourcetest.RunningContainer("c-"+name, name))
		write(address, name+"\r\neth0")
		if rest != "" {
			a.Put(`{apiVersion: v1, kind: Pod, metadata: {namespace: default, name: ` + name + `, uid: u-` + name +
				rest)
		}
		return s
	}
	const (
		made = `, labels: {app: x}, ownerReferences: [{kind: ReplicaSet, name: x, controller: true}]}` +
			`, spec: {nodeName: m1}`
		unready = `, status: {phase: Running, conditions: [{type: Ready, status: "False"}]}}`
		ready   = `, status: {phase: Running, conditions: [{type: Ready, status: "True"}]}}`
	)
	run("web", "10.244.1.2", made+ready)
	run("db", "10.244.1.3", strings.Replace(made, "app: x", "app: db", 1)+unready)
	run("new", "10.244.5.2", made+ready)
	run("bare", "10.244.1.4", "}, spec: {nodeName: m1, restartPolicy: Never}"+ready)
	run("static", "10.244.1.5", "").Annotations = map[string]string{"kubernetes.io/config.source": "file"}
	run("deleted", "10.244.1.6", "") // the kubelet is stopping this Pod
	run("ended", "10.244.1.7", made+ready).State = cri.PodSandboxState_SANDBOX_NOTREADY
	// The budget waits for db to become ready, which never happens.
	a.Put(`{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {namespace: default, name: db},
  spec: {selector: {matchLabels: {app: db}}}, status: {disruptionsAllowed: 0, desiredHealthy: 1, currentHealthy: 0}}`)
	m.SetRuntime(&hosttest.Runtime{Pods: pods, Containers: containers})
	says := func(want, note string) resource.Observed {
		t.Helper()
		o, err := p.Observe(t.Context(), env)
		if got := resourcetest.FormatChanges(p.Diff(o)); err != nil || got != want || o.Warning != note {
			t.Errorf("error %v, changes:\n%s\nwarning %q; want\n%s\nand %q", err, got, o.Warning, want, note)
		}
		return o
	}
	says("", "") // without a Node, the Pod CIDR is unknown
	a.Put(withoutRange)
	says("", "") // the node has no Pod CIDR yet
	a.Put(reregistered)
	const (
		recreated = "Pods: default/db, default/web → re-created (their addresses are outside the node's Pod CIDR, " +
			"10.244.5.0/24, so other nodes cannot reach them)"
		left = "default/bare, default/static: other nodes cannot reach addresses in the node's previous Pod CIDR; " +
			"its Pod CIDR is 10.244.5.0/24 now"
	)
	if o := says(recreated, left); !p.Diff(o)[0].Disturbs {
		t.Error("re-creating Pods is not marked as disruptive")
	}
	var done []string
	m.Before = func(op string) error {
		if !strings.HasPrefix(op, "remove /") {
			done = append(done, op)
		}
		return nil
	}
	env.Progress = func(string) { // simulate the kubelet stopping the deleted Pods
		for _, name := range []string{"10.244.1.2", "10.244.1.3"} {
			if err := env.Files.Remove(dir + name); err != nil {
				t.Error(err)
			}
		}
	}
	resourcetest.Settled(t, p, env)
	says("", left)
	if len(done) > 0 {
		t.Errorf("unexpected operations on the remaining Pods: %q", done)
	}
	for name, stays := range map[string]bool{"web": false, "db": false, "new": true, "bare": true, "ended": true} {
		ref := kube.Ref{APIVersion: "v1", Kind: "Pod", Namespace: "default", Name: name}
		if there := a.Object(ref) != nil; there != stays {
			t.Errorf("Pod %s exists: %v", name, there)
		}
	}

	// Once the remaining stray Pods are gone, the bridge loses its old address.
	for _, name := range []string{"10.244.1.4", "10.244.1.5"} {
		if err := env.Files.Remove(dir + name); err != nil {
			t.Fatal(err)
		}
	}
	says("Pod CIDR of cni0: 10.244.1.0/24 → 10.244.5.0/24 (the node was registered again and got a different Pod CIDR)", "")
	done = nil
	resourcetest.Settled(t, p, env)
	if want := []string{"remove address 10.244.1.1/24 from cni0"}; !slices.Equal(done, want) {
		t.Errorf("operations = %q; want %q", done, want)
	}
}

// Pods whose connection method does not match network.policy are evicted, and their addresses are freed.
func TestPodsFollowPolicy(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	t.Parallel()

	for policy, goes := range map[bool]string{true: "bridged", false: "routed"} {
		a, m, env, api := kubeapitest.StartJoined(t, nil)
		a.Put(reregistered)
		const dir = "/var/lib/cni/networks/cbr0/"
		addresses := map[string]string{"bridged": "10.244.5.2", "routed": "10.244.5.3"}
		pods := map[string]*cri.PodSandbox{}
		for name, address := range addresses {
			pods[name] = resourcetest.Sandbox(name, "default", name)
			pods[name].Labels["io.kubernetes.pod.uid"] = name
			a.Put(`{apiVersion: v1, kind: Pod, spec: {nodeName: m1}, metadata: {namespace: default, name: ` + name +
				`, uid: ` + name + `, ownerReferences: [{kind: ReplicaSet, name: x, controller: true}]}}`)
			resourcetest.Settled(t, files.NewFile(dir+address, name+"\r\neth0"), env)
		}

		m.SetLinks("cni0", "veth1", podnetwork.CalicoLink(pods["routed"]))
		m.SetRuntime(&hosttest.Runtime{Pods: slices.Collect(maps.Values(pods))})
		env.Progress = func(string) { pods[goes].State = cri.PodSandboxState_SANDBOX_NOTREADY }
		resourcetest.Settled(t, podnetwork.PodAddresses{Node: "m1", API: api, Network: "cbr0", Bridge: "cni0",
			Policy: policy}, env)

		for name, address := range addresses {
			evicted := a.Object(kube.Ref{APIVersion: "v1", Kind: "Pod", Namespace: "default", Name: name}) == nil
			if _, err := env.Files.Stat(dir + address); evicted != (name == goes) || evicted != (err != nil) {
				t.Errorf("policy %t: %s is evicted: %t; its lease: %v", policy, name, evicted, err)
			}
		}
	}
}
