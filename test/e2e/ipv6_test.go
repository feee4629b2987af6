package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/engine/event"
)

// vxlanOverhead is the number of bytes that VXLAN over IPv6 adds to a packet.
const vxlanOverhead = 70

// balancedRoles are the roles of one control plane node and two workers that share the virtual IP.
var balancedRoles = []string{"control-plane", "worker, loadbalancer", "worker, loadbalancer"}

// TestIPv4First builds a dual-stack cluster with flannel, kube-proxy in nftables mode, and MetalLB. Both workers depend
// on router advertisements, so the one that loses power shows whether their settings survive a reboot.
func TestIPv4First(t *testing.T) {
	c := newIPCluster(t, "ipv4first", 3, ipv4, ipv6)
	workers := []string{"m2", "m3"}
	c.on(t, "m2", "echo Address="+inSameSubnet(c.addressIPv6(t, "m2"), 52)+"/64 >>"+machineNetworkFile)
	for _, m := range workers {
		c.useRouterAdverts(t, m)
	}
	c.reboot(t, workers...) // discards the sysctls that systemd-networkd has set
	// flannel would use the first address that the kernel lists.
	listed := strings.Fields(c.on(t, "m2",
		`ip -6 -oneline address show dev eth0 scope global | awk '{sub("/.*", "", $4); print $4}'`))
	if len(listed) != 2 {
		t.Fatalf("m2 has the IPv6 addresses %q; want two", listed)
	}
	c.internal["m2"][1] = listed[1]
	pool := []string{inSameSubnet(c.internal["m1"][0], 101), inSameSubnet(c.internal["m1"][1], 101)}

	before := c.snapshots(t)
	c.on(t, "m3", "systemd-run --quiet --collect --unit=route-monitor sh -c 'exec ip -6 monitor route >/tmp/routes'")
	if !c.create(t, func(t *testing.T) {
		c.applyFile(t, c.clusterFile(t, "", balancedRoles...)+c.endpoint()+
			"addons: {loadBalancer: {addresses: "+yamlList(pool...)+"}}\n")
	}) {
		return
	}
	checkDefaultRoutes := func(t *testing.T) {
		for _, m := range workers {
			mentions(t, c.on(t, m, "ip -6 route show default"), "proto ra")
			mentions(t, c.on(t, m, "sysctl net.ipv6.conf.all.forwarding net.ipv6.conf.eth0.accept_ra"),
				"forwarding = 1", "accept_ra = 2")
		}
	}
	c.runChecks(t, append(c.commonChecks(vxlanOverhead),
		part{"second address", c.checkFlannelAddress},
		part{"default route never lost", c.checkRouteMonitor},
		part{"router advertisements", checkDefaultRoutes},
		part{"LoadBalancer", func(t *testing.T) { c.checkLoadBalancer(t, pool) }})...)
	c.runChecks(t, part{"failover", c.checkFailover}, part{"router advertisements after a reboot", checkDefaultRoutes},
		part{"second address after a reboot", c.checkFlannelAddress})
	c.runChecks(t, part{"reset", func(t *testing.T) { c.checkReset(t, before) }})
}

// machineNetworkFile is the systemd-networkd configuration of a machine. It ends with the section [Network].
const machineNetworkFile = "/etc/systemd/network/eth0.network"

// checkFlannelAddress checks that the tunnel to m2 uses the IPv6 address in the cluster file at both ends.
func (c ipCluster) checkFlannelAddress(t *testing.T) {
	want := c.internal["m2"][1]
	mentions(t, c.on(t, "m2", "ip -details link show flannel-v6.1"), "local "+want+" ")
	mentions(t, c.on(t, "m3", "bridge fdb show dev flannel-v6.1"), "dst "+want+" ")
}

