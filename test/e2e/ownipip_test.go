//go:build ownkernel

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/template"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// ipipNode is a network namespace that stands for a Calico node. It has its own subnet and one Pod.
type ipipNode struct {
	name string
	// subnet and block are the first three bytes of the node's subnet and of its Pod CIDR.
	subnet, block string
	mode          string // the pool's IPIP mode
}

func (n ipipNode) address() string { return n.subnet + ".2" }
func (n ipipNode) pod() string     { return n.block + ".5" }
func (n ipipNode) root() string    { return "/work-in/" + n.name }

// TestOwnIPIP sends IPIP packets between Pods on two nodes. BIRD, its templates and tunnel-routes are those of the
// image calico/node. The test does the work of Felix, confd and the CNI plugin, which need a cluster. It must run only
// in a disposable virtual machine (see TestVirtualIPIP).
func TestOwnIPIP(t *testing.T) {
	// Each node uses one of the two modes, which have different filters. Between subnets, both must encapsulate.
	a := ipipNode{"a", "198.18.1", "10.244.1", "always"}
	b := ipipNode{"b", "198.18.2", "10.244.2", "cross-subnet"}
	// The router has no routes to the Pods.
	shell(t, `set -e
modprobe ipip
ip netns add router
ip netns exec router sysctl -qw net.ipv4.ip_forward=1
ip netns exec router nft 'add table ip seen; add chain ip seen packets { type filter hook forward priority 0; }'
ip netns exec router nft 'add rule ip seen packets ip protocol 4 ip length 1500 counter'`)
	a.setUp(t)
	b.setUp(t)
	a.configureBIRD(t, b, true)
	b.configureBIRD(t, a, true)
	// The packets have 1480 bytes, the MTU. ping fails unless it receives all 20 replies, which takes 4 seconds.
	ping := "ip netns exec pod-a ping -q -n -c 20 -i 0.2 -w 20 -M do -s 1452 " + b.pod()
	if r := run(t, "sh", "-c", ping); r.code == 0 {
		t.Fatalf("the Pods are connected without BGP:\n%s", r.stdout)
	}

	stopBIRD := a.start(t, "bird")
	a.start(t, "tunnel-routes")
	b.start(t, "bird")
	b.start(t, "tunnel-routes")
	route := func(to ipipNode) string {
		return to.block + ".0/26 via " + to.address() + " dev tunl0 proto kernel metric 179 onlink"
	}
	a.waitForRoute(t, b, route(b))
	b.waitForRoute(t, a, route(a))
	shell(t, ping)
	counter := shell(t, "ip netns exec router nft list table ip seen | grep -oP 'counter packets \\K[0-9]+'")
	if n, err := strconv.Atoi(counter); err != nil || n < 40 {
		t.Errorf("the router forwarded %s IPIP packets of full size, want at least 40", counter)
	}

	// A node that releases its block withdraws the route.
	b.configureBIRD(t, a, false)
	shell(t, "chroot "+b.root()+" birdcl configure")
	a.waitForRoute(t, b, "")
	b.configureBIRD(t, a, true)
	shell(t, "chroot "+b.root()+" birdcl configure")
	a.waitForRoute(t, b, route(b))

	// Traffic continues while BIRD is down. The pings last for several rounds of tunnel-routes on both nodes.
	stopBIRD()
	shell(t, ping)
}

// setUp connects the node to the router, and creates its tunnel, its Pod and its copy of the image.
func (n ipipNode) setUp(t *testing.T) {
	t.Helper()
	shell(t, fmt.Sprintf(`set -e
node=%s subnet=%s block=%s root=%s
ip netns add $node
ip netns add pod-$node
ip netns exec $node sysctl -qw net.ipv4.ip_forward=1
ip -n router -batch - <<END
link add to-$node up type veth peer name eth0 netns $node
address add $subnet.1/24 dev to-$node
END
ip -n $node -batch - <<END
link set lo up
link set eth0 up
address add $subnet.2/24 dev eth0
route add default via $subnet.1
link set tunl0 up mtu 1480
address add $block.1/32 dev tunl0
link add cali0 up mtu 1480 type veth peer name eth0 mtu 1480 netns pod-$node
route add $block.5/32 dev cali0
END
ip -n pod-$node -batch - <<END
link set eth0 up
address add $block.5/32 dev eth0
route add default via $block.1 dev eth0 onlink
END
cp --archive --link /work-in/calico-node $root
chroot $root mkdir -p /run/calico /var/run/calico /etc/calico/confd/config`, n.name, n.subnet, n.block, n.root()))
}

