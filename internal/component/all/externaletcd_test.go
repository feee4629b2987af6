package all

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster/clustertest"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	etcdcomponent "github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/files"
)

func TestStandardWithAnEtcdOfTheUsers(t *testing.T) {
	file := alltest.ExternalEtcdFile(t)
	steps, problems := topology(t, file, nil)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}
	if got := clustertest.HostsOf(steps, etcdcomponent.Step); !slices.Equal(got, []string{"cp1", "cp2"}) {
		t.Errorf("etcd credentials are installed on %q", got)
	}
	for _, s := range steps {
		for _, r := range s.Resources {
			if _, beside := r.(container.ManifestCopies); beside {
				continue
			}
			switch path := r.ID().Name; {
			case strings.HasSuffix(path, "/manifests/etcd.yaml"), strings.HasSuffix(path, "/apiserver-etcd-client"):
				t.Errorf("%s has %s", s.StepID, path)
			case strings.HasPrefix(path, etcdmember.ExternalDir) && s.Host == "w1":
				t.Errorf("a worker gets %s", path)
			case r.ID().Kind == "file" && strings.HasSuffix(path, "/manifests/kube-apiserver.yaml"):
				content := string(r.(files.File).Content)
				for _, flag := range []string{"--etcd-servers=https://10.0.0.41:2379,https://10.0.0.42:2379",
					"--etcd-prefix=/registry", "--etcd-keyfile=" + etcdmember.ExternalDir + "/client.key"} {
					if !strings.Contains(content, flag+"\n") {
						t.Errorf("the API server of %s has no %s", s.Host, flag)
					}
				}
			}
		}
	}
	own := plan.StepID{Host: "cp2", Name: controlplane.Step}
	if !waitsFor(steps, own, plan.StepID{Host: "cp2", Name: etcdcomponent.Step}) {
		t.Error("an API server does not wait for its etcd credentials")
	}
	if !waitsFor(steps, plan.StepID{Host: "cp1", Name: etcdcomponent.Formed},
		plan.StepID{Host: "cp1", Name: controlplane.Step}) {
		t.Error("the external etcd is recorded before an API server responds")
	}
	config := ""
	for _, o := range objects(steps) {
		if strings.HasSuffix(o.ID().Name, "kubeadm-config") {
			config = string(o.Object)
		}
	}
	if !strings.Contains(config, "external") || !strings.Contains(config, etcdmember.ExternalDir+"/client.crt") {
		t.Errorf("the configuration for kubeadm is:\n%s", config)
	}
}

// A cluster cannot switch between a managed and an external etcd after it is created.
func TestKindOfEtcdStays(t *testing.T) {
	external := facts.Kubernetes{Formed: true, External: "c1"}
	if _, problems := topology(t, clustertest.PlanesFile+clustertest.WorkerFile,
		map[string]facts.Kubernetes{"cp1": external}); !strings.Contains(
		strings.Join(clustertest.Blocking(problems), "\n"), "etcd.external cannot be removed") {
		t.Errorf("removing etcd.external: got blockers %q", clustertest.Blocking(problems))
	}
	plane, worker := alltest.RunningHosts(t)
	is := map[string]facts.Kubernetes{"cp1": plane, "cp2": plane, "w1": worker}
	if _, problems := topology(t, alltest.ExternalEtcdFile(t), is); !strings.Contains(strings.Join(clustertest.Blocking(problems), "\n"),
		"etcd.external cannot be added") {
		t.Errorf("adding etcd.external: got blockers %q", clustertest.Blocking(problems))
	}
}

func TestStatusOfExternalEtcd(t *testing.T) {
	const a, b = "https://a:2379", "https://b:2379"
	healthy := func(url, id string) etcd.Server {
		return etcd.Server{URL: url, Cluster: "c", ID: id, Leader: "1", Version: "3.6.1", Size: 10, Quota: 100,
			Holds: 5}
	}
	unreachable := etcd.Server{URL: b, Unhealthy: "connection refused"}
	for name, c := range map[string]struct {
		says map[string][]etcd.Server
		text string
		want []string // substrings of the expected findings
	}{
		"healthy": {map[string][]etcd.Server{"cp1": {healthy(a, "1"), healthy(b, "2")},
			"cp2": {healthy(a, "1"), healthy(b, "2")}},
			"external; 2 of 2 endpoints are healthy from all reachable control planes", nil},
		"one endpoint unreachable from one host": {map[string][]etcd.Server{"cp1": {healthy(a, "1"), unreachable},
			"cp2": {healthy(a, "1"), healthy(b, "2")}},
			"external; 1 of 2 endpoints",
			[]string{"external etcd is unhealthy at " + b + ", queried from cp1: connection refused"}},
		"none": {map[string][]etcd.Server{"cp1": {{URL: a, Unhealthy: "no route"}, unreachable}},
			"and none has a quorum", []string{"etcd: external; 0 of 2", "at " + a, "at " + b}},
		"no host could query it": {nil, "the others are unknown", []string{"etcd: external; 0 of 2"}},
		"nearly full": {map[string][]etcd.Server{
			"cp1": {{URL: a, Cluster: "c", ID: "1", Size: 90, Quota: 100}, healthy(b, "2")}},
			"2 of 2", []string{"the database of the external etcd at " + a + " has reached 90%"}},
		"an alarm": {map[string][]etcd.Server{
			"cp1": {{URL: a, Cluster: "c", ID: "1", Alarms: []string{"NOSPACE"}}, healthy(b, "2")}},
			"2 of 2", []string{"external etcd has raised the alarm NOSPACE"}},
	} {
		w := status.newWorld(t)
		w.cluster.Etcd.External = v1alpha1.ExternalEtcd{Endpoints: []string{a, b}, Prefix: "/registry"}
		for host, servers := range c.says {
			var f resource.Found
			f.Add(etcdcomponent.ExternalReport(w.cluster).ID(), servers, nil)
			w.found[host] = f
		}
		s := w.externalEtcd()
		if !s.External || !strings.Contains(s.Text(), c.text) || len(s.Members) != 2 {
			t.Errorf("%s: got %+v: %q; want %q", name, s, s.Text(), c.text)
		}
		f := &status.findingList{}
		w.addExternalEtcdFindings(f, s)
		same := len(f.list) == len(c.want)
		for i := range min(len(f.list), len(c.want)) {
			same = same && strings.Contains(f.list[i].Message, c.want[i])
		}
		if !same {
			t.Errorf("%s: got findings %+v; want %q", name, f.list, c.want)
		}
	}
}
