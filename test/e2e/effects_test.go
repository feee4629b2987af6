package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// settingsGroup describes a cluster file. Settings that it omits return to their defaults.
type settingsGroup struct {
	// network holds fields of the network section, and more holds other sections.
	name, network, more string
	// tunnelMTU, if not 0, is the MTU that both tunnels must have after the apply.
	tunnelMTU int
	// newPods replaces the reboot with the other remedy, re-creating the Pods.
	newPods bool
	// first adds the checks that one group suffices for.
	first bool
}

// lastNetwork also prepares the renumbering.
const lastNetwork = "plugin: routed, policy: true, calico: {typha: 1}, masquerade: true, " +
	"routed: {unmasqueraded: [192.0.2.0/24]}, nodeMask: 23, nodeMaskIPv6: 63"

// TestSettingsTakeEffect changes network settings of a dual-stack cluster, and compares the worker before and after a
// reboot. The plan must have announced every difference, and every interruption of traffic.
func TestSettingsTakeEffect(t *testing.T) {
	t.Run("flannel", func(t *testing.T) {
		c := changeSettings(t, "effects", "", []settingsGroup{
			{name: "lower", tunnelMTU: 1300, first: true, more: "addons: {nodeLocalDNS: {enabled: true}}",
				network: "mtu: 1300, nodeMask: 23, nodeMaskIPv6: 63, masquerade: false, " +
					"flannel: {directRouting: true}"},
			{name: "raise", tunnelMTU: 1400, network: "mtu: 1400, flannel: {port: 8473}",
				more: "kubeProxy: {mode: iptables}\naddons: {nodeLocalDNS: {enabled: true, address: 169.254.20.11}}"},
			{name: "host-gw", network: "flannel: {backend: host-gw}",
				more: "kubeProxy: {mode: nftables, config: {nftables: {masqueradeAll: true}}}"},
			{name: "routed", network: lastNetwork},
		})
		t.Run("renumber", c.renumber)
	})

	t.Run("calico", func(t *testing.T) {
		const calico = "plugin: calico, calico: {encapsulation: "
		changeSettings(t, "effectscalico", calico+"vxlan}", []settingsGroup{
			{name: "lower", tunnelMTU: 1300, network: calico + "vxlan}, mtu: 1300", newPods: true},
			{name: "raise", tunnelMTU: 1400, network: calico + "vxlan-cross-subnet}, mtu: 1400, masquerade: false"},
			{name: "bgp", network: calico + "none, typha: 1}, mtu: 1400"},
		})
	})
}

// settingsCluster has the control plane node m1 and the worker m2.
type settingsCluster struct {
	operator
	// traffic goes through a NodePort of m2 to a Pod on m1.
	traffic *client
}

func changeSettings(t *testing.T, name, network string, groups []settingsGroup) settingsCluster {
	f := newFixture(t, name)
	f.machines(t, "up", "--count", "2", "--ip-family", "dual")
	c := settingsCluster{operator: newOperator(t, f, "")}
	c.writeSettings(t, settingsGroup{network: network})
	c.must(t, "apply", "--yes")
	c.testserver(t, "m1", "m2")
	c.kube(t, "apply -f - <<'EOF'\n"+fmt.Sprintf(pinnedDeployment, "client", "m2")+
		fmt.Sprintf(pinnedDeployment, "server", "m1")+serverService+"EOF")
	c.awaitTraffic(t)

	if fields := pendingFields(c.printed(t, "status")); len(fields) > 0 {
		t.Errorf("a new cluster has the pending settings %v", fields)
	}
	c.traffic = c.queriesService(t, "m2")
	for _, g := range groups {
		t.Run(g.name, func(t *testing.T) { c.change(t, g) })
	}
	return c
}

