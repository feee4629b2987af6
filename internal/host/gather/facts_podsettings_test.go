package gather

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// changedFiles makes some files newer than all others.
type changedFiles struct {
	resource.Files
	paths []string
}

func (f changedFiles) Stat(path string) (resource.Info, error) {
	info, err := f.Files.Stat(path)
	info.ModTime = time.Unix(1, 0)
	if slices.Contains(f.paths, path) {
		info.ModTime = time.Unix(2, 0)
	}
	return info, err
}

func TestPodSettings(t *testing.T) {
	const kubelet, unit = "/var/lib/kubelet/config.yaml", facts.UnitDir + "/containerd.service"
	const search, selinux = "\nsearch shop.svc.a svc.a a", "/etc/selinux/config"
	k := facts.Kubernetes{Runtime: "containerd", RuntimeRoot: "/var/lib/containerd"}
	for _, c := range []struct {
		network, dns string
		changed      []string
		want         facts.PodGroup
	}{
		{"cbr0", "10.96.0.10" + search, nil, facts.PodGroup{MTU: 1400, NameServer: "10.96.0.10"}},
		{"other", "10.96.0.99" + search, nil, facts.PodGroup{}},
		{"other", "10.96.0.99" + search, []string{kubelet}, facts.PodGroup{NameServer: "10.96.0.99"}},
		{"other", "10.96.0.10\nsearch shop.svc.a", []string{kubelet}, facts.PodGroup{}},
		{"other", "", []string{unit, container.ConfigPath}, facts.PodGroup{}},
		{"other", "", []string{unit, facts.ServiceLimitsFile}, facts.PodGroup{OldLimits: true}},
		{"other", "", []string{unit, facts.ServiceLimitsFile, files.IdentityPath}, facts.PodGroup{}},
		{"other", "", []string{selinux, container.ConfigPath}, facts.PodGroup{OldLabels: true}},
	} {
		g := gatherer{ctx: t.Context(), env: hosttest.New("m", nil).Env(nil)}
		for path, text := range map[string]string{
			kubelet: "clusterDNS:\n- 10.96.0.10\n", unit: "LimitNOFILE=1:2\n", selinux: "", files.IdentityPath: "",
			facts.ServiceLimitsFile: "[Manager]\nDefaultLimitNOFILE=1:2\n",
			container.ConfigPath:    "enable_selinux = true", sandboxResolvConf(k, "a"): "nameserver " + c.dns,
			"/var/lib/cni/results/x-a-eth0": `{"containerId": "a", "ifName": "eth0", "networkName": "` + c.network + `",
				"cniArgs": [["K8S_POD_NAMESPACE", "shop"], ["K8S_POD_NAME", "web"]],
				"result": {"interfaces": [{"name": "veth1"}]}}`,
		} {
			if err := g.env.Files.Write(path, resource.Attributes{Mode: 0o644}, strings.NewReader(text)); err != nil {
				t.Fatal(err)
			}
		}

		g.env.Files = changedFiles{g.env.Files, c.changed}
		var n facts.PodNetwork
		g.podSettings(&n, k, []netlink.Link{&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "veth1", MTU: 1400}}})
		c.want.Count = 1
		c.want.Names = []string{"shop/web"}
		if fmt.Sprint(n.Pods) != fmt.Sprintf("[%v]", c.want) || n.Limits != "LimitNOFILE=1:2" || !*n.Confines {
			t.Errorf("podSettings() for %+v = %+v; want the group %+v, LimitNOFILE=1:2 and Confines", c, n, c.want)
		}
	}
}
