package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// outline lists each cause with its hosts and the number of its symptoms, each observation, and the number of
// unexplained findings.
func outline(d Diagnosis) []string {
	var list []string
	for _, c := range d.Causes {
		list = append(list, fmt.Sprintf("%s %v explains %d", c.Name, c.Hosts, len(c.Explains)))
	}
	for _, c := range d.Observations {
		list = append(list, fmt.Sprintf("observed: %s %v", c.Name, c.Hosts))
	}
	return append(list, fmt.Sprintf("%d unknown", len(d.Unexplained)))
}

func failure(reason condition.Reason, host, subject, message string) plan.Finding {
	return plan.NewFinding(plan.Error, host, condition.New(reason, subject, message), "Fix it")
}

func causedBy(cause condition.Reason, peer string, f plan.Finding) plan.Finding {
	f.Cause = cause
	f.Peer = peer
	return f
}

// Doctor reaches the same diagnosis whatever the messages of status say.
func TestDiagnosisIgnoresWording(t *testing.T) {
	for _, fault := range []string{"many", "no-cluster", "stale-data", "no-services", "no-dns", "no-forwarding"} {
		s := recordedStatus(t, fault)
		want := outline(newMeasured(t).survey().diagnosis(s))
		for i := range s.Findings {
			s.Findings[i].Message, s.Findings[i].Remedy = fmt.Sprint("message ", i), "remedy"
		}
		if got := outline(newMeasured(t).survey().diagnosis(s)); !slices.Equal(got, want) || len(got) < 2 {
			t.Errorf("%s: got %q with other messages, want a cause and %q", fault, got, want)
		}
	}
}

