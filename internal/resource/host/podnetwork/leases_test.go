package podnetwork_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const leaseDir = "/var/lib/cni/networks/cbr0/"

// runtimeWith returns a runtime with a ready sandbox for each "name=address", oldest first.
func runtimeWith(pods ...string) *hosttest.Runtime {
	r := &hosttest.Runtime{Addresses: map[string][]netip.Addr{}}
	for n, pod := range pods {
		name, address, _ := strings.Cut(pod, "=")
		s := resourcetest.Sandbox(name, "default", name)
		s.CreatedAt = int64(n)
		r.Pods = append([]*cri.PodSandbox{s}, r.Pods...)
		r.Addresses[name] = []netip.Addr{netip.MustParseAddr(address)}
	}
	return r
}

func changesOf(t *testing.T, r resource.Resource, env *resource.Env) string {
	t.Helper()
	o, err := r.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	return resourcetest.FormatChanges(r.Diff(o))
}

func TestLeakedLeases(t *testing.T) {
	const freed = " address leases: leaked → freed (their Pod sandboxes do not exist)"
	for name, c := range map[string]struct {
		leaks   int
		age     time.Duration
		refuses error
		want    string
	}{
		"a handful":               {leaks: 10, age: time.Hour},
		"many":                    {leaks: 11, age: time.Hour, want: "11" + freed},
		"the clock was set back":  {leaks: 11, age: -time.Hour, want: "11" + freed},
		"many Pods are starting":  {leaks: 100},
		"recent, and none free":   {leaks: 251, want: "251" + freed},
		"old, and none free":      {leaks: 251, age: time.Hour, want: "251" + freed},
		"the runtime is not sure": {leaks: 251, age: time.Hour, refuses: errors.New("timeout")},
	} {
		t.Run(name, func(t *testing.T) {
			a, m, env, api := kubeapitest.StartJoined(t, nil)
			a.Put(reregistered)
			r := runtimeWith("web=10.244.5.2")
			r.Refuses = c.refuses
			m.SetRuntime(r)
			m.SetClock(-c.age)
			resourcetest.WriteFile(t, env, leaseDir+"10.244.5.2", "web\r\neth0")
			resourcetest.WriteFile(t, env, leaseDir+"10.244.5.3", "unlisted\r\neth0")
			resourcetest.WriteFile(t, env, "/run/containerd/io.containerd.runtime.v2.task/k8s.io/unlisted/log", "")

			for n := range c.leaks {
				resourcetest.WriteFile(t, env, fmt.Sprint(leaseDir, "10.244.5.", n+4), "gone"[:n%5])
			}

			m.SetClock(0)
			l := podnetwork.AddressLeases{Node: "m1", API: api, Network: "cbr0"}
			if got := changesOf(t, l, env); got != c.want {
				t.Fatalf("got %q; want %q", got, c.want)
			}
			if c.want == "" {
				return
			}

			waited := false
			locked := false
			env.Progress = func(string) { waited = true; m.SetClock(time.Hour) }
			m.Before = func(op string) error {
				if strings.HasSuffix(op, "lock "+leaseDir+"lock") {
					locked = !locked
				} else if !locked {
					t.Errorf("%s without the lock", op)
				}
				return nil
			}

			resourcetest.Settled(t, l, env)
			left, _ := env.Files.List(leaseDir)
			if !slices.Equal(left, []string{"10.244.5.2", "10.244.5.3"}) || waited != (c.age == 0) || locked {
				t.Errorf("leases left: %q; waited: %t; still locked: %t", left, waited, locked)
			}
		})
	}
}

func TestLostLeases(t *testing.T) {
	a, m, env, api := kubeapitest.StartJoined(t, nil)
	a.Put(reregistered)
	survivors := []string{"older=10.244.5.2", "truncated=10.244.5.3", "stray=10.244.1.9"}
	m.SetRuntime(runtimeWith(append(survivors, "newer=10.244.5.2")...))
	resourcetest.WriteFile(t, env, leaseDir+"10.244.5.2", "newer\r\neth0")
	resourcetest.WriteFile(t, env, leaseDir+"10.244.5.3", "tru")
	l := podnetwork.AddressLeases{Node: "m1", API: api, Network: "cbr0"}
	const want = "address leases of default/older, default/truncated: lost → restored (new Pods could get the same " +
		"addresses)\nrestart of default/newer (it has the same IP address, 10.244.5.2, as the older Pod default/older)"
	if got := changesOf(t, l, env); got != want {
		t.Fatalf("got %q; want %q", got, want)
	}

	var stopped []string
	m.SetProgram("crictl", func(_ context.Context, c resource.Command) (resource.Output, error) {
		stopped = append(stopped, c.Args[len(c.Args)-1])
		m.SetRuntime(runtimeWith(survivors...))
		return resource.Output{}, nil
	})

	resourcetest.Settled(t, l, env)
	if got := resourcetest.Content(t, env, leaseDir+"10.244.5.2"); got != "older\r\neth0" ||
		!slices.Equal(stopped, []string{"newer"}) {
		t.Errorf("the lease is %q, and the stopped sandboxes are %q", got, stopped)
	}
}

