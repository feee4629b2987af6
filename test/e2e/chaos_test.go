package e2e

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestChaos injects one fault after another into a cluster of three control plane nodes and two workers, for the
// duration given by -chaos: power failures, network partitions (including one-way ones), data loss, manual changes and
// a killed apply. Each fault is healed and the cluster converged by apply before the next. A client writes throughout,
// through a worker that is never affected. The test prints its history. In the end, no acknowledged write may be
// missing and the plan must be empty.
func TestChaos(t *testing.T) {
	random := seeded(t)
	_, o := newHosts(t, "chaos", 5)
	o.must(t, "apply", "--yes")
	o.ready(t)
	writer := o.writes(t, "m5")

	d := deck{random: random, faults: o.faults(t)}
	start := time.Now()
	turns := 0
	for well := true; well && time.Since(start) < *chaos; turns++ {
		next := d.draw()
		at := time.Since(start)
		writer.begin()
		var said string
		said, well = o.inject(t, next)
		testlog.Printf(t, "history: %5.0f s: %s; API: %s", at.Seconds(), said, writer.end())
	}
	o.must(t, "apply", "--yes")
	o.ready(t)
	writer.stop()
	if lost := writer.missing(t); len(lost) > 0 {
		t.Errorf("%d of %d acknowledged writes are missing: %s", len(lost), writer.acknowledged,
			strings.Join(lost, " "))
	}
	testlog.Printf(t, "%d faults in %.0f s; %d writes were acknowledged", turns, time.Since(start).Seconds(),
		writer.acknowledged)
}

// fault is a failure that can be injected on one machine.
type fault struct {
	name  string
	hosts []string // hosts that it can affect
	do    func(host string)
	heal  func(host string) // nil if apply must repair it
}

// faults returns all faults except the killing of apply. The last machine is spared, because the client writes through
// it.
func (o operator) faults(t *testing.T) []fault {
	planes := []string{"m1", "m2", "m3"}
	worker := []string{"m4"}
	all := slices.Concat(planes, worker)
	machines := func(verb string) func(string) { return func(host string) { o.machines(t, verb, host) } }
	hand := func(command string) func(string) { return func(host string) { o.on(t, host, command) } }

	// drop makes the switch drop traffic in one direction only, to or from the other machines and the outside host.
	drop := func(way, hook string) func(string) {
		return func(host string) {
			port := fmt.Sprintf("%s \"m%d\" drop", way, slices.Index(o.names(t), host))
			o.switched(t,
				fmt.Sprintf(
					"table bridge chaos {\n\tchain through {\n\t\ttype filter hook forward priority filter;\n\t\t%[1]s\n\t}\n"+
						"\tchain outside {\n\t\ttype filter hook %[2]s priority filter;\n\t\t%[1]s\n\t}\n}\n", port,
					hook))
		}
	}

	pass := func(string) { o.switched(t, "delete table bridge chaos\n") }
	return []fault{
		{"power failure", planes, machines("kill"), machines("start")},
		{"power failure", worker, machines("kill"), machines("start")},
		{"network partition", all, machines("cut"), machines("heal")},
		{"incoming traffic is dropped", all, drop("oifname", "output"), pass},
		{"outgoing traffic is dropped", all, drop("iifname", "input"), pass},
		// Move the directory atomically first, or etcd would write to it while it is being deleted.
		{"the etcd member's data is lost", planes,
			hand(
				"mv /var/lib/etcd/member /root/lost && { crictl ps -q --name '^etcd$' | xargs -r crictl stop; rm -r " +
					"/root/lost; }"), nil},
		{"a kubeconfig is removed", planes, hand("rm /etc/kubernetes/scheduler.conf"), nil},
		{"a manifest is changed", planes,
			hand("sed -i 's/--audit-log-maxage=30/--no-such-flag=1/' /etc/kubernetes/manifests/kube-apiserver.yaml"),
			nil},
		{"a manifest is removed", planes, hand("rm /etc/kubernetes/manifests/kube-controller-manager.yaml"), nil},
		{"a binary is removed", all, hand("rm /usr/local/bin/runc"), nil},
		{"containerd is stopped", all, hand("systemctl stop containerd"), nil},
		{"the kubelet is stopped", all, hand("systemctl stop kubelet"), nil},
		{"the load balancer is stopped", worker, hand("systemctl stop kubewright-endpoint"), nil},
		{"packets are not forwarded", all, hand("sysctl -qw net.ipv4.ip_forward=0"), nil},
		{"the CoreDNS Deployment is deleted", planes,
			hand(kubectl + "-n kube-system delete deployment coredns --wait=false"), nil},
		{"the kube-proxy ConfigMap is changed", planes,
			hand(kubectl +
				`-n kube-system patch configmap kube-proxy --type merge -p '{"data":{"config.conf":"broken"}}'`), nil},
	}
}