func TestLinksNeedEvidence(t *testing.T) {
	slowDisks := func(loggedAgo time.Duration) func(*measured) {
		return func(m *measured) {
			for _, host := range []string{"cp1", "cp2"} {
				m.syncs[host] = measure.Syncs{Dir: "/var/lib/etcd", Count: 300, P99: 230 * time.Millisecond}
			}
			f := m.hosts["cp1"]
			f.Clock = m.now
			m.hosts["cp1"] = f
			m.report("cp1", container.LogReport{Name: "etcd"}, container.LogFound{Lines: []string{
				`{"level":"warn","ts":"` + m.now.Add(-loggedAgo).Format("2006-01-02T15:04:05.000000Z0700") +
					`","caller":"wal/wal.go:885","msg":"slow fdatasync","took":"2.5s","expected-duration":"1s"}`}})
		}
	}

	killed := func(process string) func(*measured) {
		return func(m *measured) {
			m.kernel["cp1"] = []kernel.Complaint{{Kind: kernel.OutOfMemory, Times: 1,
				Last: "Out of memory: Killed process 7 (" + process + ") total-vm:1kB"}}
		}
	}

	drift := func(kind, name string) func(*measured) {
		return func(m *measured) {
			m.change("w1", "step", plan.ResourceChange{Resource: resource.ID{Kind: kind, Name: name},
				Action: plan.Update, Changes: []resource.Change{{What: "state"}}})
		}
	}

	overlap := func(network string) func(*measured) {
		return func(m *measured) {
			m.plan.Problems = []plan.Finding{{Reason: condition.NetworkOverlap, Host: "w1", Peer: network,
				Remedy:  "Renumber it",
				Message: "the Pod CIDR 10.244.0.0/16 overlaps the address " + network + " of interface eth1"}}
		}
	}

	const slow, oom = "the disk of etcd is slow", "the kernel ran out of memory, or stalls"
	const byHand = "something was changed by hand, or is not as it was"
	const blocked = "a firewall keeps Pods from other nodes"
	const overlaps = "a host's network overlaps the cluster's"
	timeout := []plan.Finding{failure(condition.NotReady, "cp1", "etcd",
		"the etcd member is unhealthy: context deadline exceeded")}
	crash := []plan.Finding{causedBy(condition.Killed, "",
		failure(condition.Crashed, "cp1", "kube-controller-manager", "it exited with code 137"))}
	kubelet := []plan.Finding{failure(condition.Inactive, "w1", "kubelet.service", "kubelet.service is inactive")}

	lost := recordedStatus(t, "pod-firewall").Findings
	for _, c := range []struct {
		name     string
		breaks   func(*measured)
		findings []plan.Finding
		want     []string
	}{
		{"etcd confirms a slow disk", slowDisks(time.Second), timeout,
			[]string{slow + " [cp1] explains 1", "observed: " + slow + " [cp2]", "0 unknown"}},
		{"etcd was slow an hour ago", slowDisks(time.Hour), timeout,
			[]string{"observed: " + slow + " [cp1 cp2]", "1 unknown"}},
		{"a slow disk and an unrelated crash", slowDisks(time.Second), crash,
			[]string{"observed: " + slow + " [cp1 cp2]", "1 unknown"}},
		{"the program was killed", killed("kube-controller"), crash, []string{oom + " [cp1] explains 1", "0 unknown"}},
		{"another program was killed", killed("java"), crash, []string{"observed: " + oom + " [cp1]", "1 unknown"}},
		{"the program's file changed", drift("file", "/var/lib/kubelet/config.yaml"), kubelet,
			[]string{byHand + " [w1] explains 1", "0 unknown"}},
		{"another file changed", drift("file", "/etc/motd"), kubelet,
			[]string{"observed: " + byHand + " [w1]", "1 unknown"}},
		{"a stopped unit", drift("unit", "kubelet.service"), kubelet,
			[]string{"observed: " + byHand + " [w1]", "1 unknown"}},
		{"unreachable members cost the quorum", func(m *measured) {
			delete(m.hosts, "cp3")
			m.missing["cp3"] = facts.Unreachable{Detail: "no route to host"}
		}, []plan.Finding{failure(condition.NoQuorum, "", "etcd", "etcd: no quorum: 1 of 3 members are healthy")},
			[]string{"hosts do not answer [cp3] explains 1", "0 unknown"}},
		{"lost packets", func(*measured) {}, lost, []string{"4 unknown"}},
		{"lost packets and a rule", func(m *measured) {
			m.report("w2", firewall.DropRulesReport{}, []string{"table inet site, chain in: udp dport 8472 drop"})
		}, lost, []string{blocked + " [w2] explains 4", "0 unknown"}},
		{"a rejected connection", func(*measured) {},
			[]plan.Finding{causedBy(condition.PacketsRejected, "w2", lost[0]), lost[1]},
			[]string{blocked + " [w1] explains 1", "0 unknown"}},
		{"lost direct routes", func(*measured) {}, append(slices.Clone(lost),
			failure(condition.FlannelRoutesMissing, "w2", "", "the routes are missing")),
			[]string{"flannel's direct routes are missing [w2] explains 4", "0 unknown"}},
		{"no forwarding", func(*measured) {}, recordedStatus(t, "no-forwarding").Findings,
			[]string{"IP forwarding is off [w1] explains 4", "0 unknown"}},
		{"no forwarding, and the line that turns it off", func(m *measured) {
			m.plan.Problems = []plan.Finding{{Reason: condition.KernelOverridden, Host: "w1", Remedy: "Remove it",
				Message: "/etc/sysctl.conf:69 sets net.ipv4.ip_forward = 0"}}
		}, recordedStatus(t, "no-forwarding").Findings, []string{"IP forwarding is off [w1] explains 4",
			"observed: kernel settings are overridden [w1]", "0 unknown"}},
		{"a set that crashes nft", func(m *measured) {
			m.plan.Problems = []plan.Finding{{Reason: condition.NftCrashes, Host: "w1", Remedy: "Replace it"}}
		}, []plan.Finding{failure(condition.ServicesUnreachable, "w1", "", "Services do not work")},
			[]string{"nft crashes in kube-proxy and flannel [w1] explains 1", "0 unknown"}},
		{"an overlap with the target", overlap("10.244.4.9/24"), lost[:1],
			[]string{overlaps + " [w1] explains 1", "0 unknown"}},
		{"an overlap elsewhere", overlap("10.244.9.9/24"), lost[:1],
			[]string{"observed: " + overlaps + " [w1]", "1 unknown"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMeasured(t)
			c.breaks(m)
			if got := outline(m.survey().diagnosis(status.Status{Findings: c.findings})); !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestUnreachableHostGetsTheAdviceOfSSHOnce(t *testing.T) {
	const advice = "Add your public key"
	m := newMeasured(t)
	delete(m.hosts, "w1")
	m.missing["w1"] = facts.Unreachable{Host: "w1", Reason: "login refused", Detail: "no key", Remedy: advice}

	d := m.survey().diagnosis(status.Status{
		Findings: []plan.Finding{failure(condition.HostUnreachable, "w1", "", "the host is unreachable")}})
	if len(d.Causes) != 1 || d.Causes[0].Evidence[0].Message != "login refused: no key" ||
		!strings.HasPrefix(d.Causes[0].Remedy, advice+".\nBring control planes back first") {
		t.Errorf("the causes are %+v; want one that has %q only in its remedy", d.Causes, advice)
	}
}
