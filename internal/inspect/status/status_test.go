package status

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	etcdcomponent "github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/inspecttest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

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
			w.space = kubenode.Capacity{Workers: 2, Examined: 2, Pending: capacity.Pending{Like: "w1",
				OneWorker: some(2, "shop/web-0", "shop/web-1"), MoreWorkers: some(30, "shop/web-2"),
				LargerWorker: some(1, "shop/db-0"), NoWorker: some(1, "logs/agent-x")}}
		}, true},
		{"idle", func(w *world) {
			w.space = kubenode.Capacity{Workers: 300, Examined: 50,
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
			m.Leader = ""
			m.Unhealthy = "the health of etcd is not known"
			w.members["cp1"] = m
			w.members["cp2"] = etcd.Status{Unhealthy: "dial tcp 127.0.0.1:2379: connect: connection refused"}
			w.pods["cp2"][3].Unhealthy = condition.New(condition.Crashed, "etcd",
				"container etcd of etcd exited with code 1 on attempt 7: no space "+
					"left on device")

			for _, cp := range []string{"cp1", "cp2"} {
				w.pods[cp][0].Unhealthy = condition.New(condition.Crashed, "kube-apiserver",
					"container kube-apiserver of kube-apiserver exited with code 1")
			}

			for _, worker := range []string{"w1", "w2"} {
				w.unhealthy[worker]["http-answers endpoint"] = condition.New(condition.ConnectionFailed, "endpoint",
					"endpoint: EOF")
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
			w.nodes = append(w.nodes, kubenode.NodeFound{Name: "w9", Ready: true, Kubelet: "v1.36.4"})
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
			w.unhealthy["w1"]["unit-active kubelet.service"] = condition.New(condition.Crashed, "kubelet.service",
				"kubelet.service is activating: part of the existing "+
					"bootstrap client certificate is expired")
			w.pods["cp2"] = w.pods["cp2"][:2]
			w.nodes[4].Kubelet = "v1.38.0"
			w.addons["rollout Deployment kube-system/coredns"] = condition.New(condition.ImagePullFailed,
				"Deployment kube-system/coredns",
				"Deployment kube-system/coredns: 0 of 2 Pods are "+
					"available; Pod coredns-1: ImagePullBackOff")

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
			inspecttest.Golden(t, "status-"+c.name+".json", s)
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
		{true, string(plan.Error), "Run \"kubewright apply\" to move it out of that directory"},
		{false, string(plan.Warning), "Move it out of that directory"},
	} {
		w := newWorld(t)
		w.pods["cp1"] = append(w.pods["cp1"],
			staticpod.Found{Name: "p", File: "p.yaml.bak", Copy: true, Ours: c.ours})
		s := w.look()
		if s.Healthy == c.ours || len(s.Findings) != 1 || string(s.Findings[0].Severity) != c.severe ||
			s.Findings[0].Remedy != c.remedy {
			t.Errorf("ours = %t: got Healthy %t and findings %+v", c.ours, s.Healthy, s.Findings)
		}
	}
}

func TestBrokenManifestOfAComponentIsRewrittenNotMoved(t *testing.T) {
	w := newWorld(t)
	for i, p := range w.pods["cp1"] {
		if p.Name == "kube-scheduler" {
			w.pods["cp1"][i] = staticpod.Found{Name: p.Name, File: p.Name + ".yaml", None: true,
				Unhealthy: condition.New(condition.NotStarted, p.Name, p.Name+".yaml is not a Pod manifest")}
		}
	}

	findings := w.look().Findings
	const want = `Run "kubewright apply" to write /etc/kubernetes/manifests/kube-scheduler.yaml again. Instead of ` +
		"editing it, set flags in scheduler.extraArgs"
	if len(findings) != 1 || !strings.HasPrefix(findings[0].Remedy, want) {
		t.Errorf("status has the findings %+v; want one with the remedy %q", findings, want)
	}
}

// If a query on a host fails, status shows the state as unknown. A host whose connection is lost midway counts as
// unreachable.
func TestWhatCouldNotBeFoundOut(t *testing.T) {
	w := newWorld(t)
	w.look()
	var f resource.Found
	f.Add(staticpod.Report{}.ID(), nil, errors.New("the runtime does not answer"))
	f.Add(etcdcomponent.Report(w.cluster.MainEtcd(), w.cluster.Hosts[0]).ID(), nil, errors.New("no certificate"))
	f.Add(credential.CertificatesReport{}.ID(), nil, errors.New("a disk hangs"))

	w.found["cp1"] = f
	w.lost["w1"] = "w1: the agent was lost: reset"
	s := w.status()
	p := s.ControlPlanes[0]
	if p.APIServer.State != Healthy || p.Scheduler.State != Unknown || s.Etcd.Members[0].State != Unknown ||
		s.Endpoint.Balancers[0].State != Unknown {
		t.Errorf("cp1 has the programs %+v, the member %+v and the load balancer %+v; want a healthy API server, "+
			"and the scheduler, member and load balancer unknown", p, s.Etcd.Members[0], s.Endpoint.Balancers[0])
	}

	for _, want := range []string{"the connection to the host was lost: the agent was lost: reset",
		"the state of kube-scheduler is unknown: the runtime does not answer",
		"the state of the etcd member is unknown: no certificate", "cannot read the certificates: a disk hangs"} {
		found := false
		for _, f := range s.Findings {
			found = found || (f.Severity == plan.Error && f.Message == want)
		}
		if !found {
			t.Errorf("missing finding (%s) in %+v", want, s.Findings)
		}
	}
}

// Status looks up the probes of a load balancer by name.
func TestBalancerProbes(t *testing.T) {
	w := newWorld(t)
	probes := loadbalancer.Probes(w.cluster, *w.cluster.Host("w1"))
	if len(probes) == 0 {
		t.Fatal("the load balancer of w1 has no probes")
	}
	for _, p := range probes {
		if id := p.ID().String(); id != "unit-active kubewright-endpoint.service" && id != "http-answers endpoint" {
			t.Errorf("the load balancer has the probe %q; want only the two that status looks up", id)
		}
	}
}

// Status checks every workload that apply waits for.
func TestStatusLooksAtWhatApplyEnsures(t *testing.T) {
	w := newWorld(t)
	b := &bundle.Bundle{Kubernetes: "v1.37.1"}
	for _, image := range []string{"kube-proxy", "flannel", "coredns", "metrics-server", "kubewright-approver",
		"kubewright-policy", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd", "pause"} {
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Image, Name: "registry.k8s.io/" + image + ":v1"})
	}

	steps, _ := all.Standard(b)(all.Input{Cluster: w.cluster, Hosts: w.hosts})
	var ensured, looked []string
	for _, s := range steps {
		for _, p := range s.Ensures {
			if p.ID().Kind == (workload.Rollout{}).ID().Kind {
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
			w.unhealthy["w1"][id] = condition.New(condition.NotReady, "", id+" failed")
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
			w.unhealthy["cp2"][p.ID().String()] = condition.New(condition.NotReady, "",
				"kube-scheduler does not answer within 3s")
		}
	}
	if s := w.look(); s.Healthy || s.ControlPlanes[1].Scheduler.State != Unhealthy || len(s.Findings) != 1 {
		t.Errorf("got %+v and findings %v", s.ControlPlanes[1].Scheduler, s.Findings)
	}
}

func TestStatusOfStandaloneControlPlanes(t *testing.T) {
	w := newWorld(t)
	w.cluster.ControlPlane.Standalone = true
	w.nodes = slices.DeleteFunc(w.nodes, func(n kubenode.NodeFound) bool { return strings.HasPrefix(n.Name, "cp") })
	s := w.look()
	if len(s.Nodes) != 2 || !s.Healthy || len(s.Findings) > 0 {
		t.Errorf("got nodes %v and findings %v", s.Nodes, s.Findings)
	}
	w.unhealthy["cp2"][systemd.UnitActive{Name: systemd.KubeletUnit}.ID().String()] = condition.New(condition.Inactive,
		"kubelet.service", "kubelet.service is failed")
	if s := w.look(); len(s.Findings) != 1 || s.Findings[0].Host != "cp2" {
		t.Errorf("got findings %v; want one for cp2", s.Findings)
	}
}

// An unfinished restore blocks all other changes, and is the only finding in the
func TestInterruptedRestore(t *testing.T) {
	w := newWorld(t)
	f := w.hosts["cp2"]
	f.Kubernetes.Restoring = &facts.Restoring{ID: "1", Backup: "prod-1"}
	w.hosts["cp2"] = f
	w.stopAPI()
	s := w.look()
	if s.Healthy || len(s.Findings) != 1 ||
		!strings.Contains(s.Findings[0].Message, "from backup prod-1 was interrupted") {
		t.Errorf("got findings %+v", s.Findings)
	}
}

// Status runs the probes of any component in the list, and reports their failures.
func TestStatusOfOneMoreComponent(t *testing.T) {
	active := systemd.UnitActive{Name: "agent.service"}
	w := newWorld(t)
	w.all = append(w.all, component.Component{
		Probes: func(*cluster.Cluster, v1alpha1.Host) []resource.Probe { return []resource.Probe{active} }})
	_, asked := w.all.Health(w.cluster, *w.cluster.Host("w1"))
	if !slices.ContainsFunc(asked, func(p resource.Probe) bool { return p.ID() == active.ID() }) {
		t.Errorf("status does not run its probe: %v", asked)
	}

	const why = "agent.service is failed"
	w.unhealthy["w1"][active.ID().String()] = condition.New(condition.NotReady, "", why)
	if s := w.look(); s.Healthy || len(s.Findings) != 1 || s.Findings[0].Host != "w1" || s.Findings[0].Message != why {
		t.Errorf("status does not show its failed probe: %v", s.Findings)
	}
}

func TestFindingNamesAnUnreachableHostAndItsRemedyOnce(t *testing.T) {
	w := newWorld(t)
	w.makeUnreachable("w1")
	w.missing["w1"] = facts.Unreachable{Host: "w1", Address: "10.0.0.1:22", Reason: "unreachable", Detail: "no route",
		Remedy: "Check the cable"}

	const remedy = `Check the cable. The host's services may still be healthy; "kubewright doctor" shows what is ` +
		"affected"
	const brief = "w1 (10.0.0.1:22): unreachable: no route"
	const message = "the host is unreachable: 10.0.0.1:22: unreachable: no route"
	if f := w.look().Findings[0]; f.Host != "w1" || f.Brief != brief || f.Message != message || f.Remedy != remedy {
		t.Errorf("the first finding is %#v; want one on w1 with Brief %q, Message %q and Remedy %q", f, brief, message,
			remedy)
	}
}

func TestLiveHostIsNotTreatedAsDead(t *testing.T) {
	for name, breaks := range map[string]func(*kubenode.NodeFound){
		"Ready":          func(*kubenode.NodeFound) {},
		"NotReady":       func(n *kubenode.NodeFound) { n.Ready = false },
		"under pressure": func(n *kubenode.NodeFound) { n.Pressure = []string{"DiskPressure"} },
	} {
		w := newWorld(t)
		w.makeUnreachable("w1")
		w.liveHostRemedies = map[string]string{"w1": "It is alive"}
		breaks(&w.nodes[3])

		findings := w.look().Findings
		if f := findings[0]; f.Cause != condition.OnlySSHFails || f.Remedy != "It is alive" {
			t.Errorf("%s: the first finding is %#v; want the cause and the remedy of a live host", name, f)
		}
		if slices.ContainsFunc(findings, func(f plan.Finding) bool { return strings.Contains(f.Remedy, "remove") }) {
			t.Errorf("%s: %v suggests a removal", name, findings)
		}
	}
}