// checkRouteMonitor checks that the default route of m3 was never deleted, not even briefly.
func (c ipCluster) checkRouteMonitor(t *testing.T) {
	changes := c.on(t, "m3", "systemctl stop route-monitor && cat /tmp/routes")
	mentions(t, changes, "flannel-v6.1") // shows that the monitor ran
	if strings.Contains(changes, "Deleted default") {
		t.Errorf("m3 lost its IPv6 default route:\n%s", changes)
	}
}

// checkLoadBalancer checks that a Service gets the pool's address in each family, and responds there.
func (c ipCluster) checkLoadBalancer(t *testing.T, pool []string) {
	c.kube(t, `apply -f - <<'EOF'
apiVersion: v1
kind: Service
metadata: {name: balanced}
spec:
  type: LoadBalancer
  ipFamilyPolicy: RequireDualStack
  selector: {app: server}
  ports: [{port: 80, targetPort: 8080}]
EOF`)

	for _, address := range pool {
		checkServed(t, address, "80")
	}
	mentions(t, c.kube(t, "get service balanced -o jsonpath='{.status.loadBalancer.ingress[*].ip}'"), pool...)
}

// TestIPv6First builds a dual-stack cluster with Calico, kube-proxy in iptables mode, and an IPv6 virtual IP. It then
// switches from VXLAN to BGP without encapsulation.
func TestIPv6First(t *testing.T) {
	c := newIPCluster(t, "ipv6first", 3, ipv6, ipv4)
	apply := func(t *testing.T, encapsulation string) {
		t.Helper()
		c.applyFile(t, c.clusterFile(t, "plugin: calico, calico: {encapsulation: "+encapsulation+"}", balancedRoles...)+
			c.endpoint()+"kubeProxy: {mode: iptables}\n")
	}

	before := c.snapshots(t)
	if !c.create(t, func(t *testing.T) { apply(t, "vxlan") }) {
		return
	}

	c.runChecks(t, append(c.commonChecks(vxlanOverhead), part{"VXLAN routes", func(t *testing.T) {
		c.checkPodRoutes(t, "dev vxlan-v6.calico", "dev vxlan.calico")
	}})...)
	c.runChecks(t, part{"failover", c.checkFailover})
	c.runChecks(t, part{"BGP", func(t *testing.T) {
		apply(t, "none")
		c.kube(t, "rollout restart deployment/client deployment/server") // only new Pods get the larger MTU
		c.awaitPods(t)
		c.checkPodRoutes(t, "dev eth0 proto bird", "dev eth0 proto bird")
		c.checkPackets(t, 0)
		c.checkServices(t)
		c.checkStatusAndPlan(t)
	}})
	c.runChecks(t, part{"reset", func(t *testing.T) { c.checkReset(t, before) }})
}

// checkPodRoutes checks that the route from m2 to the server Pod contains a text, which is given for each family.
func (c ipCluster) checkPodRoutes(t *testing.T, want ...string) {
	t.Helper()
	for i, address := range c.podAddresses(t, "server") {
		passesSoon(t, "the route to "+address, func() error {
			route, err := c.output(t, "m2", "ip route get fibmatch "+address)
			if err == nil && !strings.Contains(route, want[i]) {
				err = fmt.Errorf("got %q; want %q", route, want[i])
			}
			return err
		})
	}
}

// registryName is the DNS name of the virtual IP. Image names cannot contain an IPv6 address.
const registryName = "registry.e2e.test"

