package all_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	etcdcomponent "github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/files"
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
			if _, beside := r.(staticpod.ManifestCopies); beside {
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
	_, problems := topology(t, alltest.ExternalEtcdFile(t), is)
	if !strings.Contains(strings.Join(clustertest.Blocking(problems), "\n"), "etcd.external cannot be added") {
		t.Errorf("adding etcd.external: got blockers %q", clustertest.Blocking(problems))
	}
}
