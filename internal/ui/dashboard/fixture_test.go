package dashboard

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/operation/overview"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// hostile is text from a cluster that would run a script if it were taken as HTML.
const hostile = `<img src=x onerror="document.body.remove()"></p><script>document.body.remove()</script>`

func newRenderer(t testing.TB) *Renderer {
	t.Helper()
	r, err := NewRenderer(new(redact.Filter).Text,
		func(string) ([]event.Event, error) { return runEvents(time.Now()), nil })
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func runEvents(start time.Time) []event.Event {
	return []event.Event{
		{Time: start, Kind: event.RunStarted, Message: "apply prod"},
		{Time: start.Add(time.Second), Kind: event.HostConnected, Host: "cp1", Elapsed: time.Second},
		{Time: start.Add(2 * time.Second), Kind: event.RoundStarted, Total: 1},
		{Time: start.Add(2 * time.Second), Kind: event.StepStarted, Host: "cp1", Step: "kubelet"},
		{Time: start.Add(9 * time.Second), Kind: event.StepDone, Host: "cp1", Step: "kubelet",
			Elapsed: 7 * time.Second},
		{Time: start.Add(10 * time.Second), Kind: event.RunDone},
	}
}

func workerName(i int) string { return fmt.Sprintf("w%d", i+1) }

// healthySnapshot returns a healthy cluster with three control plane nodes, whose readings are current for an hour.
func healthySnapshot(hosts int, now time.Time) overview.Snapshot {
	fresh := overview.Freshness{Time: now, Expires: now.Add(time.Hour)}
	s := overview.Snapshot{Cluster: "prod"}
	s.Status = overview.Reading[overview.Status]{Freshness: fresh, Value: healthyStatus(hosts)}
	s.Backups = overview.Reading[overview.Backups]{Freshness: fresh, Value: hourlyBackups(now)}
	s.Certificates = overview.Reading[status.CertificateList]{Freshness: fresh,
		Value: certificatesOn(s.Status.Value.Hosts, now)}
	s.History = overview.Reading[overview.History]{Freshness: fresh, Value: threeRevisions(now)}
	s.Plan = overview.Reading[overview.Plan]{Freshness: fresh, Value: overview.Plan{Match: overview.Matches,
		Text: fmt.Sprintf("%d hosts: nothing to do, everything matches the cluster file.\n", hosts)}}
	s.Runs = overview.Reading[overview.Runs]{Freshness: fresh, Value: overview.Runs{List: []overview.Run{
		{ID: "one", Report: journal.MakeReport(runEvents(now.Add(-3 * time.Hour)))}}}}
	return s
}

func healthyStatus(hosts int) overview.Status {
	healthy := status.Result{State: status.Healthy}
	s := overview.Status{Status: status.Status{Cluster: "prod", Healthy: true, APIHost: "cp1",
		Etcd:     status.EtcdStatus{Quorum: status.Healthy, Voters: 3, Healthy: 3, MayFail: 1},
		Versions: []status.VersionStatus{{Version: "v1.37.3"}},
		Endpoint: status.EndpointStatus{Kind: v1alpha1.KeepalivedEndpoint, Address: "api.prod.example.com:6443",
			Public: "192.0.2.100:6443", Holders: []string{"cp1"}}}}
	for _, name := range []string{"coredns", "kube-proxy", "metrics-server"} {
		s.Addons = append(s.Addons, status.AddonStatus{Name: name, Result: healthy})
	}

	for i := range hosts {
		h := overview.Host{Name: workerName(i - 3), Address: fmt.Sprintf("10.0.%d.%d", i/250, i%250+1),
			Roles: []v1alpha1.Role{v1alpha1.Worker}, Pool: "general", OS: "Debian GNU/Linux 13 (trixie)",
			Kernel: "6.12.48-amd64", Arch: "amd64", CPUs: 16, Memory: 64 << 30}
		if i >= hosts-hosts/4 {
			h.Pool = "gpu"
		}
		if i < 3 {
			h.Name = fmt.Sprintf("cp%d", i+1)
			h.Roles = []v1alpha1.Role{v1alpha1.ControlPlane}
			h.Pool = ""
			program := status.ProgramStatus{Result: healthy, Version: "v1.37.3"}
			s.ControlPlanes = append(s.ControlPlanes, status.ControlPlaneStatus{Host: h.Name, APIServer: program,
				ControllerManager: program, Scheduler: program})
			s.Etcd.Members = append(s.Etcd.Members, status.MemberStatus{Host: h.Name, Result: healthy, ID: h.Name,
				Version: "3.7.3", Leader: i == 1, Size: 25 << 20, Quota: 8 << 30})
		}
		s.Hosts = append(s.Hosts, h)
		s.Nodes = append(s.Nodes, status.NodeStatus{Name: h.Name, Result: healthy, Address: h.Address,
			Version: "v1.37.3", Runtime: "containerd://2.4.2"})
		s.Endpoint.Balancers = append(s.Endpoint.Balancers, status.BalancerStatus{Host: h.Name, Result: healthy})
	}
	return s
}

func hourlyBackups(now time.Time) (b overview.Backups) {
	for i, hours := range []int{0, 1, 2, 3, 4, 5, 6, 8, 12, 24, 48, 72, 96, 168, 336, 504} {
		taken := now.Add(-time.Duration(hours)*time.Hour - 12*time.Minute)
		kept := operation.KeptBackup{Verdict: backup.Verified, Hosts: []string{fmt.Sprintf("cp%d", i%3+1)},
			Stores: []string{"s3://backups"},
			Info:   backup.Info{Name: "prod-" + taken.Format("20060102T150405Z"), Time: taken, Size: 9 << 20}}
		if hours == 72 || hours == 336 {
			kept.Test = &backup.Test{Time: taken}
		}
		b.List = append(b.List, kept)
	}
	return b
}

func certificatesOn(hosts []overview.Host, now time.Time) status.CertificateList {
	list := status.CertificateList{Healthy: true}
	add := func(host, path string, days int) {
		found := credential.CertificateFound{Path: path, Issuer: "kubernetes", Until: now.AddDate(0, 0, days)}
		list.Certificates = append(list.Certificates, status.ListedCertificate{RenewedBy: "timer",
			CertificateStatus: status.CertificateStatus{Host: host, State: status.Healthy, CertificateFound: found}})
	}
	for _, h := range hosts {
		add(h.Name, credential.PKIDir+"/ca.crt", 3500)
		add(h.Name, "/var/lib/kubelet/pki/kubelet-client-current.pem", 80)
		add(h.Name, "/var/lib/kubelet/pki/kubelet-server-current.pem", 85)
	}
	for name := range strings.FieldsSeq("apiserver apiserver-kubelet-client etcd/peer etcd/server front-proxy-client") {
		add("cp1", credential.PKIDir+"/"+name+".crt", 290)
	}
	return list
}

func threeRevisions(now time.Time) (h overview.History) {
	for i, result := range []history.Result{history.Succeeded, history.Failed, history.Succeeded} {
		number := 3 - i
		run := history.Run{User: "ada", Workstation: "laptop", Time: now.AddDate(0, 0, -i*i-1), Command: "apply prod",
			Kubewright: "v0.1.0"}
		stored := history.Revision{Number: number, Run: run, Result: result}
		h.Revisions = append(h.Revisions, overview.Revision{ListedRevision: operation.ListedRevision{Revision: stored},
			Changes: &operation.Comparison{Revision: number, Against: number - 1,
				Lines: []string{" kubelet:", "-  maxPods: 110", "+  maxPods: 200"}}})
	}
	return h
}

// withTrouble makes every nth worker and cp3 silent, and adds other findings, changes and a run in progress.
func withTrouble(s overview.Snapshot, nth int) overview.Snapshot {
	s.Silent = []string{"cp3"}
	for i := nth - 1; i < len(s.Status.Value.Hosts)-3; i += nth {
		s.Silent = append(s.Silent, workerName(i))
	}
	s.Status.Value.Findings = []plan.Finding{
		{Severity: plan.Warning, Reason: condition.PodStuckCreating, Host: "w1",
			Message: "the creation of Pod shop/web has taken over 30s: " + hostile,
			Remedy:  `"kubectl -n shop describe pod web" shows what it waits for`},
		{Severity: plan.Warning, Reason: condition.BackupOverdue,
			Message: "no backup has been tested for more than a week", Remedy: `Run "kubewright backup test"`},
	}
	s.Backups.Failure = "s3://backups: the request timed out"
	s.Plan.Value = overview.Plan{Match: overview.Differs, Hosts: 2, Text: "w[1-2]\n  kubelet\n" +
		"    ~ file /var/lib/kubelet/config.yaml\n        -maxPods: 110\n        +maxPods: 200\n"}
	active := overview.Run{ID: "two", InProgress: true, Running: []string{"w1 kubelet"},
		Report: journal.MakeReport(runEvents(s.Runs.Time)[:4])}
	s.Runs.Value.List = append([]overview.Run{active}, s.Runs.Value.List...)
	return s
}
