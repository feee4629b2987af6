package testpod

import (
	"net"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestDeploymentNamesTheStageThatFails(t *testing.T) {
	const running = "spec: {nodeName: w1}, status: {containerStatuses: [{name: test, state: {running: {}}}], podIPs: "
	for _, c := range []struct {
		conditions, pod string
		want            condition.Reason
	}{
		{"", "", condition.NotProcessed},
		{"{reason: FailedCreate, message: exceeded quota}", "", condition.Denied},
		{"", "spec: {}", condition.NotProcessed},
		{"", "status: {conditions: [{type: PodScheduled, reason: Unschedulable}]}", condition.NodeFull},
		{"", "spec: {nodeName: w1}", condition.NotStarted},
		{"", running + "[{ip: 10.244.0.2}]}", condition.Starting},
		{"", running + `[{ip: 10.244.0.2}, {ip: "fd00:1::2"}]}`, ""},
	} {
		a, env, api := kubeapitest.Start(t)
		const metadata = "metadata: {namespace: kube-system, name: t, labels: {" + kube.TestLabel + ": t}}, "
		a.Put("{apiVersion: apps/v1, kind: Deployment, " + metadata + "status: {conditions: [" + c.conditions + "]}}")
		a.Put("{apiVersion: v1, kind: Service, " + metadata + `spec: {clusterIP: "fd00:2::9"}}`)
		if c.pod != "" {
			a.Put("{apiVersion: v1, kind: Pod, " + metadata + c.pod + "}")
		}

		client, err := api.Open(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}
		got, _, err := Deploy{Name: "t"}.observe(t.Context(), client)
		if err != nil || got.Failure.Reason != c.want || got.Address.Is6() != (c.want == "") {
			t.Errorf("observe() for %+v = %+v, %v; want reason %q, and an IPv6 address only on success",
				c, got, err, c.want)
		}
	}
}

func TestConnectionMustArriveAtThePod(t *testing.T) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()

	if connectionFailure(measure.Reached{}, l) == "" {
		t.Error("a connection that went elsewhere passes")
	}
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close() // as a probe does
	if why := connectionFailure(measure.Reached{}, l); why != "" {
		t.Errorf("connectionFailure() after a connection arrived = %q; want no failure", why)
	}
}

func TestSamplesHaveOneImageOfEachRepository(t *testing.T) {
	images := []string{"nginx@1", "team/app@2", "docker.io/team/db@3", "r.test/a@4", "r.test/a@5", "r.test:5000/a@6"}
	for registry, want := range map[string][]string{"docker.io": images[:3], "r.test": images[3:4], "team": nil} {
		if got := samplesOf(registry, images); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", registry, got, want)
		}
	}
}

func TestRegistryOf(t *testing.T) {
	for repository, want := range map[string]string{
		"nginx":                    "docker.io",
		"Team/app":                 "docker.io",
		"index.docker.io/team/app": "docker.io",
		"localhost/app":            "localhost",
		"r.test:5000/app":          "r.test:5000",
		"r.test./app":              "r.test.",
		"my_r.test/app":            "my_r.test",
	} {
		if got := registryOf(repository); got != want {
			t.Errorf("registryOf(%q) = %q; want %q", repository, got, want)
		}
	}
}