func TestBridgeGetsItsGateway(t *testing.T) {
	a, m, env, api := kubeapitest.StartJoined(t, nil)
	a.Put(reregistered)
	m.SetLinks("cni0")
	p := podnetwork.PodAddresses{Node: "m1", API: api, Network: "cbr0", Bridge: "cni0"}
	if got := changesOf(t, p, env); got != "" {
		t.Errorf("without Pods: got %q", got)
	}
	resourcetest.WriteFile(t, env, leaseDir+"10.244.5.2", "web\r\neth0")
	resourcetest.Settled(t, p, env)
	if got, _ := env.Kernel.Addresses("cni0"); fmt.Sprint(got) != "[10.244.5.1/24]" {
		t.Errorf("the bridge has the addresses %v", got)
	}
}

func TestFlannelFileIsRewritten(t *testing.T) {
	a, m, env, api := kubeapitest.StartJoined(t, nil)
	a.Put(strings.Replace(reregistered, "name: m1",
		`name: m1, annotations: {flannel.alpha.coreos.com/kube-subnet-manager: "true"}`, 1))
	flanneld := resourcetest.RunningContainer("c", "flannel")
	flanneld.CreatedAt = time.Now().UnixNano()
	m.SetRuntime(&hosttest.Runtime{Containers: []*cri.Container{flanneld},
		Pods: []*cri.PodSandbox{resourcetest.Sandbox("flannel", "kube-flannel", "kube-flannel-ds-x")}})
	f := podnetwork.FlannelSubnet{Node: "m1", API: api}
	if got := changesOf(t, f, env); got != "" {
		t.Errorf("while flanneld starts: got %q", got)
	}

	m.SetClock(time.Minute)
	missing := changesOf(t, f, env)
	resourcetest.WriteFile(t, env, "/run/flannel/subnet.env",
		"FLANNEL_NETWORK=10.244.0.0/16\nFLANNEL_SUBNET=10.244.5.1/24\n")
	if truncated := changesOf(t, f, env); !strings.Contains(missing, "missing or damaged") || truncated != missing {
		t.Errorf("missing file: %q; truncated file: %q", missing, truncated)
	}
}

func TestDetachedPodsRestart(t *testing.T) {
	a, m, env, api := kubeapitest.StartJoined(t, nil)
	a.Put(reregistered)
	pods := []string{"attached=10.244.5.2", "stopping=10.244.5.3", "detached=10.244.5.4"}
	m.SetRuntime(runtimeWith(pods...))
	for _, pod := range pods {
		name, address, _ := strings.Cut(pod, "=")
		resourcetest.WriteFile(t, env, leaseDir+address, name+"\r\neth0")
		resourcetest.WriteFile(t, env, "/var/lib/cni/results/cbr0-"+name+"-eth0", fmt.Sprintf(`{"containerId": %q,
"networkName": "cbr0", "result": {"interfaces": [{"name": "cni0"}, {"name": "veth%[1]s"}, {"name": "eth0"}]}}`, name))
	}

	resourcetest.WriteFile(t, env, "/sys/class/net/vethattached/master", "")
	resourcetest.WriteFile(t, env, "/sys/class/net/vethdetached/mtu", "")
	var stopped []string
	m.SetProgram("crictl", func(_ context.Context, c resource.Command) (resource.Output, error) {
		stopped = append(stopped, c.Args[len(c.Args)-1])
		m.SetRuntime(runtimeWith(pods[:2]...))
		return resource.Output{}, nil
	})

	resourcetest.Settled(t, podnetwork.AddressLeases{Node: "m1", API: api, Network: "cbr0"}, env)
	if !slices.Equal(stopped, []string{"detached"}) {
		t.Errorf("the stopped sandboxes are %q", stopped)
	}
}
