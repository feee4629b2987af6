package e2e

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// ipFamily holds the values that differ between IPv4 and IPv6.
type ipFamily struct {
	name, podRange, serviceRange string
	// nftables is the keyword for the family's header in nftables rules.
	nftables string
	// pingHeaders is the size of the IP and ICMP headers in bytes.
	pingHeaders int
}

var (
	ipv4 = ipFamily{"IPv4", "10.244.0.0/16", "10.96.0.0/16", "ip", 28}
	ipv6 = ipFamily{"IPv6", "fd00:10:244::/56", "fd00:10:96::/112", "ip6", 48}
)

func familyOf(address string) ipFamily {
	if strings.Contains(address, ":") {
		return ipv6
	}
	return ipv4
}

// ipCluster is an IPv6-only or dual-stack cluster. Its nodes are m1, m2 and m3, and m1 is a control plane node.
type ipCluster struct {
	operator
	// families lists the IP families, starting with the primary one.
	families []ipFamily
	// internal holds the internal addresses of each node, in the order of families.
	internal map[string][]string
}

var ipClusterNodes = []string{"m1", "m2", "m3"}

// newIPCluster creates machines that have addresses only in the given families. It does not create the cluster.
func newIPCluster(t *testing.T, name string, count int, families ...ipFamily) ipCluster {
	t.Helper()
	f := newFixture(t, name)
	mode := "ipv6"
	if slices.Contains(families, ipv4) {
		mode = "dual"
	}
	f.machines(t, "up", "--count", fmt.Sprint(count), "--ip-family", mode)

	c := ipCluster{newOperator(t, f, ""), families, map[string][]string{}}
	for _, m := range ipClusterNodes {
		for _, family := range families {
			address := c.address(t, m)
			if family == ipv6 {
				address = c.addressIPv6(t, m)
			}
			c.internal[m] = append(c.internal[m], address)
		}
	}
	return c
}

// clusterFile returns a cluster file with the given additional fields of the network section, and the roles of m1, m2
// and m3.
func (c ipCluster) clusterFile(t *testing.T, network string, roles ...string) string {
	t.Helper()
	file := c.fileWith(t, nil)
	for i, m := range ipClusterNodes {
		internal := ""
		if len(c.families) > 1 {
			internal = " internalAddresses: " + yamlList(c.internal[m]...) + ","
		}
		file += fmt.Sprintf("- {name: %s, address: %q,%s roles: [%s]}\n", m, c.address(t, m), internal, roles[i])
	}

	var pods, services []string
	for _, family := range c.families {
		pods = append(pods, family.podRange)
		services = append(services, family.serviceRange)
	}
	return file + fmt.Sprintf("network: {podRanges: %s, serviceRanges: %s, %s}\n", yamlList(pods...),
		yamlList(services...), network)
}

func yamlList(items ...string) string { return `["` + strings.Join(items, `", "`) + `"]` }

// vip returns the virtual IP, which is in the primary family.
func (c ipCluster) vip() string { return inSameSubnet(c.internal["m1"][0], 100) }

// endpoint returns the cluster file's section for the virtual IP.
func (c ipCluster) endpoint() string {
	return fmt.Sprintf("endpoint: {kind: keepalived, address: %q}\n", c.vip())
}

// inSameSubnet replaces the last number of a machine's IPv4 or IPv6 address.
func inSameSubnet(address string, last int) string {
	return fmt.Sprint(address[:strings.LastIndexAny(address, ".:")+1], last)
}

// reboot restarts machines, which activates changes to their network configuration.
func (c ipCluster) reboot(t *testing.T, names ...string) {
	t.Helper()
	c.machines(t, append([]string{"restart"}, names...)...)
	c.settled(t)
}

// applyLimit ends an apply that is stuck, long before its own timeouts would.
const applyLimit = 4 * time.Minute

// applyFile applies a cluster file and logs the timeline. It passes each event to the observers.
func (c ipCluster) applyFile(t *testing.T, file string, observers ...func(event.Event)) {
	t.Helper()
	c.writeFile(t, "cluster.yaml", file)
	s := c.start(t, "apply", "--yes", "--output", "json")
	stop := func() { _ = s.cmd.Process.Kill() } // fails if apply has exited
	defer stop()
	defer time.AfterFunc(applyLimit, stop).Stop()

	unfinished := map[string]string{} // the last message of each step
	s.until(func(v event.Event) bool {
		timeline(t, v)
		step := v.Host + " " + v.Step
		if _, running := unfinished[step]; v.Kind == event.StepDone {
			delete(unfinished, step)
		} else if v.Kind == event.StepStarted || (running && v.Message != "") {
			unfinished[step] = v.Message
		}
		for _, observe := range observers {
			observe(v)
		}
		return false
	})

	if code := s.end(); code != 0 {
		for _, step := range slices.Sorted(maps.Keys(unfinished)) {
			testlog.Printf(t, "unfinished step: %s: %s", step, unfinished[step])
		}
		t.Fatalf("apply exits with %d (-1 if it took more than %s):\n%s\n%s", code, applyLimit, &s.stderr, file)
	}
}