// start runs one of the image's services until the test ends or the returned function kills it.
func (n ipipNode) start(t *testing.T, service string) (kill func()) {
	t.Helper()
	cmd := exec.Command("ip", "netns", "exec", n.name, "chroot", n.root(), "/etc/service/available/"+service+"/run")
	var log strings.Builder
	cmd.Stdout = &log
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	kill = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	t.Cleanup(func() {
		kill()
		testlog.Printf(t, "%s on %s:\n%s", service, n.name, &log)
	})
	return kill
}

// waitForRoute waits until the node's route to the block of peer is want, or until it has none if want is empty.
func (n ipipNode) waitForRoute(t *testing.T, peer ipipNode, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := machines.Wait(ctx, "the route on "+n.name, func(context.Context) error {
		r := run(t, "ip", "-n", n.name, "route", "show", peer.block+".0/26")
		if got := strings.TrimSpace(r.stdout + r.stderr); got != want {
			return fmt.Errorf("it is %q, want %q", got, want)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// configureBIRD renders the image's templates for a mesh with one peer.
func (n ipipNode) configureBIRD(t *testing.T, peer ipipNode, hasBlock bool) {
	t.Helper()
	keys := map[string]string{
		"/bgp/v1/global/as_num":          "64512",
		"/bgp/v1/global/node_mesh":       `{"enabled": true}`,
		"/v1/ipam/v4/pool/10.244.0.0-16": `{"cidr": "10.244.0.0/16", "ipip": "tunl0", "ipip_mode": "` + n.mode + `"}`,
	}

	for _, node := range []ipipNode{n, peer} {
		host := "/bgp/v1/host/" + node.name
		keys[host+"/ip_addr_v4"] = node.address()
		keys[host+"/network_v4"] = node.subnet + ".0/24"
		keys[host+"/rr_cluster_id"] = ""
	}

	if hasBlock {
		keys["/ipam/v2/host/"+n.name+"/ipv4/block/"+n.block+".0-26"] = `{"state": "confirmed"}`
	}
	dir := filepath.Join(n.root(), "etc/calico/confd")
	for _, name := range []string{"bird.cfg", "bird_aggr.cfg", "bird_ipam.cfg"} {
		var config strings.Builder
		parsed, err := template.New(name + ".template").Funcs(confdFunctions(n.name, keys)).
			ParseFiles(filepath.Join(dir, "templates", name+".template"))
		if err == nil {
			err = parsed.Execute(&config, nil)
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, "config", name), []byte(config.String()), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// confdFunctions returns the functions of confd's templates, for a datastore without BGP filters and explicit peers.
func confdFunctions(node string, keys map[string]string) template.FuncMap {
	list := func(dir string) []string {
		var names []string
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			if rest, found := strings.CutPrefix(key, dir+"/"); found {
				name, _, _ := strings.Cut(rest, "/")
				names = append(names, name)
			}
		}
		return slices.Compact(names)
	}

	none := func(...any) []string { return nil }
	return template.FuncMap{
		"ls": list, "lsdir": list,
		"exists": func(key string) bool { _, found := keys[key]; return found },
		"getv":   func(key string) string { return keys[key] },
		"getenv": func(name string, _ ...string) string { return map[string]string{"NODENAME": node}[name] },
		"json":   func(text string) (v map[string]any, err error) { err = json.Unmarshal([]byte(text), &v); return },
		"split":  strings.Split, "join": strings.Join, "contains": strings.Contains, "hasSuffix": strings.HasSuffix,
		"gets": none, "jsonArray": none, "hashToIPv4": none, "bgpFilterBIRDFuncs": none, "bgpFilterFunctionName": none,
	}
}
