package component

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// APIServerReady returns the probe of the API server on a control plane host.
func APIServerReady(c *cluster.Cluster, h v1alpha1.Host) resource.Probe {
	return systemd.HTTPAnswers{Name: "kube-apiserver", URL: "https://" + c.APIServer(h) + c.Health("/readyz"),
		CA: credential.PKIDir + "/ca.crt", Recovery: systemd.Recovery{Advice: UnhealthyPodAdvice,
			// API Priority and Fairness exempts this path, so it is served even while other requests wait for etcd.
			Restart: container.RestartHung("kube-apiserver", "https://"+c.APIServer(h)+"/livez?exclude=etcd")}}
}

// UnhealthyPodAdvice is the advice for an etcd member or a control plane component that runs but is not healthy.
const UnhealthyPodAdvice = "Check the services that it depends on (etcd, other members, the network); " +
	resource.SeePlan

// APIServerOutage describes a stop of the API server on a host. If the cluster has other API servers, the stop is
// allowed only while one of them is ready.
func APIServerOutage(c *cluster.Cluster, host string) plan.Outage {
	o := plan.Outage{Service: "kube-apiserver", Instance: plan.Instance{Name: host}}
	for _, h := range c.With(v1alpha1.ControlPlane) {
		instance := plan.Instance{Name: h.Name, Host: h.Name, Probe: APIServerReady(c, h)}
		if h.Name == host {
			o.Instance = instance
		} else {
			o.Others, o.Needed = append(o.Others, instance), 1
		}
	}
	return o
}
