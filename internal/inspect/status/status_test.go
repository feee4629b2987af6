package status

import (
	"errors"
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/clustertest"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/backups"
	etcdcomponent "github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/backup"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

var update = flag.Bool("update", false, "rewrite the golden files")

const statusFile = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: prod
hosts:
- {name: cp1, address: 10.0.0.11, internalAddresses: [10.0.0.11], roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, internalAddresses: [10.0.0.12], roles: [control-plane]}
- {name: cp3, address: 10.0.0.13, internalAddresses: [10.0.0.13], roles: [control-plane]}
- {name: w1, address: 10.0.0.21, internalAddresses: [10.0.0.21], roles: [worker]}
- {name: w2, address: 10.0.0.22, internalAddresses: [10.0.0.22], roles: [worker]}
`

var statusNow = time.Date(2026, 11, 27, 12, 0, 0, 0, time.UTC)

// world holds the status data of a healthy cluster, which tests then modify.
type world struct {
	statusData
	nodes    []kubeapi.NodeFound
	requests []kubeapi.RequestFound
	space    kubeapi.Capacity
	pods     map[string][]container.StaticPodFound
	members  map[string]etcd.Status
	certs    map[string][]credential.CertificateFound
	saved    etcdmember.BackupsFound // the backups that each control plane reports
}

func newWorld(t *testing.T) *world {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(statusFile))
	if err != nil {
		t.Fatal(err)
	}
	w := &world{
		statusData: statusData{
			cluster: &cluster.Cluster{Cluster: spec}, now: statusNow, hosts: map[string]facts.Host{},
			missing: map[string]string{}, found: map[string]resource.Found{},
			unhealthy: map[string]map[string]string{}, lost: map[string]string{}, apiHost: "cp1",
			addons: map[string]string{}, all: all.Input{}.contents(),
		},
		pods: map[string][]container.StaticPodFound{}, members: map[string]etcd.Status{},
		certs: map[string][]credential.CertificateFound{},
		saved: etcdmember.BackupsFound{Told: statusNow.AddDate(0, -1, 0), Every: time.Hour, Backups: []backup.Info{
			{Time: statusNow.Add(-12 * time.Minute)}, {Time: statusNow.AddDate(0, 0, -3),
				Test: &backup.Test{Time: statusNow.AddDate(0, 0, -3)}},
		}},
	}
	members := []etcd.Member{{ID: "a1", Name: "cp1"}, {ID: "a2", Name: "cp2"}, {ID: "a3", Name: "cp3"}}
	for i, h := range w.cluster.Hosts {
		plane := i < 3
		f := facts.Host{Identity: facts.Identity{Machine: h.Name, Cluster: "c"}}
		w.unhealthy[h.Name] = map[string]string{}
		w.nodes = append(w.nodes, kubeapi.NodeFound{Name: h.Name, Ready: true, Kubelet: "v1.37.1",
			Runtime: "containerd://2.4.2"})
		w.certs[h.Name] = []credential.CertificateFound{
			{Path: "/etc/kubernetes/pki/ca.crt", Name: "kubernetes", CA: true, From: statusNow.AddDate(-1, 0, 0),
				Until: statusNow.AddDate(9, 0, 0)},
			{Path: "/var/lib/kubelet/pki/kubelet-client-current.pem", Name: "system:node:" + h.Name,
				From: statusNow.AddDate(0, -6, 0), Until: statusNow.AddDate(0, 6, 0)},
		}
		if plane {
			f.Kubernetes = facts.Kubernetes{
				API: true, Formed: true, Manifests: map[string]string{"kube-apiserver.yaml": "x", "etcd.yaml": "x"},
				Etcd:   facts.Etcd{Data: true, Log: true},
				CAs:    map[string]facts.CA{"ca": {Certificate: "x"}},
				Shared: map[string]string{credential.EncryptionConfig: "sha256:x"},
			}
			for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"} {
				w.pods[h.Name] = append(w.pods[h.Name], container.StaticPodFound{Name: name, Image: "registry.k8s.io/" +
					name + ":v1.37.1"})
			}
			w.pods[h.Name] = append(w.pods[h.Name], container.StaticPodFound{Name: "etcd",
				Image: "registry.k8s.io/etcd:3.7.3"})
			w.members[h.Name] = etcd.Status{ID: members[i].ID, Version: "3.7.3", Leader: "a1", Size: 25 << 20,
				Quota: 8 << 30, Members: members}
			w.certs[h.Name] = append(w.certs[h.Name],
				credential.CertificateFound{Path: "/etc/kubernetes/pki/apiserver.crt", Name: "kube-apiserver",
					From: statusNow.AddDate(0, -6, 0), Until: statusNow.AddDate(0, 6, 0)})
		}
		w.hosts[h.Name] = f
	}
	w.probes.targets.Pods = coreDNS()
	w.probeFrom("kube-system", map[string][]TargetKind{"w1": nil, "w2": nil})
	return w
}

// makeUnreachable makes a host unreachable.
func (w *world) makeUnreachable(host string) {
	delete(w.hosts, host)
	w.missing[host] = host + ": dialling 10.0.0.1:22: no route to host"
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
			f.Add(container.StaticPodsReport{}.ID(), pods, nil)
			f.Add(etcdcomponent.Report(w.cluster.MainEtcd(), h).ID(), w.members[h.Name], nil)
			f.Add(backups.Report(w.cluster).ID(), w.saved, nil)
		}
		w.found[h.Name] = f
	}
	if w.apiHost != "" {
		w.api.Add(kubeapi.NodesReport{}.ID(), w.nodes, nil)
		w.api.Add(kubeapi.RequestsReport{}.ID(), w.requests, nil)
		w.api.Add(kubeapi.CapacityReport{}.ID(), w.space, nil)
	}
	return w.status()
}

// The golden files of TestStatus also pin the JSON fields, which other programs read.
func TestStatus(t *testing.T) {
	for _, c := range []struct {
		name    string
		breaks  func(w *world)
		healthy bool
	}{
		{"well", func(*world) {}, true},
		{"pending", func(w *world) {
			some := func(n int, names ...string) capacity.Pods { return capacity.Pods{Count: n, Names: names} }
			w.space = kubeapi.Capacity{Workers: 2, Examined: 2, Pending: capacity.Pending{Like: "w1",
				OneWorker: some(2, "shop/web-0", "shop/web-1"), MoreWorkers: some(30, "shop/web-2"),
				LargerWorker: some(1, "shop/db-0"), NoWorker: some(1, "logs/agent-x")}}
		}, true},
		{"idle", func(w *world) {
			w.space = kubeapi.Capacity{Workers: 300, Examined: 50,
				Idle: []capacity.Idle{{Name: "w2"}, {Name: "w1", Pods: 3, Percent: 7}}}
		}, true},
		{"no-cluster", func(w *world) {
			for name := range w.hosts {
				w.hosts[name] = facts.Host{}
			}
			w.pods = nil
			w.members = nil
			w.certs = nil
			w.stopAPI()
		}, false},
		{"quorum-lost", func(w *world) {
			w.makeUnreachable("cp3")
			m := w.members["cp1"]
			m.Leader, m.Unhealthy = "", "the health of etcd is not known"
			w.members["cp1"] = m
			w.members["cp2"] = etcd.Status{Unhealthy: "dial tcp 127.0.0.1:2379: connect: connection refused"}
			w.pods["cp2"][3].Unhealthy = "container etcd of etcd exited with code 1 on attempt 7: no space " +
				"left on device"
			for _, cp := range []string{"cp1", "cp2"} {
				w.pods[cp][0].Unhealthy = "container kube-apiserver of kube-apiserver exited with code 1"
			}
			for _, worker := range []string{"w1", "w2"} {
				w.unhealthy[worker]["http-answers endpoint"] = "endpoint: EOF"
			}
			w.stopAPI()
		}, false},
		{"control-planes-silent", func(w *world) {
			w.makeUnreachable("cp1")
			w.makeUnreachable("cp2")
			w.makeUnreachable("cp3")
			w.stopAPI()
		}, false},
		{"one-host-dead", func(w *world) {
			w.makeUnreachable("cp2")
			w.nodes[1].Ready, w.nodes[1].Why = false, "NodeStatusUnknown: Kubelet stopped posting node status."
		}, false},
		{"warnings", func(w *world) {
			f := w.hosts["cp1"]
			f.Kubernetes.Settings = map[string]string{facts.EncryptionProvider: v1alpha1.AESGCM,
				facts.EncryptedResources: "secrets"}
			w.hosts["cp1"] = f
			w.nodes[4].Cordoned = true
			w.nodes = append(w.nodes, kubeapi.NodeFound{Name: "w9", Ready: true, Kubelet: "v1.36.4"})
			w.certs["cp1"][2].Until = statusNow.AddDate(0, 0, 12)
			w.requests = []kubeapi.RequestFound{
				{Name: "csr-1", Signer: "kubernetes.io/kubelet-serving", User: "system:node:w2",
					Since: statusNow.Add(-time.Hour)},
				{Name: "csr-2", Signer: "kubernetes.io/kubelet-serving", User: "system:node:w1",
					Since: statusNow.Add(-time.Second)},
			}
			m := w.members["cp1"]
			m.Size = 7 << 30
			w.members["cp1"] = m
		}, true},
		{"broken", func(w *world) {
			w.certs["w1"][1].Until = statusNow.AddDate(0, 0, -2)
			w.certs["cp3"][2] = credential.CertificateFound{Path: "/etc/kubernetes/pki/apiserver.crt",
				Problem: "it holds no certificate"}
			w.nodes[3].Ready, w.nodes[3].Why = false, "NodeStatusUnknown: Kubelet stopped posting node status."
			w.unhealthy["w1"]["unit-active kubelet.service"] = "kubelet.service is activating: part of the existing " +
				"bootstrap client certificate is expired"
			w.pods["cp2"] = w.pods["cp2"][:2]
			w.nodes[4].Kubelet = "v1.38.0"
			w.addons["rollout Deployment kube-system/coredns"] = "Deployment kube-system/coredns: 0 of 2 Pods are " +
				"available; Pod coredns-1: ImagePullBackOff"
			for name, m := range w.members {
				m.Alarms = []string{"NOSPACE"}
				w.members[name] = m
			}
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			c.breaks(w)
			s := w.look()
			if s.Healthy != c.healthy {
				t.Errorf("Healthy is %t", s.Healthy)
			}
			doctor.golden(t, "status-"+c.name+".json", s)
		})
	}
}

// A duplicate manifest of a static Pod that Kubewright manages is an error until apply moves it aside. For any other
// Pod it is only a warning.
func TestSecondManifests(t *testing.T) {
	for _, c := range []struct {
		ours           bool
		severe, remedy string
	}{
		{true, string(plan.SeverityError), "Run \"kubewright apply\" to move it out of that directory"},
		{false, string(plan.SeverityWarning), "Move it out of that directory"},
	} {
		w := newWorld(t)
		w.pods["cp1"] = append(w.pods["cp1"],
			container.StaticPodFound{Name: "p", File: "p.yaml.bak", Copy: true, Ours: c.ours})
		s := w.look()
		if s.Healthy == c.ours || len(s.Findings) != 1 || string(s.Findings[0].Severity) != c.severe ||
			s.Findings[0].Remedy != c.remedy {
			t.Errorf("ours = %t: got Healthy %t and findings %+v", c.ours, s.Healthy, s.Findings)
		}
	}
}

func TestEtcdText(t *testing.T) {
	for _, c := range []struct {
		breaks func(w *world)
		want   string
	}{
		{func(*world) {}, "3 of 3 members are healthy; 1 may fail"},
		{func(w *world) { w.makeUnreachable("cp3") }, "2 of 3 members are healthy, 1 unknown; none of them may fail"},
		{func(w *world) { w.members["cp3"] = etcd.Status{Unhealthy: "connection refused"} },
			"2 of 3 members are healthy; none of them may fail"},
		{func(w *world) {
			w.members["cp2"], w.members["cp3"] = etcd.Status{Unhealthy: "connection refused"},
				etcd.Status{Unhealthy: "connection refused"}
			m := w.members["cp1"]
			m.Leader = ""
			w.members["cp1"] = m
		}, "no quorum: 0 of 3 members are healthy; a quorum needs 2"},
		// The two unreachable etcd members may have a quorum with each other.
		{func(w *world) {
			w.makeUnreachable("cp2")
			w.makeUnreachable("cp3")
			m := w.members["cp1"]
			m.Leader = ""
			w.members["cp1"] = m
		}, "quorum unknown: 0 of 3 members are healthy, 2 unknown; a quorum needs 2"},
		// An etcd learner does not count toward the quorum.
		{func(w *world) {
			for name, m := range w.members {
				m.Members = append(m.Members[:2:2], etcd.Member{ID: "a3", Name: "cp3", Learner: true})
				if m.Learner = name == "cp3"; m.Learner {
					m.Members = nil
				}
				w.members[name] = m
			}
		}, "2 of 2 members are healthy; none of them may fail"},
		{func(w *world) {
			w.members["cp1"], w.members["cp2"] = etcd.Status{Unhealthy: "connection refused"},
				etcd.Status{Unhealthy: "connection refused"}
			m := w.members["cp3"]
			m.Learner, m.Members = true, nil
			w.members["cp3"] = m
		}, "no quorum: 0 of 3 members are healthy; a quorum needs 2"},
	} {
		w := newWorld(t)
		c.breaks(w)
		if got := w.look().Etcd.Text(); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

// If a query on a host fails, status shows the state as unknown. A host whose connection is lost midway counts as
// unreachable.
func TestWhatCouldNotBeFoundOut(t *testing.T) {
	w := newWorld(t)
	w.look()
	var f resource.Found
	f.Add(container.StaticPodsReport{}.ID(), nil, errors.New("the runtime does not answer"))
	f.Add(etcdcomponent.Report(w.cluster.MainEtcd(), w.cluster.Hosts[0]).ID(), nil, errors.New("no certificate"))
	f.Add(credential.CertificatesReport{}.ID(), nil, errors.New("a disk hangs"))
	w.found["cp1"] = f
	w.lost["w1"] = "w1: the agent was lost: reset"
	s := w.status()
	p := s.ControlPlanes[0]
	if p.APIServer.State != Healthy || p.Scheduler.State != Unknown || s.Etcd.Members[0].State != Unknown ||
		s.Endpoint.Balancers[0].State != Unknown {
		t.Errorf("got %+v, %+v, %+v", p, s.Etcd.Members[0], s.Endpoint.Balancers[0])
	}
	for _, want := range []string{"the connection to the host was lost: the agent was lost: reset",
		"the state of kube-scheduler is unknown: the runtime does not answer",
		"the state of the etcd member is unknown: no certificate", "cannot read the certificates: a disk hangs"} {
		found := false
		for _, f := range s.Findings {
			found = found || f.Severity == plan.SeverityError && f.Message == want
		}
		if !found {
			t.Errorf("missing finding (%s) in %+v", want, s.Findings)
		}
	}
}

// Status looks up the probes of a load balancer by name.
func TestBalancerProbes(t *testing.T) {
	w := newWorld(t)
	for _, p := range loadbalancer.Probes(w.cluster, *w.cluster.Host("w1")) {
		if id := p.ID().String(); id != "unit-active kubewright-endpoint.service" && id != "http-answers endpoint" {
			t.Error(id)
		}
	}
}

// Status checks every workload that apply waits for.
func TestStatusLooksAtWhatApplyEnsures(t *testing.T) {
	w := newWorld(t)
	b := &bundle.Bundle{Kubernetes: "v1.37.1"}
	for _, image := range []string{"kube-proxy", "flannel", "coredns", "metrics-server", "kubewright-approver",
		"kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd", "pause"} {
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Image, Name: "registry.k8s.io/" + image + ":v1"})
	}
	steps, _ := all.Standard(b)(all.Input{Cluster: w.cluster, Hosts: w.hosts})
	var ensured, looked []string
	for _, s := range steps {
		for _, p := range s.Ensures {
			if p.ID().Kind == (kubeapi.Rollout{}).ID().Kind {
				ensured = append(ensured, p.ID().String())
			}
		}
	}
	for _, p := range w.all.Rollouts(w.cluster, kubeapi.API{}) {
		looked = append(looked, p.ID().String())
	}
	slices.Sort(ensured)
	slices.Sort(looked)
	if !slices.Equal(ensured, looked) {
		t.Errorf("apply ensures\n%q, but status checks\n%q", ensured, looked)
	}
}

// Status runs the same health probes as the runtime and kubelet steps, and reports one failure for each component.
func TestStatusReportsTheFirstFailedProbe(t *testing.T) {
	steps, _ := all.Standard(clustertest.Everything())(alltest.Topologies(t)["3 control planes, 2 workers"].Input(t))
	for _, name := range []string{runtime.Step, kubelet.Step} {
		w := newWorld(t)
		i := slices.IndexFunc(steps, func(s plan.Step) bool { return s.Host == "w1" && s.Name == name })
		for _, p := range slices.Backward(steps[i].Ensures) {
			id := p.ID().String()
			w.unhealthy["w1"][id] = id + " failed"
			if got := w.look().Findings; len(got) != 1 || got[0].Message != id+" failed" {
				t.Errorf("%s fails, and the findings are %v", id, got)
			}
		}
	}
}

// A hung scheduler still has a running container, so status has to probe it.
func TestStatusAsksTheScheduler(t *testing.T) {
	w := newWorld(t)
	_, probes := w.all.Health(w.cluster, *w.cluster.Host("cp2"))
	for _, p := range probes {
		if p.ID().Name == "kube-scheduler" {
			w.unhealthy["cp2"][p.ID().String()] = "kube-scheduler does not answer within 3s"
		}
	}
	if s := w.look(); s.Healthy || s.ControlPlanes[1].Scheduler.State != Unhealthy || len(s.Findings) != 1 {
		t.Errorf("got %+v and findings %v", s.ControlPlanes[1].Scheduler, s.Findings)
	}
}
