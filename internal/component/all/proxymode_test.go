package all_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

func TestProxyMode(t *testing.T) {
	const every, butW2 = "cp1 cp2 cp3 w1 w2", "cp1 cp2 cp3 w1"
	plane, worker := alltest.RunningHosts(t)
	for _, c := range []struct {
		name, file                         string
		old, joined, remember, unreachable string // host names
		mode, finding                      string
	}{
		{name: "new", mode: "nftables"},
		{name: "new with an old kernel", old: "w2", mode: "iptables"},
		{name: "new with a mode that a kernel lacks", file: "nftables", old: "w2", mode: "nftables",
			finding: "blocks w2"},
		{name: "the old kernel is unreachable", old: "w2", joined: every, remember: every, unreachable: "cp1 w2",
			mode: "iptables"},
		{name: "the old kernel was upgraded", joined: every, remember: every, mode: "iptables"},
		{name: "an old kernel is added", old: "w2", joined: butW2, mode: "nftables", finding: "blocks w2"},
		{name: "it is added with iptables", file: "iptables", old: "w2", joined: butW2, mode: "iptables"},
		{name: "a node booted an old kernel", old: "w2", joined: every, mode: "nftables", finding: "names w2"},
		{name: "a worker of another cluster is added", joined: every, remember: "w2", mode: "nftables"},
		{name: "new control planes", joined: "w1 w2", remember: "w1 w2", mode: "iptables"},
		{name: "new control planes with an old kernel", old: "cp1", joined: "w1 w2", mode: "nftables",
			finding: "blocks cp1"},
		{name: "to nftables too early", file: "nftables", old: "w2", joined: every, remember: every, mode: "nftables",
			finding: "blocks "},
		{name: "to nftables", file: "nftables", joined: every, remember: every, mode: "nftables"},
		{name: "ipvs", file: "ipvs", mode: "ipvs"},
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
			steps, problems := all.Standard(clustertest.Everything())(w)

			var text strings.Builder
			for _, o := range objects(steps) {
				text.Write(o.Object)
			}
			for _, want := range []string{"mode: " + c.mode, fmt.Sprint(`EnableNFTables\": `, c.mode == "nftables")} {
				if !strings.Contains(text.String(), want) {
					t.Errorf("no object has %s", want)
				}
			}
			finding := ""
			for _, p := range problems {
				if strings.Contains(p.Message, "needs 5.13") {
					finding += map[bool]string{true: "blocks ", false: "names "}[p.Blocks()] + p.Host
				}
			}
			if finding != c.finding {
				t.Errorf("got finding %q; want %q", finding, c.finding)
			}
			for _, s := range steps {
				for _, r := range s.Resources {
					if m, _ := r.(kernel.Module); m.Name == "ip_vs" && (m.Optional == "") != (c.mode == "ipvs") {
						t.Errorf("%s has %+v", s.Host, m)
					}
				}
			}
		})
	}
}
