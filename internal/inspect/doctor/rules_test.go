package doctor

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

func TestCausesThatStatusNames(t *testing.T) {
	warning := func(reason condition.Reason, host, subject, message string) plan.Finding {
		f := failure(reason, host, subject, message)
		f.Severity = plan.Warning
		return f
	}

	const stale = "kube-scheduler has no leader: the Lease kube-system/kube-scheduler is stale"
	silent := func(host string) plan.Finding {
		return failure(condition.NotReady, host, "",
			"the node is unhealthy: NotReady, Kubelet stopped posting node status.")
	}

	for name, c := range map[string]struct {
		findings []plan.Finding
		want     []string
	}{
		"a webhook blocks Leases": {[]plan.Finding{
			causedBy(condition.BlockedByWebhook, "dead.example.com",
				failure(condition.ElectionBlocked, "", "kube-scheduler", stale)),
			failure(condition.PodsRejected, "", "Deployment kube-system/coredns",
				`Deployment kube-system/coredns: failed calling webhook "dead.example.com": no Service`),
		}, []string{"a webhook blocks requests [] explains 1", "0 unknown"}},
		"a stale Lease and an unrelated webhook": {[]plan.Finding{
			failure(condition.NoLeader, "", "kube-scheduler", stale),
			causedBy(condition.BlockedByWebhook, "a.example.com",
				warning(condition.WebhookUnavailable, "", "a",
					"webhook a.example.com of MutatingWebhookConfiguration a cannot be called")),
		}, []string{"2 unknown"}},
		"all backups fail": {[]plan.Finding{
			failure(condition.BackupFailed, "cp1", "", "the last backup failed: no room"),
		}, []string{"backups are failing [cp1] explains 0", "0 unknown"}},
		"leaked leases": {[]plan.Finding{
			failure(condition.LeasesLeaked, "w1", "",
				"no Pod can start: Pod sandboxes that do not exist hold 253 leases"),
			failure(condition.PodStartFailed, "w1", "",
				"the node cannot start Pods: no IP addresses available in range set"),
		}, []string{"leases of Pod addresses are leaked or lost [w1] explains 1", "0 unknown"}},
		"a read-only directory": {[]plan.Finding{
			failure(condition.DiskError, "w1", "/var/lib/kubelet", "it is read-only"),
			failure(condition.PodStartFailed, "w1", "", "mkdir: read-only file system"),
		}, []string{"a disk is full, or takes nothing [w1] explains 1", "0 unknown"}},
		"a dangling link": {[]plan.Finding{
			failure(condition.PathMissing, "w1", "/etc/resolv.conf", "it dangles"),
			failure(condition.PodStartFailed, "w1", "", "open /etc/resolv.conf: no such file or directory"),
		}, []string{"a path that Pods need is missing [w1] explains 1", "0 unknown"}},
		"lost leases": {[]plan.Finding{
			failure(condition.DuplicatePodAddress, "w1", "", "2 Pods have the same IP address"),
			warning(condition.LeasesLost, "w1", "", "running Pods have lost their address leases"),
		}, []string{"leases of Pod addresses are leaked or lost [w1] explains 1", "0 unknown"}},
		"a corrupt store": {[]plan.Finding{
			failure(condition.CorruptStore, "w1", "", "the store of containerd is corrupt: invalid database"),
			failure(condition.RuntimeDown, "w1", "containerd", "unknown service runtime.v1.RuntimeService"),
			silent("w1"), silent("w2"),
		}, []string{"the store of the container runtime is corrupt [w1] explains 2", "1 unknown"}},
		"a foreign flag": {[]plan.Finding{
			failure(condition.WrongFlag, "w1", "kubelet.service",
				"kubelet.service is activating: unknown flag: --x1; --x1 is set in /etc/default/kubelet"),
			silent("w1"),
		}, []string{"a file on the host gives a service a wrong flag [w1] explains 1", "0 unknown"}},
		"a dead API": {[]plan.Finding{
			failure(condition.NotFound, "", "DaemonSet kube-flannel/kube-flannel-ds",
				"DaemonSet kube-flannel/kube-flannel-ds: does not exist"),
			warning(condition.APIServiceDown, "", "v1.dead.example.com",
				"APIService v1.dead.example.com is not available"),
			warning(condition.NamespaceStuck, "", "kube-flannel",
				"namespace kube-flannel has been stuck: dead.example.com/v1: stale"),
		}, []string{"an aggregated API is not available [] explains 1",
			"a namespace is stuck in Terminating [] explains 1", "0 unknown"}},
	} {
		d := newMeasured(t).survey().diagnosis(status.Status{Findings: c.findings})
		if got := outline(d); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		for _, cause := range d.Causes {
			if cause.Remedy != "Fix it" {
				t.Errorf("%s: got the remedy %q, want that of status", name, cause.Remedy)
			}
		}
	}
}

func TestNodeThatCannotStartPodsIsOneCause(t *testing.T) {
	for name, c := range map[string]struct {
		quoted condition.Reason // classifies the runtime's error
		want   string
	}{
		"unknown reason": {"", "a node cannot start Pods [w1] explains 3"},
		"known reason":   {condition.ImagePullFailed, "images are missing [w1] explains 3"},
	} {
		s := recordedStatus(t, "no-sandboxes")
		s.Findings[0].Cause = c.quoted
		want := []string{c.want, "0 unknown"}
		if got := outline(newMeasured(t).survey().diagnosis(s)); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestLiveHostGetsNoAdviceForADeadOne(t *testing.T) {
	m := newMeasured(t)
	delete(m.hosts, "w1")
	m.missing["w1"] = facts.Unreachable{Host: "w1", Detail: "connection refused"}
	finding := causedBy(condition.OnlySSHFails, "", failure(condition.HostUnreachable, "w1", "", "unreachable"))

	d := m.survey().diagnosis(status.Status{Findings: []plan.Finding{finding}})
	want := []string{"SSH fails on a running host [w1] explains 0", "0 unknown"}
	if got := outline(d); !slices.Equal(got, want) || d.Causes[0].Remedy != finding.Remedy {
		t.Errorf("got %q with the causes %+v; want %q with the remedy of status", got, d.Causes, want)
	}
}
