package podnetwork_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestCalicoStateIsRemoved(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	m.SetLinks("eth0", "vxlan.calico")
	m.SetRuntime(&hosttest.Runtime{})
	m.SetProgram("iptables-nft-save", hosttest.Prints(`*filter
:cali-FORWARD - [0:0]
-A FORWARD -m comment --comment "cali:mp77cMpurHhyjLrM" -j MARK --set-xmark 0x10000/0x10000
-A INPUT -p tcp --dport 179 -m comment --comment "cali-bgp: mine" -j ACCEPT
COMMIT
`))

	var restored []byte
	m.SetProgram("iptables-nft-restore", func(_ context.Context, c resource.Command) (o resource.Output, err error) {
		restored, err = io.ReadAll(c.Stdin)
		return o, err
	})
	if err := (podnetwork.Calico{}).Undo(t.Context(), env, resource.Observed{}); err != nil || restored != nil {
		t.Fatalf("Undo touched a Calico that Kubewright does not manage: %v, %s", err, restored)
	}

	resourcetest.Settled(t, podnetwork.Calico{}, env)
	resourcetest.Settled(t, podnetwork.Calico{Gone: true}, env)
	links, _ := env.Kernel.Links()
	if got := string(restored); !strings.Contains(got, "-D FORWARD") || strings.Contains(got, "mine") ||
		len(links) != 1 {
		t.Errorf("remaining links: %q; iptables-restore input:\n%s", links, got)
	}
}

func TestCalicoGateway(t *testing.T) {
	for destination, lacks := range map[string]bool{"00000000": false, "0101FEA9": false, "0000000A": true} {
		env := hosttest.New("m", nil).Env(nil)
		resourcetest.Settled(t, files.NewFile("/proc/net/route",
			"Iface\tDestination\tGateway\neth0\t"+destination+"\t00000000\t0001\n"), env)
		if o, err := (podnetwork.Calico{IPv4: true}).Observe(t.Context(), env); err != nil ||
			(o.Blocked != "") != lacks {
			t.Errorf("with a route to %s: %q, %v", destination, o.Blocked, err)
		}
	}
}

func TestCalicoAddresses(t *testing.T) {
	m := hosttest.New("m", nil)
	var pods []*cri.PodSandbox
	var links []string
	for name, at := range map[string]int64{"before": 5, "between": 15, "on-host": 15, "after": 25} {
		p := resourcetest.Sandbox(name, "default", name)
		p.CreatedAt, pods = at, append(pods, p)
		if name != "on-host" {
			links = append(links, podnetwork.CalicoLink(p))
		}
	}

	m.SetLinks(links...)
	m.SetRuntime(&hosttest.Runtime{Pods: pods})
	a := podnetwork.CalicoAddresses{From: time.Unix(0, 10), To: time.Unix(0, 20)}
	o, err := a.Observe(t.Context(), m.Env(nil))
	if got := a.Diff(o); err != nil || len(got) != 1 || got[0].What != "restart of default/between" {
		t.Errorf("Diff() = %v, error %v; want only the restart of default/between", got, err)
	}
}
