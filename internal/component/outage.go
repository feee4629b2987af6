package component

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/reboot"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// APIServerReady returns the probe of the API server on a control plane host.
func APIServerReady(c *cluster.Cluster, h v1alpha1.Host) resource.Probe {
	return systemd.HTTPAnswers{Name: "kube-apiserver", URL: "https://" + c.APIServer(h) + c.Health("/readyz"),
		CA: credential.PKIDir + "/ca.crt", Recovery: systemd.Recovery{Advice: UnhealthyPodAdvice,
			// API Priority and Fairness exempts this path, so it is served even while other requests wait for etcd.
			Restart: staticpod.RestartHung("kube-apiserver", "https://"+c.APIServer(h)+"/livez?exclude=etcd")}}
}

// UnhealthyPodAdvice is the advice for an etcd member or a control plane component that runs but is not healthy.
const UnhealthyPodAdvice = "Check the services that it depends on (etcd, other members, the network)"

// APIServerOutage describes a stop of the API server on a host. If the cluster has other API servers, the stop is
// allowed only while one of them is ready.
func APIServerOutage(c *cluster.Cluster, host string) plan.Outage {
	o := ReplicaOutage("kube-apiserver", c.With(v1alpha1.ControlPlane), host,
		func(h v1alpha1.Host) resource.Probe { return APIServerReady(c, h) })
	o.ForeignLock = KuredLock(c, host)
	return o
}

// KuredLock returns kured's reboot lock, as a control plane host reads it.
func KuredLock(c *cluster.Cluster, reader string) plan.ForeignLock {
	return plan.ForeignLock{Host: reader, Probe: reboot.KuredIdle{API: kubeapi.API{Servers: c.APIServers(reader)}}}
}

// ReplicaOutage describes a stop of a service on one of the hosts that run it. If other hosts run it too, the stop is
// allowed only while one of them passes its probe.
func ReplicaOutage(service string, hosts []v1alpha1.Host, host string,
	probe func(v1alpha1.Host) resource.Probe) plan.Outage {
	o := plan.Outage{Service: service, Instance: plan.Instance{Name: host}}
	for _, h := range hosts {
		instance := plan.Instance{Name: h.Name, Host: h.Name, Probe: probe(h)}
		if h.Name == host {
			o.Instance = instance
		} else {
			o.Others = append(o.Others, instance)
			o.Needed = 1
		}
	}
	return o
}
