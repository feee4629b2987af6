package doctor

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/firewall"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/resource/measure"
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

func failure(kind plan.Kind, host, message string) plan.Finding {
	return plan.Finding{Severity: plan.SeverityError, Kind: kind, Host: host, Message: message, Remedy: "Fix it"}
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
			m.plan.Problems = []plan.Finding{{Kind: plan.KindOverlap, Host: "w1", Remedy: "Renumber it",
				Message: "the Pod CIDR 10.244.0.0/16 overlaps the address " + network + " of interface eth1"}}
		}
	}
	const slow, oom = "the disk of etcd is slow", "the kernel ran out of memory, or stalls"
	const byHand = "something was changed by hand, or is not as it was"
	const blocked = "a firewall keeps Pods from other nodes"
	const overlaps = "a host's network overlaps the cluster's"
	timeout := []plan.Finding{failure("", "cp1", "the etcd member is unhealthy: context deadline exceeded")}
	crash := []plan.Finding{failure("", "cp1", "kube-controller-manager: container x exited with code 137")}
	kubelet := []plan.Finding{failure("", "w1", "kubelet.service is inactive")}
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
		{"lost packets", func(*measured) {}, lost, []string{"4 unknown"}},
		{"lost packets and a rule", func(m *measured) {
			m.report("w2", firewall.DropRulesReport{}, []string{"table inet site, chain in: udp dport 8472 drop"})
		}, lost, []string{blocked + " [w2] explains 4", "0 unknown"}},
		{"a rejected connection", func(*measured) {}, []plan.Finding{failure(plan.KindPodFirewall, "w1",
			"Pods on this node cannot reach Pods on w2 (a/b, 10.244.4.2:53): rejected by 10.0.0.1 (x)"), lost[1]},
			[]string{blocked + " [w1] explains 1", "0 unknown"}},
		{"lost direct routes", func(*measured) {}, append(slices.Clone(lost), failure(plan.KindPodRoute, "w2",
			"flannel's direct routes to the Pods on other nodes are missing")),
			[]string{"flannel's direct routes are missing [w2] explains 4", "0 unknown"}},
		{"no forwarding", func(*measured) {}, recordedStatus(t, "no-forwarding").Findings,
			[]string{"IP forwarding is off [w1] explains 4", "0 unknown"}},
		{"no forwarding, and the line that turns it off", func(m *measured) {
			m.plan.Problems = []plan.Finding{{Kind: plan.KindOverride, Host: "w1", Remedy: "Remove it",
				Message: "/etc/sysctl.conf:69 sets net.ipv4.ip_forward = 0"}}
		}, recordedStatus(t, "no-forwarding").Findings, []string{"IP forwarding is off [w1] explains 4",
			"observed: kernel settings are overridden [w1]", "0 unknown"}},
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