// create runs apply, deploys the test Pods, and reports whether they run. Further checks are useful in that case, even
// if apply failed.
func (c ipCluster) create(t *testing.T, apply func(*testing.T)) bool {
	t.Helper()
	if !c.runChecks(t, part{"create", apply}) && c.try(t, "m1", kubectl+"get node m2 m3").ExitCode != 0 {
		return false
	}
	return c.runChecks(t, part{"deploy", c.deployPods})
}

// runChecks is like runParts, and also logs the network state of the nodes once if any test failed.
func (c ipCluster) runChecks(t *testing.T, parts ...part) bool {
	t.Helper()
	passed := c.runParts(t, parts...)
	if !passed {
		c.logNetworks(t)
	}
	return passed
}

func (c ipCluster) logNetworks(t *testing.T) {
	t.Helper()
	for _, m := range ipClusterNodes {
		r, err := c.Run(t.Context(), m, describeNetwork)
		if err != nil {
			r.Stdout = err.Error()
		}
		testlog.Printf(t, "the network of %s:\n%s", m, r.Stdout)
	}
}

// describeNetwork prints a node's network state and the logs of its network components. It does not need the API.
const describeNetwork = `exec 2>&1
ip -brief address
ip -details -oneline link show type vxlan | cut -c -300
ip -4 route; ip -6 route; ip -6 neighbor
grep . /proc/sys/net/ipv6/conf/{all,default,eth0}/{forwarding,accept_ra} /run/flannel/subnet.env
nft list tables
ss -Hltn | awk '{print $4}' | xargs
timeout 5 crictl ps -a | cut -c -160
for name in flannel calico-node kube-proxy coredns etcd kube-apiserver; do
  id=$(timeout 5 crictl ps -a -q --latest --name "$name" 2>/dev/null)
  [ -z "$id" ] || { echo "--- $name"; timeout 5 crictl logs --tail 12 "$id" 2>&1 | cut -c -300; }
done
for unit in kubelet 'kubewright-endpoint*' kubewright-registry; do
  journalctl --quiet --lines 12 --unit "$unit" 2>/dev/null | cut -c -300
done`

// routingScript extends snapshotScript, which includes the addresses, firewall rules and sysctls of both families.
const routingScript = `
for family in -4 -6; do
  ip $family route show table all | sed -E 's/^/route /; s/ expires -?[0-9]+sec//'
  ip $family rule | sed "s/^/rule $family /"
done
`

// snapshots returns the state of each node that a reset must restore, including routes and routing rules.
func (c ipCluster) snapshots(t *testing.T) map[string][]string {
	t.Helper()
	all := map[string][]string{}
	for _, m := range ipClusterNodes {
		// Some routes appear only after duplicate address detection or a router advertisement.
		passesSoon(t, "the IPv6 addresses and default route of "+m, func() error {
			_, err := c.output(t, m,
				"! ip -6 address show dev eth0 tentative | grep inet6 && ip -6 route show default | grep default")
			return err
		})
		all[m] = c.snapshot(t, m, routingScript)
	}
	return all
}

// checkReset resets the cluster, and compares the nodes with earlier snapshots.
func (c ipCluster) checkReset(t *testing.T, before map[string][]string) {
	t.Helper()
	c.must(t, "reset", "--all", "--yes")
	for _, m := range ipClusterNodes {
		// The first is kubectl's cache. A reset keeps the second, which holds the users' images.
		c.on(t, m, "rm -rf /root/.kube /var/lib/kubewright-registry")
	}

	after := c.snapshots(t)
	for _, m := range ipClusterNodes {
		for _, line := range difference(before[m], after[m]) {
			// The kubelet's unit activated this target, and it stays active.
			if !strings.Contains(line, "unit network-online.target") {
				t.Errorf("%s after reset: %s", m, line)
			}
		}
	}
}
