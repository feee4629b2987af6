package status

import (
	"errors"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

func TestApplicationsOnlyWarn(t *testing.T) {
	w := newWorld(t)
	w.cluster.Manifests = []v1alpha1.Manifest{{Name: "good"}, {Name: "slow"}, {Name: "bad"}, {Name: "new"}}
	w.cluster.Charts = []v1alpha1.Chart{{Name: "db"}}
	states := []application.State{{Name: "good", Phase: application.Ready},
		{Name: "slow", Phase: application.NotReady, Why: "0 of 1 Pods\x1b are available"},
		{Name: "bad", Phase: application.Failed, Why: "web.yaml:3: invalid"},
		{Name: "new", Phase: application.NotApplied}}
	reports := w.all.Applications(w.cluster, kubeapi.API{})
	for _, r := range reports {
		w.entries.Add(r.ID(), states, nil)
	}

	w.findsOnly(t, true, "manifest slow is not ready: 0 of 1 Pods are available",
		"manifest bad failed: web.yaml:3: invalid", "manifest new is not applied yet", "chart db is not applied yet")
	w.cluster.Manifests = w.cluster.Manifests[:1]
	w.cluster.Charts = nil
	w.entries.Add(reports[0].ID(), nil, errors.New("timeout"))
	w.findsOnly(t, true, "manifest good could not be checked: timeout")
	w.stopAPI()
	w.entries.Values = nil

	for _, a := range w.look().Applications {
		if a.Health() != Unknown {
			t.Errorf("without an API, %s is %s", a.Name, a.Phase)
		}
	}
}

func TestLoadBalancers(t *testing.T) {
	w := newWorld(t)
	if s := w.look(); s.Ingress != nil {
		t.Errorf("the add-on is off, but the status has %+v", s.Ingress)
	}
	w.cluster.Addons.Ingress.Enabled = true
	if got := w.look().Ingress.Text(); got != "ports 80 and 443 of every worker" {
		t.Errorf("without a pool, the ingress is at %q", got)
	}

	w.cluster.Addons.LoadBalancer.Addresses = []string{"10.0.0.200"}
	w.services.Add(kubehealth.LoadBalancersReport{}.ID(), kubehealth.LoadBalancers{Ingress: []string{"10.0.0.200"},
		Count: 3, Pending: []kubehealth.PendingService{
			{Service: kubehealth.Service{Namespace: "web", Name: "shop"}, Why: "no available IPs"}}}, nil)
	if got := w.look().Ingress.Text(); got != "10.0.0.200" {
		t.Errorf("the ingress is at %q", got)
	}
	w.findsOnly(t, true, "LoadBalancer Service web/shop has no address: no available IPs",
		"2 more LoadBalancer Services have no address")
}
