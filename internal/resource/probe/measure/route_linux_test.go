package measure

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// ipIn runs commands of the ip program in a network namespace.
func ipIn(t *testing.T, namespace *os.File, commands ...string) {
	t.Helper()
	if err := runInNamespace(namespace, func() error {
		batch := exec.Command("ip", "-batch", "-")
		batch.Stdin = strings.NewReader(strings.Join(commands, "\n"))
		if out, err := batch.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

func TestHostRouteFollowsRules(t *testing.T) {
	host := privateNamespace(t)
	pod := privateNamespace(t)
	podPath := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), pod.Fd())
	ipIn(t, host, "link add cni0 up type bridge", "address add 10.244.1.1/24 dev cni0",
		"link add port up master cni0 type veth peer name eth0 netns "+podPath,
		"link add lan0 up type veth peer name vpn0", "link set vpn0 up", "address add 10.0.0.1/24 dev lan0",
		"route add 10.244.0.0/16 via 10.0.0.2", "route add default dev vpn0 table 52",
		"rule add to 10.244.3.0/24 lookup 52", "rule add iif cni0 to 10.244.4.0/24 lookup 52",
		"rule add from 10.0.0.1 to 10.244.5.0/24 lookup 52")
	ipIn(t, pod, "link set eth0 up", "address add 10.244.1.2/24 dev eth0", "route add default via 10.244.1.1")
	if err := runInNamespace(host, func() error {
		return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0)
	}); err != nil {
		t.Fatal(err)
	}

	const direct = "; the kernel's route is via 10.0.0.2 dev lan0"
	const diverted = "; the kernel's route is dev vpn0 table 52"
	for _, c := range []struct {
		from     *os.File
		to, want string
	}{
		{nil, "10.244.2.2", direct},
		{nil, "10.244.3.2", diverted},
		{nil, "10.244.4.2", direct},
		{nil, "10.244.5.2", diverted},
		{nil, "10.96.0.1", "; the kernel has no route to it"},
		{pod, "10.244.2.2", direct},
		{pod, "10.244.4.2", diverted},
	} {
		var got Route
		_ = runInNamespace(host, func() error {
			got = hostRoute(c.from, netip.MustParseAddr(c.to))
			return nil
		})
		if got.Suffix() != c.want || got.FromRule() != (c.want == diverted) {
			t.Errorf("hostRoute(from a Pod: %t, %s) = %+v; want %q", c.from != nil, c.to, got, c.want)
		}
	}
}
