package measure

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// pathTargetEnv is set in the subprocess that this test starts in a private network namespace.
const pathTargetEnv = "MEASURE_PATH_TO"

// A router connects two networks, the second with a smaller MTU. Its ICMP errors first arrive and are then dropped.
func TestPathsThroughARouter(t *testing.T) {
	if to := os.Getenv(pathTargetEnv); to != "" {
		if err := json.NewEncoder(os.Stdout).Encode(local.Paths(t.Context(), []netip.Addr{netip.MustParseAddr(to),
			netip.MustParseAddr("192.0.2.129")})); err != nil {
			t.Fatal(err)
		}
		return
	}
	if _, err := exec.LookPath("ip"); err != nil || os.Geteuid() != 0 {
		t.Skip("creating network namespaces requires root and iproute2")
	}

	name := func(what string) string { return fmt.Sprintf("kw-measure-%d-%s", os.Getpid(), what) }
	ip := func(args string) {
		t.Helper()
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", args, err, out)
		}
	}

	for _, n := range []string{"a", "r", "b"} {
		ip("netns add " + name(n))
		t.Cleanup(func() { ip("netns del " + name(n)) })
		ip("-n " + name(n) + " link set lo up")
	}

	connect := func(a, b, mtu, addressA, addressB string) {
		t.Helper()
		ip("-n " + name(a) + " link add to" + b + " mtu " + mtu + " type veth peer name to" + a + " mtu " + mtu +
			" netns " + name(b))
		for _, end := range [][3]string{{a, b, addressA}, {b, a, addressB}} {
			ip("-n " + name(end[0]) + " address add " + end[2] + " dev to" + end[1])
			ip("-n " + name(end[0]) + " link set to" + end[1] + " up")
		}
	}

	connect("a", "r", "1500", "192.0.2.1/26", "192.0.2.2/26")
	connect("r", "b", "1400", "192.0.2.65/26", "192.0.2.66/26")
	ip("-n " + name("a") + " route add 192.0.2.64/26 via 192.0.2.2")
	ip("-n " + name("b") + " route add default via 192.0.2.65")
	inside := func(n, program string, args ...string) []byte {
		t.Helper()
		c := exec.Command("ip", append([]string{"netns", "exec", name(n), program}, args...)...)
		c.Env = append(os.Environ(), pathTargetEnv+"=192.0.2.66")
		out, err := c.Output()
		if err != nil {
			t.Fatalf("running %s in namespace %s: %v; output: %s", program, n, err, out)
		}
		return out
	}

	inside("r", "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward")
	paths := func() []Path {
		t.Helper()
		var found []Path
		if err := json.NewDecoder(strings.NewReader(string(inside("a", os.Args[0],
			"-test.run=^TestPathsThroughARouter$")))).Decode(&found); err != nil {
			t.Fatal(err)
		}
		return found
	}

	found := paths()
	if p := found[0]; !p.Answers || p.Sends != 1500 || p.Carries != 1400 || !p.Told {
		t.Errorf("through a router that reports the MTU: %+v", p)
	}
	if p := found[1]; !p.NoRoute || p.Answers {
		t.Errorf("to an address without a route: %+v", p)
	}

	inside("a", "nft",
		"add table inet t; add chain inet t in { type filter hook input priority 0; }; add rule inet t in icmp type "+
			"destination-unreachable drop")
	ip("-n " + name("a") + " route flush cache")
	if p := paths()[0]; !p.Answers || p.Sends != 1500 || p.Carries != 1400 || p.Told {
		t.Errorf("with the router's ICMP errors dropped: %+v", p)
	}
}
