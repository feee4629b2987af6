package controlplane

import (
	"maps"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
)

// schedulerPort is the scheduler's port for health checks.
const schedulerPort = 10259

// schedulerPod returns the scheduler's static Pod, modeled on kubeadm 1.37 (GetStaticPodSpecs).
func schedulerPod(c *cluster.Cluster, h v1alpha1.Host, image string) corev1.Pod {
	const conf = kubernetesDir + "/" + schedulerConf
	extra := c.Scheduler.ExtraArgs
	endpoint := probeEndpoint(extra)
	flags := map[string]string{
		"bind-address": loopback, "leader-elect": "true",
		"kubeconfig": conf, "authentication-kubeconfig": conf, "authorization-kubeconfig": conf,
	}

	maps.Copy(flags, ownSchedulerFlags(c))
	return staticpod.Pod(corev1.Container{
		Name: scheduler, Image: image,
		Command:        staticpod.Command(scheduler, flags, extra),
		Resources:      staticpod.Requests(map[corev1.ResourceName]string{corev1.ResourceCPU: "100m"}),
		LivenessProbe:  endpoint.Liveness("/livez"),
		ReadinessProbe: endpoint.Readiness("/readyz"),
		StartupProbe:   endpoint.Startup("/livez"),
		Ports:          staticpod.Port(schedulerPort),
	}, component.OptionsOf(c, scheduler).Mounts(c, h, kubeconfig(schedulerConf)), nil)
}

// ownSchedulerFlags returns the scheduler flags that Kubewright sets and kubeadm does not.
func ownSchedulerFlags(c *cluster.Cluster) map[string]string {
	flags := hardened()
	maps.Copy(flags, metricsFlags(c))
	return flags
}