// switched loads nftables rules into the switch that connects the machines.
func (o operator) switched(t *testing.T, rules string) {
	t.Helper()
	if r := runWith(t, rules, "nsenter", "--net="+o.network(), "nft", "-f", "-"); r.code != 0 {
		t.Fatalf("the switch rejected the rules\n%s\n%s", rules, r.stderr)
	}
}

// turn is one injection of a fault on a machine.
type turn struct {
	fault
	host  string
	lasts time.Duration
	// apply adds an apply before the fault is healed. For a fault that apply itself repairs, that apply is killed after
	// the given number of events.
	apply  bool
	events int
}

// deck deals faults in random order, each once before any repeats. The sequence depends only on the seed, not on the
// outcomes.
type deck struct {
	random *rand.Rand
	faults []fault
	left   []int
}

func (d *deck) draw() turn {
	if len(d.left) == 0 {
		d.left = d.random.Perm(len(d.faults))
	}
	next := turn{fault: d.faults[d.left[0]]}
	d.left = d.left[1:]
	next.host = next.hosts[d.random.IntN(len(next.hosts))]
	next.lasts = time.Duration(5+d.random.IntN(56)) * time.Second
	next.apply = d.random.IntN(2) == 0
	next.events = 1 + d.random.IntN(60)
	return next
}

// inject injects a fault, heals it and applies. It returns a description of what happened, and whether the cluster is
// healthy again.
func (o operator) inject(t *testing.T, x turn) (said string, well bool) {
	t.Helper()
	x.do(x.host)
	said = fmt.Sprintf("%s: %s, left alone for %.0f s", x.host, x.name, x.lasts.Seconds())
	time.Sleep(x.lasts) // this is the fault's duration, not a wait for a condition
	start := time.Now()
	switch {
	case !x.apply:
	case x.heal == nil:
		events := x.events
		if ended := o.killedAt(t, func(event.Event) bool { events--; return events <= 0 }); ended == nil {
			said += fmt.Sprintf("; an apply killed after %d events, %.0f s", x.events, time.Since(start).Seconds())
		} else {
			said += fmt.Sprintf("; an apply that exited before %d events, with code %d, %.0f s", x.events, ended.code,
				time.Since(start).Seconds())
		}
	default:
		r := o.run(t, "apply", "--yes")
		said += fmt.Sprintf("; apply meanwhile: exit code %d, %.0f s", r.code, time.Since(start).Seconds())
		if r.code != 1 || !strings.Contains(r.lastError(), x.host) {
			t.Errorf("%s: %s; apply exited with %d:\n%s", x.host, x.name, r.code, r.stderr)
		}
	}

	if x.heal != nil {
		x.heal(x.host)
	}
	start = time.Now()
	r := o.run(t, "apply", "--yes")
	said += fmt.Sprintf("; apply: exit code %d, %.0f s", r.code, time.Since(start).Seconds())
	if r.code != 0 {
		t.Errorf("%s; want the last apply to succeed:\n%s%s", said, r.stdout, r.stderr)
	}
	return said, r.code == 0
}
