package gather

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

const podNetworkScript = `
ip link add eth0 mtu 1500 up type veth peer name peer0
ip link add veth1 mtu 1430 type veth peer name peer1
ip link add cni0 up type bridge
ip address add 10.244.1.1/24 dev cni0
ip link add flannel.1 up type vxlan id 1 dev eth0 dstport 8472 local 192.0.2.1
ip link add flannel-v6.1 mtu 1450 up type vxlan id 1 dev eth0 dstport 8472 local fd00::1
ip route add blackhole 10.244.2.0/26 proto 80
ip route add blackhole 10.9.0.0/26 proto bird
nft 'add table ip6 kube-proxy; add chain ip6 kube-proxy services; add table ip flannel-ipv4'
nft 'add table ip nat; add chain ip nat FLANNEL-POSTRTG'`

// The interfaces, routes and rules are real, in a private network namespace.
func TestPodNetworkFacts(t *testing.T) {
	if _, err := exec.LookPath("nft"); err != nil || os.Geteuid() != 0 {
		t.Skip("requires root and nft")
	}
	runtime.LockOSThread() // the thread and its namespace end with the test
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("sh", "-ec", podNetworkScript).CombinedOutput(); err != nil {
		t.Fatalf("setting up the Pod network: %v: %s", err, out)
	}
	g := gatherer{ctx: t.Context(), env: hosttest.New("m", nil).Env(nil)}
	const cached = `{"containerId": "a", "ifName": "eth0", "networkName": "cbr0",
		"cniArgs": [["K8S_POD_NAMESPACE", "shop"], ["K8S_POD_NAME", "web"]],
		"result": {"interfaces": [{"name": "cni0"}, {"name": "veth1"}, {"name": "eth0", "sandbox": "/run/netns/a"}]}}`
	for path, text := range map[string]string{
		"/var/lib/cni/results/cbr0-a-eth0":                cached,
		"/var/lib/cni/results/cbr0-b-eth0":                strings.Replace(cached, "veth1", "gone", 1),
		"/var/lib/kubelet/pods/c/containers/kube-proxy/1": "",

		facts.FlannelSubnetFile: "FLANNEL_SUBNET=10.244.1.1/24\nFLANNEL_IPV6_SUBNET=fd00:1::1/64\n",
	} {
		if err := g.env.Files.Write(path, resource.Attributes{Mode: 0o644}, strings.NewReader(text)); err != nil {
			t.Fatal(err)
		}
	}
	f := facts.Host{Kubernetes: facts.Kubernetes{Joined: true,
		Calico: &facts.Calico{BlockSizes: map[string]int{"10.244.0.0/16": 26}}}}
	start := time.Now()
	g.network(&f)
	t.Log("the network facts took", time.Since(start))
	const want = "{[10.244.1.0/24 fd00:1::/64] [{flannel.1 8472 1450 1500} {flannel-v6.1 8472 1430 1500}] " +
		"map[] false [] 0 " +
		"[{1430  1 [shop/web] false false}] [flannel-masquerade proxy-nftables calico-vxlan bridge proxy-pod]  <nil>}"
	if got := fmt.Sprint(f.PodNetwork); got != want {
		t.Fatalf("got  %s\nwant %s", got, want)
	}

	env := &resource.Env{Kernel: kernel.Local{}}
	for i, tunnel := range f.PodNetwork.Tunnels {
		for _, mtu := range []int{1300, tunnel.MTU} {
			r := kernel.LinkMTU{Link: tunnel.Name, MTU: mtu}
			o, err := r.Observe(t.Context(), env)
			if err != nil || len(r.Diff(o)) != 1 {
				t.Fatalf("%v: changes %v, error %v", r, r.Diff(o), err)
			}
			err = r.Apply(t.Context(), env, o)
			if g.network(&f); err != nil || f.PodNetwork.Tunnels[i].MTU != mtu {
				t.Errorf("%v: tunnels %v, error %v", r, f.PodNetwork.Tunnels, err)
			}
		}
	}
}