// renumber follows the remedy for a shorter node mask on m2.
func (c settingsCluster) renumber(t *testing.T) {
	const restart = "crictl stop $(crictl ps -q --name kube-controller-manager)"
	mentions(t, c.printed(t, "status"), restart)
	c.kube(t, "delete deployment client") // its nodeName defeats a drain
	c.must(t, "node", "drain", "m2", "--yes")
	c.kube(t, "delete node m2")
	c.on(t, "m1", restart)
	c.must(t, "apply", "--yes")
	var ranges []netip.Prefix
	for cidr := range strings.FieldsSeq(c.kube(t, "get nodes -o jsonpath='{.items[*].spec.podCIDRs[*]}'")) {
		ranges = append(ranges, netip.MustParsePrefix(cidr))
	}

	if len(ranges) != 4 || ranges[2].Bits() != 23 || ranges[0].Overlaps(ranges[2]) || ranges[1].Overlaps(ranges[3]) {
		t.Errorf("m1 and m2 have the Pod CIDRs %v", ranges)
	}
}

// declineReboot returns what "node reboot --needed" shows on a terminal, and answers no.
func (c settingsCluster) declineReboot(t *testing.T) (screen string) {
	terminal := c.operator
	terminal.program = "script"
	cmd := terminal.command("--quiet", "--command",
		"stty cols 120 rows 40 && '"+c.program+"' node reboot --needed", "/dev/null")
	keys, err := cmd.StdinPipe()
	noError(t, err)

	out, err := cmd.StdoutPipe()
	noError(t, err)
	noError(t, cmd.Start())
	for display := bufio.NewReader(out); err == nil; {
		var text string
		text, err = display.ReadString(']')
		screen += text
		if strings.HasSuffix(text, "[y/N]") {
			_, err = fmt.Fprintln(keys, "n")
		}
	}

	noError(t, cmd.Wait())
	testlog.Print(t, screen)
	return screen
}

// startOwnDNSPod starts a Pod that takes no name server from the kubelet.
func (c settingsCluster) startOwnDNSPod(t *testing.T) {
	c.kube(t, "apply -f - <<'EOF'\n"+strings.Replace(fmt.Sprintf(pinnedDeployment, "own-dns", "m2"), "nodeName:",
		"dnsPolicy: None\n      dnsConfig: {nameservers: [10.96.0.10], searches: [default.svc.cluster.local]}\n"+
			"      nodeName:", 1)+"EOF")
	c.kube(t, "rollout status deployment own-dns --timeout=90s")
}

// checkDNSWarning expects a warning about name servers that omits the Pod of startOwnDNSPod.
func checkDNSWarning(t *testing.T, output string) {
	t.Helper()
	warning := regexp.MustCompile(`addons.nodeLocalDNS needs new Pods.*?--needed`).FindString(output)
	if !strings.Contains(warning, "default/client") || strings.Contains(warning, "own-dns") {
		t.Errorf("want a warning about the name server of client, but not of own-dns: %s", output)
	}
}

func (c settingsCluster) writeSettings(t *testing.T, g settingsGroup) {
	file := c.fileWith(t, nil)
	for i, role := range []string{"control-plane", "worker"} {
		m := fmt.Sprint("m", i+1)
		file += fmt.Sprintf("- {name: %s, address: %q, internalAddresses: %s, roles: [%s]}\n", m, c.address(t, m),
			yamlList(c.address(t, m), c.addressIPv6(t, m)), role)
	}
	c.writeFile(t, "cluster.yaml", file+fmt.Sprintf("network: {podRanges: %s, serviceRanges: %s, %s}\n%s\n",
		yamlList(ipv4.podRange, ipv6.podRange), yamlList(ipv4.serviceRange, ipv6.serviceRange), g.network, g.more))
}

// printed returns a command's output on one line. If the command fails, the test fails but continues.
func (c settingsCluster) printed(t *testing.T, args ...string) string {
	t.Helper()
	r := c.run(t, args...)
	if r.code != 0 {
		t.Errorf("%v exits with %d:\n%s%s", args, r.code, r.stdout, r.stderr)
	}
	return strings.Join(strings.Fields(r.stdout+r.stderr), " ")
}

