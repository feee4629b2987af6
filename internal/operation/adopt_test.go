package operation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/adopt"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// onKubeadm runs a test with a model of one of the explored clusters, before its adoption.
func onKubeadm(t *testing.T, name string, test func(*testing.T, *clusterModel)) {
	s := newCommandScenario(t, exploredCommands()[name])
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{})
		w.becomeKubeadm()
		test(t, w)
	})
}

func (w *clusterModel) previewAdoption() (engine.Round, error) {
	w.gather()
	r, err := w.adoption().Preview().Next(w.snapshot(engine.Needs{}))
	return r, cmp.Or(err, adopt.Refusal(r.Findings))
}

func TestAdoptionPreviewAnnouncesDisruptions(t *testing.T) {
	for name, want := range map[string][]string{
		"adopt an older patch": {"drained, and their remaining Pods restart: cp2, cp3, cp1"},
		"adopt one host":       {"all Pods on cp1 restart without a drain", "the API is unavailable"},
	} {
		onKubeadm(t, name, func(t *testing.T, w *clusterModel) {
			r, err := w.previewAdoption()
			if err := cmp.Or(err, plan.Check(r.Steps, r.Groups)); err != nil {
				t.Fatal(err)
			}
			for _, part := range want {
				got := fmt.Sprint(r.Findings)
				if !strings.Contains(got, part) || strings.Contains(got, "Pods keep running") {
					t.Errorf("%s: want %q, and no promise that Pods keep running: %s", name, part, got)
				}
			}
		})
	}
}

func TestAdoptionChecksSettingsBeforeTheClaim(t *testing.T) {
	for _, c := range []struct{ setting, value, refusal string }{
		{facts.Endpoint, "https://10.0.0.11:6443", ""},
		{facts.Endpoint, "https://10.0.0.99:6443", "endpoint.name"},
		{facts.Endpoint, "https://10.0.0.11:8443", "endpoint.name"},
		{facts.Endpoint, "https://cp1:6443", ""},
		{facts.Endpoint, "https://k8s-master:6443", "endpoint.name"},
		{facts.ServiceRanges, "172.31.0.0/16", "network.serviceRanges"},
		{facts.Encryption, "", "the API server does not use"},
	} {
		onKubeadm(t, "adopt one host", func(t *testing.T, w *clusterModel) {
			w.machines["cp1"].facts.Kubernetes.Settings[c.setting] = c.value
			_, err := w.previewAdoption()
			if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("with %s = %q, the preview returned %v; want the refusal %q", c.setting, c.value, err,
					c.refusal)
			}
		})
	}
}

func TestAdoptionRefusesProviders(t *testing.T) {
	onKubeadm(t, "adopt one host", func(t *testing.T, w *clusterModel) {
		w.gather()
		v := w.snapshot(engine.Needs{})
		spec := *v.Cluster.Cluster
		spec.Charts = []v1alpha1.Chart{{Name: "cilium", Provides: v1alpha1.ProvidesNetwork}}
		v.Cluster = &cluster.Cluster{Cluster: &spec}
		if got := w.adoption().Obstacles(v); len(got) != 1 || !strings.Contains(got[0].Remedy, "provides") {
			t.Errorf("the obstacles are %v", got)
		}
	})
}

func TestAdoptionOrdersItsSteps(t *testing.T) {
	onKubeadm(t, "adopt an older patch", func(t *testing.T, w *clusterModel) {
		w.converge(w.adoptCluster())
		log := w.history()
		previous := 0
		for _, step := range []string{"cp1 backup before the adoption", "cp3 API server certificate",
			"cp1 cluster roles", "cp1 drain cp2", "cp2 container runtime", "cp2 control plane", "cp2 kubelet",
			"cp1 node cp2", "cp3 host preparation", "cp1 host preparation", "w1 endpoint", "w1 kubelet",
			"w2 host preparation", "cp1 kube-proxy", "w1 ownership", "w2 adoption finished", "cp1 adoption finished"} {
			at := strings.Index(log, fmt.Sprintf("%s %s ", event.StepStarted, step))
			if at <= previous {
				t.Fatalf("%s starts too early or never:\n%s", step, log)
			}
			previous = at
		}
	})
}

func TestAPIServersVerifyKubeletsOnlyAfterTheLastAdoptedHost(t *testing.T) {
	onKubeadm(t, "adopt one host", func(t *testing.T, w *clusterModel) {
		for stage, postponed := range map[facts.AdoptionStage]bool{facts.AdoptionChanging: true,
			facts.AdoptionChanged: true, facts.AdoptionFinishing: false, "": false} {
			w.machines["cp1"].facts.Kubernetes.Adoption = stage
			w.gather()
			r, err := w.applyOperation().Next(w.snapshot(engine.Needs{}))
			verifies := false
			issues := false
			for _, s := range r.Steps {
				for _, each := range s.Resources {
					if f, _ := each.(files.File); f.ID() == manifestID(apiServer) {
						verifies = strings.Contains(string(f.Content), "--kubelet-certificate-authority")
					}
					certificate, _ := each.(credential.KubeletCertificate)
					issues = issues || (certificate.Required && certificate.Request.Trust != "")
				}
			}
			if err != nil || verifies == postponed || issues != postponed {
				t.Errorf("stage %q: verifies: %t, issues a serving certificate: %t, %v", stage, verifies, issues, err)
			}
		}
	})
}

// withoutStep omits the steps with a key from an operation.
type withoutStep struct {
	engine.Operation
	key plan.Key
}

func (o withoutStep) Next(v engine.Snapshot) (engine.Round, error) {
	r, err := o.Operation.Next(v)
	r.Steps = slices.DeleteFunc(r.Steps, func(s plan.Step) bool { return s.Key() == o.key })
	return r, err
}

func TestAdoptionFailsWithoutARequiredStep(t *testing.T) {
	onKubeadm(t, "adopt one host", func(t *testing.T, w *clusterModel) {
		w.gather()
		for _, key := range []plan.Key{"etcd", "node", "kubelet", "etcd formed", "inventory", "authorities",
			"backups"} {
			a := w.adoption()
			v := w.snapshot(engine.Needs{})
			a.Apply = withoutStep{a.Apply, key}
			_, err := a.Preview().Next(v)
			for r := (engine.Round{Then: a.Save()}); err == nil && r.Then != nil; {
				r, err = r.Then.Next(v)
			}
			if !strings.Contains(fmt.Sprint(err), fmt.Sprintf("without the step %q", key)) {
				t.Errorf("without %s: got %v", key, err)
			}
		}
	})
}
