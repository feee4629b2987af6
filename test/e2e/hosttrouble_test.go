package e2e

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
)

// misconfigureWorker gives a worker its own configuration that conflicts with the cluster's.
func (o operator) misconfigureWorker(t *testing.T) {
	o.inSequence(t, part{"overlaps", o.overlapCIDRs}, part{"kernel parameters", o.overrideForwarding},
		part{"cause unknown", o.failWithoutEvidence})
}

// omits reports an error for each part that text contains.
func omits(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if strings.Contains(strings.Join(strings.Fields(text), " "), part) {
			t.Errorf("%q is in:\n%s", part, text)
		}
	}
}

// overlapCIDRs puts an address, a route and a name server into the cluster's CIDRs. All are warnings.
func (o operator) overlapCIDRs(t *testing.T) {
	omits(t, o.must(t, "plan"), "the Pod CIDR", "the Service CIDR", "the cluster needs")
	o.on(t, "m2", `set -e
ip link add lan0 type bridge
ip address add 10.244.200.1/24 dev lan0
ip link set lan0 up
ip route add 10.96.201.0/24 dev eth0
cp /etc/resolv.conf /root/resolv.conf
echo nameserver 10.244.200.1 >>/etc/resolv.conf`)

	for _, command := range []string{"plan", "check"} {
		r := o.run(t, command) // a slow disk changes the exit code of check
		mentions(t, r.stdout+r.stderr, "m2: the Pod CIDR 10.244.0.0/16 overlaps the address 10.244.200.1/24 of "+
			"interface lan0, the name server 10.244.200.1", "overlaps the route to 10.96.201.0/24 on eth0")
	}

	o.on(t, "m2", "cat /root/resolv.conf >/etc/resolv.conf")
	o.must(t, "apply", "--yes")
	o.on(t, "m2", "ip link delete lan0 && ip route delete 10.96.201.0/24")
}

// overrideForwarding turns IP forwarding off in /etc/sysctl.conf, and then for the next boot.
func (o operator) overrideForwarding(t *testing.T) {
	line := "/etc/sysctl.conf:" + o.on(t, "m2",
		"echo 'net.ipv4.ip_forward = 0' >>/etc/sysctl.conf && sysctl -q -p && wc -l </etc/sysctl.conf") +
		" sets net.ipv4.ip_forward = 0"
	mentions(t, o.must(t, "plan"), line)
	for _, command := range []string{"status", "doctor"} {
		r := o.run(t, command)
		if r.code != 1 {
			t.Errorf("%s exits with %d:\n%s%s", command, r.code, r.stdout, r.stderr)
		}
		mentions(t, r.stdout, "m2: IP forwarding is off", line)
		omits(t, r.stdout, "a firewall")
	}
	o.must(t, "apply", "--yes")
	mentions(t, o.on(t, "m2", "sysctl -q -p && sysctl net.ipv4.ip_forward"), "ip_forward = 1")
	omits(t, o.must(t, "plan"), line)

	o.on(t, "m2", "printf '# hardening\\nnet/ipv4/conf/*/forwarding = 0\\n' >/etc/sysctl.d/zzz-site.conf")
	for _, command := range []string{"plan", "doctor"} {
		r := o.run(t, command)
		mentions(t, r.stdout+r.stderr,
			"/etc/sysctl.d/zzz-site.conf:2 sets net.ipv4.conf.*.forwarding = 0 at every boot")
	}
	o.on(t, "m2", "rm /etc/sysctl.d/zzz-site.conf")
}

// failWithoutEvidence stops a kubelet on a host that also has an unrelated fault, which doctor must not blame.
func (o operator) failWithoutEvidence(t *testing.T) {
	o.on(t, "m2", "systemctl stop kubelet && sysctl -qw net.ipv4.tcp_keepalive_probes=9")
	d := o.diagnosed(t, map[string]string{"something was changed by hand, or is not as it was": "m2"})
	kubelet := func(f plan.Finding) bool { return f.Host == "m2" && strings.HasPrefix(f.Message, "kubelet.service") }
	if !slices.ContainsFunc(d.Unexplained, kubelet) ||
		slices.ContainsFunc(d.Causes, func(c doctor.Cause) bool { return slices.Contains(c.Hosts, "m2") }) {
		t.Errorf("got the causes %+v and the unexplained findings %+v", d.Causes, d.Unexplained)
	}
	mentions(t, o.run(t, "doctor").stdout, "cause unknown:", "m2: kubelet.service", "Observations")
	o.must(t, "apply", "--yes")
}