// pendingFields returns the settings for which a command's output asks for new Pods or a reboot on m2.
func pendingFields(output string) (fields []string) {
	warning := regexp.MustCompile(`([\w.]+) needs (?:a reboot|new Pods) on (?:m1, )?m2:`)
	for _, match := range warning.FindAllStringSubmatch(output, -1) {
		fields = append(fields, match[1])
	}
	return fields
}

// awaitTraffic waits until the Pod on m2 reaches the one on m1 by its Service's name, and the cluster is healthy.
func (c settingsCluster) awaitTraffic(t *testing.T) {
	t.Helper()
	c.eventually(t, "traffic between the Pods", clientConnects+"server:80 && echo reached", "reached")
	c.awaitHealth(t, true)
}

// addRoutes takes the place of the routers that the routed plugin needs.
func (c settingsCluster) addRoutes(t *testing.T, g settingsGroup) {
	if !strings.Contains(g.network, "plugin: routed") {
		return
	}
	for m, peer := range map[string]string{"m1": "m2", "m2": "m1"} {
		c.eventuallyOn(t, m, "the routes", fmt.Sprintf("ip route replace %s via %s && ip route replace %s via %s",
			ipv4.podRange, c.address(t, peer), ipv6.podRange, c.addressIPv6(t, peer)), "")
	}
}

func (c settingsCluster) change(t *testing.T, g settingsGroup) {
	c.writeSettings(t, g)
	c.addRoutes(t, g)
	if g.first {
		c.startOwnDNSPod(t)
	}
	plan := c.printed(t, "plan")
	if g.first {
		checkDNSWarning(t, plan)
		mentions(t, c.printed(t, "node", "reboot", "--needed", "--yes"), "No host was rebooted", "not fully applied")
	}

	c.traffic.begin()
	c.printed(t, "apply", "--yes")
	c.awaitTraffic(t)
	interrupts := regexp.MustCompile(`Pods cannot reach other nodes|to Services fail|hostNetwork will be evicted`)
	if done, failed := c.traffic.counts(); done == 0 || (failed > 0 && !interrupts.MatchString(plan)) {
		t.Errorf("unannounced interruption: %s", c.traffic.end())
	}

	status := c.printed(t, "status")
	pending := pendingFields(status)
	testlog.Printf(t, "traffic: %s; pending in the plan: %v, in status: %v", c.traffic.end(),
		pendingFields(plan), pending)
	c.printed(t, "plan", "--detailed-exitcode")
	if strings.Contains(g.network, "nodeMask") {
		mentions(t, plan, "keep their /24", "keep their /64", "kubectl delete node")
	}

	if strings.Contains(g.more, "nodeLocalDNS") && !slices.Contains(pending, "addons.nodeLocalDNS") {
		t.Errorf("status names no Pods with the old name server: %s", status)
	}
	if g.first {
		checkDNSWarning(t, status)
		c.kube(t, "delete deployment own-dns --cascade=foreground")
		mentions(t, c.declineReboot(t), "m2", "Reboot these hosts?")
	}

	if g.tunnelMTU > 0 {
		links := c.on(t, "m2", "ip -oneline link show type vxlan")
		if strings.Count(links, fmt.Sprintf(" mtu %d ", g.tunnelMTU)) != 2 {
			t.Errorf("want two tunnels with the MTU %d:\n%s", g.tunnelMTU, links)
		}
		mentions(t, status, "network.mtu needs new Pods", "default/")
	}

	if g.newPods {
		c.kube(t, "delete pods --all-namespaces --field-selector spec.nodeName=m2,spec.hostNetwork=false --timeout=90s")
		c.awaitTraffic(t)
	} else {
		c.compareWithReboot(t, g, slices.DeleteFunc(pending, func(field string) bool {
			return !slices.Contains(pendingFields(plan), field)
		}))
	}

	if fields := pendingFields(c.printed(t, "status")); len(fields) > 0 {
		t.Errorf("%v are still pending after the remedy", fields)
	}
}

