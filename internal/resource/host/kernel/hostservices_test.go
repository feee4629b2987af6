package kernel_test

import (
	"context"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestMissingModuleOnAHostWithDNF(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	for _, hasDNF := range []bool{false, true} {
		if hasDNF {
			resourcetest.WriteFile(t, env, "/usr/bin/dnf", "")
		}
		for _, r := range []resource.Resource{kernel.Module{Name: "ipip"},
			kernel.Sysctl{Name: "net.bridge.bridge-nf-call-iptables", Value: "1", Module: "br_netfilter"}} {
			o, err := r.Observe(t.Context(), env)
			if err != nil || o.Blocked == "" ||
				strings.Contains(o.Blocked, "dnf install kernel-modules-extra-$(uname -r)") != hasDNF {
				t.Errorf("%s, dnf=%t: blocked %q, error %v", r.ID(), hasDNF, o.Blocked, err)
			}
		}
	}
}

func TestNetworkManagerIsReloadedOnlyIfItRuns(t *testing.T) {
	for _, running := range []bool{false, true} {
		m := hosttest.New("m", nil)
		called := false
		m.DeclareUnit("NetworkManager.service", running, true)
		m.SetProgram("busctl", func(context.Context, resource.Command) (resource.Output, error) {
			called = true
			return resource.Output{}, nil
		})
		err := kernel.NetworkManagerReloaded{}.Fire(t.Context(), m.Env(nil), nil)
		if err != nil || called != running {
			t.Errorf("running=%t: reloaded=%t, error %v", running, called, err)
		}
	}
}