// TestIPv6Only builds a cluster on machines without IPv4: three control plane nodes with a virtual IP, a registry on
// two of them, and routed networking. m4 is the router.
func TestIPv6Only(t *testing.T) {
	c := newIPCluster(t, "ipv6only", 4, ipv6)
	c.on(t, "m4", "sysctl -qw net.ipv6.conf.all.forwarding=1")
	for _, m := range ipClusterNodes {
		// The route covers more than the Pod CIDR, because a reset removes routes within that CIDR.
		c.on(t, m, fmt.Sprintf(`printf '[Route]\nDestination=fd00:10:244::/48\nGateway=%s\n' >>%s`,
			c.addressIPv6(t, "m4"), machineNetworkFile))
		if got := c.on(t, m, "ip -4 address show scope global; ip -4 route"); got != "" {
			t.Fatalf("%s has IPv4:\n%s", m, got)
		}
	}
	c.reboot(t, ipClusterNodes...)
	c.writeFile(t, "password", registryPassword+"\n")

	before := c.snapshots(t)
	const roles = "control-plane, worker"
	file := c.clusterFile(t, "plugin: routed, masquerade: true", roles, roles+", registry", roles+", registry") +
		c.endpoint() + fmt.Sprintf(`registry: {address: %[1]s, users: [{username: admin, passwordFile: password}]}
hostPreparation: {hostAliases: [{ip: %[2]q, hostnames: [%[1]s]}]}
`, registryName, c.vip())
	if !c.create(t, func(t *testing.T) {
		c.applyFile(t, file, func(v event.Event) {
			if v.Kind == event.StepStarted && v.Step == "CoreDNS" { // this step waits for the routes to the Pods
				c.addPodRoutes(t, "m4")
			}
		})
	}) {
		return
	}
	c.runChecks(t, append(c.commonChecks(0),
		part{"etcd", func(t *testing.T) { c.prints(t, "3 of 3 members are healthy", "status") }},
		part{"registry", c.checkRegistry},
		part{"backup", c.checkBackup})...)
	c.runChecks(t, part{"failover", c.checkFailover})
	c.runChecks(t, part{"reset", func(t *testing.T) { c.checkReset(t, before) }})
}

// addPodRoutes waits until all nodes have a Pod CIDR, and adds the routes to a router.
func (c ipCluster) addPodRoutes(t *testing.T, router string) {
	t.Helper()
	var r output
	noError(t, poll(t, time.Minute, "the routes to the Pods", func() error {
		r = c.run(t, "network", "routes", "--format", "ip")
		if r.code != 0 || strings.Count(r.stdout, "ip -6 route replace") < len(ipClusterNodes) {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	}))
	c.on(t, router, "set -e\n"+r.stdout)
}

// checkRegistry pushes the bundle and pulls one of its images on a node, both through the virtual IP. An image that is
// pushed to one registry host must also be available from the other.
func (c ipCluster) checkRegistry(t *testing.T) {
	c.withHostsEntry(t, c.vip(), registryName).must(t, "bundle", "push", "--save-ca", "ca.crt")
	image := c.kube(t, "-n kube-system get deployment coredns -o jsonpath={..image}")
	c.on(t, "m1", "timeout 30 crictl pull "+strings.Replace(image, "registry.k8s.io", registryName+":5000", 1))

	userOf := func(machine string) registryUser {
		address := net.JoinHostPort(c.addressIPv6(t, machine), "5000")
		return c.registryUser(t, func(ctx context.Context, network, _ string) (net.Conn, error) {
			return dialRegistry(ctx, network, address)
		})
	}
	digest := userOf("m2").mustPush(t, registryName, "ipv6")
	userOf("m3").checkTags(t, registryName, map[string]v1.Hash{"ipv6": digest})
}

// withHostsEntry returns an operator whose program resolves a name to an address. The program gets its own /etc/hosts
// in a private mount namespace, so this computer's file does not change.
func (o operator) withHostsEntry(t *testing.T, address, name string) operator {
	t.Helper()
	dir := t.TempDir()
	hosts := filepath.Join(dir, "hosts")
	wrapper := filepath.Join(dir, "kubewright")
	o.write(t, hosts, address+" "+name+"\n")
	noError(t, os.WriteFile(wrapper, fmt.Appendf(nil, `#!/bin/sh
export NO_PROXY=%s
exec unshare --mount --propagation private sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' %q %q "$@"
`, name, hosts, o.program), 0o700))
	o.program = wrapper
	return o
}