// announcedState matches, for each pending setting, the lines of workerState that a reboot may change.
var announcedState = map[string]string{
	"network.mtu":                  `link (POD|cni0) |sysctl .*\.cni0\.mtu`,
	"network.masquerade":           `postrtg|FLANNEL-POSTRTG`,
	"network.flannel.backend":      `flannel(-v6)?[./]1`,
	"network.plugin":               `(?i)flannel|route (10\.244|fd00:10:244)\S+ via`,
	"network.policy":               `cni0`,
	"network.calico.encapsulation": `route .*proto (80|bird)`,
	"kubeProxy.mode":               `rule ip6? (filter|nat|mangle) |route_localnet`,
}

// compareWithReboot reboots m2, logs all differences, and fails for those that no announced setting explains.
func (c settingsCluster) compareWithReboot(t *testing.T, g settingsGroup, announced []string) {
	before := c.workerState(t)
	c.machines(t, "restart", "m2")
	c.settled(t)
	c.addRoutes(t, g)
	c.awaitTraffic(t)
	var all, unannounced []string

	// The last Pods and rules may still be starting.
	err := poll(t, 15*time.Second, "the worker's state", func() error {
		all = difference(before, c.workerState(t))
		unannounced = slices.DeleteFunc(slices.Clone(all), func(line string) bool {
			return slices.ContainsFunc(announced, func(field string) bool {
				return announcedState[field] != "" && regexp.MustCompile(announcedState[field]).MatchString(line)
			})
		})
		if len(unannounced) > 0 {
			return errors.New("it differs")
		}
		return nil
	})

	testlog.Printf(t, "the reboot changed:\n%s", strings.Join(all, "\n"))
	if err != nil {
		t.Errorf("the warnings about %v do not cover these changes:\n%s", announced, strings.Join(unannounced, "\n"))
	}
}

const workerStateScript = `set -eo pipefail
ip -oneline link | awk '{sub(/[@:].*/, "", $2); print "link", $2, $4, $5}'
ip -details -oneline link show type vxlan | sed -E 's/^[0-9]+: ([^:]+):.*(dstport [0-9]+).*/tunnel \1 \2/'
ip -oneline address | awk '{print "address", $2, $4}'
{ ip -4 route; ip -6 route; } | sed 's/^/route /'
nft --stateless --terse list ruleset | awk '$1 == "table" {table = $2 " " $3; next} $1 == "chain" {chain = $2; next}
  $1 == "}" {chain = ""} chain && NF && !/policy accept;/ {$1 = $1; print "rule", table, chain, $0}'
{ sysctl -a --pattern '^net\.' 2>/dev/null || true; } | sed 's/^/sysctl /'`

// workerState returns the sorted links, addresses, routes, packet rules and network sysctls of m2, without the names,
// addresses and counters that change with every boot or Pod.
func (c settingsCluster) workerState(t *testing.T) []string {
	text := c.on(t, "m2", workerStateScript)
	text = regexp.MustCompile(`veth[0-9a-f]{8}|cali[0-9a-f]{11}`).ReplaceAllString(text, "POD")
	text = regexp.MustCompile(` (expires \S+|nhid \d+|linkdown)|"cali:[^"]*"`).ReplaceAllString(text, "")
	ignored := regexp.MustCompile(`^(address|route|sysctl) .*POD|fe80::|^rule \S+ \S+ (service-|endpoint-|KUBE-SVC-|` +
		`KUBE-SEP-|cali-\S+-dispatch|cali-set-endpoint|cali-from-endpoint|cali-pr[io]-)|nf_conntrack_count|_key =`)
	lines := slices.DeleteFunc(strings.Split(text, "\n"), ignored.MatchString)
	for _, kind := range []string{"link POD", "address ", "route ", "rule ", "sysctl "} {
		if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, kind) }) {
			t.Errorf("the state of m2 has no line that starts with %q", kind)
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}
