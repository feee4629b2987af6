package ownpods

import (
	"slices"
	"strings"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

var proxy = Workload{Namespace: "kube-system", Name: "kube-proxy"}

func sandbox(namespace, name, label, value string) *cri.PodSandbox {
	return &cri.PodSandbox{Id: "sandbox", Labels: map[string]string{label: value},
		Metadata: &cri.PodSandboxMetadata{Namespace: namespace, Name: name, Uid: "uid"}}
}

// runProxy makes a machine run kube-proxy in a container with the given ID.
func runProxy(m *hosttest.Machine, container string) {
	m.SetRuntime(&hosttest.Runtime{
		Pods: []*cri.PodSandbox{sandbox("kube-system", "kube-proxy-abcde", "controller-revision-hash", "1")},
		Containers: []*cri.Container{
			{Id: container, PodSandboxId: "sandbox", State: cri.ContainerState_CONTAINER_RUNNING}}})
}

func write(t *testing.T, env *resource.Env, files map[string]string) {
	t.Helper()
	for path, content := range files {
		if err := env.Files.Write(path, resource.Attributes{Mode: 0o644}, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
}

// announced returns the reasons for a resource's changes.
func announced(t *testing.T, env *resource.Env, r resource.Resource) string {
	t.Helper()
	o, err := r.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(lists.Map(r.Diff(o), func(c resource.Change) string { return c.Why }), "\n")
}

func TestWorkloadOwnsOnlyItsPods(t *testing.T) {
	const daemonSet, deployment = "controller-revision-hash", "pod-template-hash"
	for _, c := range []struct {
		pod  *cri.PodSandbox
		want bool
	}{
		{sandbox("kube-system", "kube-proxy-abcde", daemonSet, "1"), true},
		{sandbox("kube-system", "kube-proxy-7f9c-abcde", deployment, "7f9c"), true},
		{sandbox("shop", "kube-proxy-abcde", daemonSet, "1"), false},
		{sandbox("kube-system", "kube-proxy-debug", "run", "debug"), false},
		{sandbox("kube-system", "kube-proxy-metrics-abcde", daemonSet, "1"), false},
		{sandbox("kube-system", "kube-proxy-ui-7f9c-abcde", deployment, "7f9c"), false},
	} {
		if got := proxy.owns(c.pod); got != c.want {
			t.Errorf("owns(%v) = %t; want %t", c.pod, got, c.want)
		}
	}
}

func TestSuspendedPodIsRestarted(t *testing.T) {
	for _, c := range []struct {
		name, state, frozen string
		restarts            bool
	}{{"sleeping", "S", "0", false}, {"SIGSTOP", "T", "0", true}, {"frozen cgroup", "S", "1", true}} {
		m := hosttest.New("w1", nil)
		env := m.Env(nil)
		runProxy(m, "first")
		write(t, env, map[string]string{"/proc/7/cgroup": "0::/first\n", "/proc/7/stat": "7 (p) " + c.state + " 1",
			"/sys/fs/cgroup/first/cgroup.events": "populated 1\nfrozen " + c.frozen + "\n"})
		var operations []string
		m.Before = func(op string) error {
			operations = append(operations, op)
			return nil
		}

		r := Responsive{Workloads: []Workload{proxy}}
		why := announced(t, env, r)
		if err := resource.Ensure(t.Context(), env, r); err != nil {
			t.Fatal(err)
		}
		stopped := slices.Contains(operations, "stop container first")
		if strings.Contains(why, "kube-proxy-abcde is suspended") != c.restarts || stopped != c.restarts {
			t.Errorf("%s: announced %q, stopped: %t; want a restart: %t", c.name, why, stopped, c.restarts)
		}
	}
}

func TestFailedTestHoldsUntilAPassOrARestart(t *testing.T) {
	m := hosttest.New("w1", nil)
	env := m.Env(nil)
	r := Responsive{Workloads: []Workload{proxy}}
	record := func(failure string) {
		if _, err := (TestResult{Workload: proxy, Failure: failure}).Look(t.Context(), env); err != nil {
			t.Fatal(err)
		}
	}

	runProxy(m, "first")
	record("no Service")
	if got, want := announced(t, env, r), "Pod kube-system/kube-proxy-abcde failed its test: no Service"; got != want {
		t.Errorf("after a failure, the plan has %q; want %q", got, want)
	}
	record("")
	if got := announced(t, env, r); got != "" {
		t.Errorf("after a pass, the plan has %q", got)
	}
	record("no Service")
	runProxy(m, "second")
	if got := announced(t, env, r); got != "" {
		t.Errorf("after a restart, the plan has %q", got)
	}
}

func TestRejectedTokenIsRenewed(t *testing.T) {
	const tokenFile = "/var/lib/kubelet/pods/uid/volumes/kubernetes.io~projected/kube-api-access-x/token"
	const livePod = "{apiVersion: v1, kind: Pod, metadata: {namespace: kube-system, name: kube-proxy-abcde, "
	for _, c := range []struct {
		name, token, metadata string
		renewed               bool
	}{
		{"accepted", kubetest.Token, "uid: uid", false},
		{"rejected", "stale", "uid: uid", true},
		{"replaced Pod", "stale", "uid: other", false},
		{"terminating Pod", "stale", "uid: uid, deletionTimestamp: '2026-01-01T00:00:00Z'", false},
	} {
		restarts := 0
		var env *resource.Env
		server, m, env, api := kubeapitest.StartJoined(t, func(*kubetest.API) {
			restarts++
			write(t, env, map[string]string{tokenFile: kubetest.Token})
		})
		server.Put(livePod + c.metadata + "}}")
		runProxy(m, "first")
		write(t, env, map[string]string{tokenFile: c.token})

		r := Tokens{Workloads: []Workload{proxy}, Node: "m1", API: api}
		faults, err := Report{r}.Look(t.Context(), env)
		reported := len(faults) == 1 && faults[0].Reason == condition.TokenRejected
		if err != nil || reported != c.renewed {
			t.Errorf("%s: Look() = %v, %v; want a rejected token: %t", c.name, faults, err, c.renewed)
		}
		if err := resource.Ensure(t.Context(), env, r); err != nil || (restarts == 1) != c.renewed {
			t.Errorf("%s: Ensure() = %v with %d restarts of the kubelet", c.name, err, restarts)
		}
		if got := announced(t, env, r); got != "" {
			t.Errorf("%s: the next plan has %q", c.name, got)
		}
	}
}
