package operation

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/component/kubeproxy"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// A restore runs only the prerequisites of some steps. The default proxy mode is recorded among the prerequisites of
// every step after which a host reports that the cluster exists.
func TestProxyModeIsAPrerequisite(t *testing.T) {
	const every, butW2 = "cp1 cp2 cp3 w1 w2", "cp1 cp2 cp3 w1"
	plane, worker := alltest.RunningHosts(t)
	for _, c := range []struct {
		name, file                         string
		old, joined, remember, unreachable string // host names
		recorded                           bool
	}{
		{name: "new"},
		{name: "new with an old kernel", old: "w2", recorded: true},
		{name: "new with a mode that a kernel lacks", file: "nftables", old: "w2", recorded: true},
		{name: "the old kernel is unreachable", old: "w2", joined: every, remember: every, unreachable: "cp1 w2",
			recorded: true},
		{name: "the old kernel was upgraded", joined: every, remember: every, recorded: true},
		{name: "an old kernel is added", old: "w2", joined: butW2},
		{name: "it is added with iptables", file: "iptables", old: "w2", joined: butW2, recorded: true},
		{name: "a node booted an old kernel", old: "w2", joined: every},
		{name: "a worker of another cluster is added", joined: every, remember: "w2"},
		{name: "new control planes", joined: "w1 w2", remember: "w1 w2", recorded: true},
		{name: "new control planes with an old kernel", old: "cp1", joined: "w1 w2"},
		{name: "to nftables too early", file: "nftables", old: "w2", joined: every, remember: every, recorded: true},
		{name: "to nftables", file: "nftables", joined: every, remember: every, recorded: true},
		{name: "ipvs", file: "ipvs"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := all.Input{Cluster: clustertest.RingCluster(t, ""), Hosts: map[string]facts.Host{}}
			w.Cluster.KubeProxy.Mode = c.file
			for _, h := range w.Cluster.Hosts {
				f := clustertest.Debian(h)
				f.Kernel = "5.13.0"
				if strings.Contains(c.old, h.Name) {
					f.Kernel = "5.4.0-216-generic"
				}
				if strings.Contains(c.joined, h.Name) {
					f.Identity.Cluster = "id"
					f.Kubernetes = worker
					if w.Cluster.RunsStaticPods(h) {
						f.Kubernetes = plane
					}
				}

				f.Kubernetes.DefaultIPTables = strings.Contains(c.remember, h.Name)
				if !strings.Contains(c.unreachable, h.Name) {
					w.Hosts[h.Name] = f
				}
			}

			w.Keys = keyring.New(clustertest.Machines{}.Fetch).Current(w.Cluster, w.Hosts)
			steps, _ := all.Standard(clustertest.Everything())(w)
			for _, s := range steps {
				if s.Name != kubelet.Step && s.Name != etcd.Formed {
					continue
				}
				before := withPrerequisites(steps, []plan.StepID{s.StepID})
				got := slices.Contains(clustertest.HostsOf(before, kubeproxy.DefaultModeStep), s.Host)
				if got != c.recorded {
					t.Errorf("iptables is recorded before %s: %t", s.StepID, got)
				}
			}
		})
	}
}
