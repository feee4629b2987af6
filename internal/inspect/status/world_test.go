package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/backups"
	etcdcomponent "github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/inspecttest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

var statusNow = inspecttest.Now()

// world holds the status data of a healthy cluster, which tests then modify.
type world struct {
	statusData
	nodes    []kubenode.NodeFound
	requests []kubeapi.RequestFound
	space    kubenode.Capacity
	pods     map[string][]staticpod.Found
	members  map[string]etcd.Status
	certs    map[string][]credential.CertificateFound
	checked  checkResults
	saved    etcdmember.BackupsFound            // the backups that each control plane reports
	savedOn  map[string]etcdmember.BackupsFound // replaces that report, by host
	savedErr error                              // replaces that report
}

func newWorld(t *testing.T) *world {
	t.Helper()
	c := inspecttest.Cluster(t, "")
	w := &world{
		statusData: statusData{
			cluster: c, now: statusNow, hosts: inspecttest.Hosts(c),
			missing: facts.UnreachableHosts{}, found: map[string]resource.Found{},
			unhealthy: map[string]condition.Set{}, lost: map[string]string{}, apiHost: "cp1",
			addons: condition.Set{}, all: all.Declared(),
		},
		pods: map[string][]staticpod.Found{}, members: map[string]etcd.Status{},
		certs: map[string][]credential.CertificateFound{},
		saved: etcdmember.BackupsFound{Since: statusNow.AddDate(0, -1, 0), Every: time.Hour, Backups: []backup.Info{
			{Time: statusNow.Add(-12 * time.Minute), Recipients: []string{"cluster", "workstation"}},
			{Time: statusNow.AddDate(0, 0, -3),
				Test: &backup.Test{Time: statusNow.AddDate(0, 0, -3)}},
		}},
	}

	members := []etcd.Member{{ID: "a1", Name: "cp1"}, {ID: "a2", Name: "cp2"}, {ID: "a3", Name: "cp3"}}
	for i, h := range w.cluster.Hosts {
		plane := i < 3
		w.unhealthy[h.Name] = condition.Set{}
		w.nodes = append(w.nodes, kubenode.NodeFound{Name: h.Name, Ready: true, Kubelet: "v1.37.1",
			Runtime: "containerd://2.4.2"})
		w.certs[h.Name] = []credential.CertificateFound{
			{Path: "/etc/kubernetes/pki/ca.crt", Name: "kubernetes", CA: true, From: statusNow.AddDate(-1, 0, 0),
				Until: statusNow.AddDate(9, 0, 0)},
			{Path: "/var/lib/kubelet/pki/kubelet-client-current.pem", Name: "system:node:" + h.Name,
				From: statusNow.AddDate(0, -6, 0), Until: statusNow.AddDate(0, 6, 0)},
		}

		if plane {
			for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"} {
				w.pods[h.Name] = append(w.pods[h.Name], staticpod.Found{Name: name, Image: "registry.k8s.io/" +
					name + ":v1.37.1"})
			}
			w.pods[h.Name] = append(w.pods[h.Name], staticpod.Found{Name: "etcd",
				Image: "registry.k8s.io/etcd:3.7.3"})
			w.members[h.Name] = etcd.Status{ID: members[i].ID, Version: "3.7.3", Leader: "a1", Size: 25 << 20,
				Quota: 8 << 30, Members: members}
			w.certs[h.Name] = append(w.certs[h.Name],
				credential.CertificateFound{Path: "/etc/kubernetes/pki/apiserver.crt", Name: "kube-apiserver",
					From: statusNow.AddDate(0, -6, 0), Until: statusNow.AddDate(0, 6, 0)})
		}
	}

	for name, f := range w.hosts {
		if strings.HasPrefix(name, "cp") {
			f.Signer.CopyHolders = []string{"w1", "w2"}
		} else {
			f.Kubernetes.BackupCopies = &facts.BackupCopies{Time: f.Clock, Taken: w.saved.Backups[0].Time}
		}
		w.hosts[name] = f
	}

	w.checked = healthyChecks()
	w.probes.targets.Pods = coreDNS()
	w.probeFrom("kube-system", map[string][]TargetKind{"w1": nil, "w2": nil})
	return w
}

// makeUnreachable makes a host unreachable.
func (w *world) makeUnreachable(host string) {
	delete(w.hosts, host)
	w.missing[host] = facts.Unreachable{Host: host, Detail: "dialling 10.0.0.1:22: no route to host"}
}

// stopAPI makes all API servers unready, so that no data from the API is available.
func (w *world) stopAPI() {
	for name, f := range w.hosts {
		f.Kubernetes.API = false
		w.hosts[name] = f
	}
	w.probes = podProbes{why: "no API server is ready"}
	w.apiHost, w.noAPI = "",
		"no API server is available: "+strings.Join(engine.NotReadyReasons(w.cluster, w.hosts, w.missing), "; ")
}

func (w *world) look() Status {
	for _, h := range w.cluster.Hosts {
		if _, answered := w.hosts[h.Name]; !answered {
			continue
		}
		var f resource.Found
		f.Add(credential.CertificatesReport{}.ID(), w.certs[h.Name], nil)
		if pods := w.pods[h.Name]; pods != nil {
			f.Add(staticpod.Report{}.ID(), pods, nil)
			f.Add(etcdcomponent.Report(w.cluster.MainEtcd(), h).ID(), w.members[h.Name], nil)
			saved, differs := w.savedOn[h.Name]
			if !differs {
				saved = w.saved
			}
			f.Add(backups.Report(w.cluster).ID(), saved, w.savedErr)
		}
		w.found[h.Name] = f
	}

	if w.apiHost != "" {
		w.api.Add(kubenode.NodesReport{}.ID(), w.nodes, nil)
		w.api.Add(kubeapi.RequestsReport{}.ID(), w.requests, nil)
		w.api.Add(kubenode.CapacityReport{}.ID(), w.space, nil)
		w.checks = w.checked.found()
	}
	return w.status()
}

// findsOnly fails the test unless the status has one finding for each text.
func (w *world) findsOnly(t *testing.T, healthy bool, texts ...string) {
	t.Helper()
	has := func(f plan.Finding, text string) bool { return strings.Contains(f.String(), text) }
	if s := w.look(); s.Healthy != healthy || !slices.EqualFunc(s.Findings, texts, has) {
		t.Errorf("healthy is %t with %v; want %t with %q", s.Healthy, s.Findings, healthy, texts)
	}
}
