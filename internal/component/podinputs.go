package component

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Inputs returns the resource that restarts the program's static Pod when its files change although its manifest does
// not. The argument runs is the probe of that manifest.
func (o Options) Inputs(c *cluster.Cluster, h v1alpha1.Host, pod corev1.Pod, runs resource.Probe) container.PodInputs {
	r := container.InputsOf(pod)
	r.Digest = runs.(container.StaticPodRuns).Digest
	for _, required := range o.Required(c, h, pod.Name) {
		r.HostFiles = append(r.HostFiles, required.(files.Required).Path)
	}
	// With these flags, the API server verifies other servers against the host's CAs.
	if slices.ContainsFunc([]string{"oidc-issuer-url", "authentication-config"},
		func(flag string) bool { return o.Args[flag] != "" }) {
		r.HostFiles = append(r.HostFiles, resource.TrustStores()...)
	}
	_, users := o.reads(c, h)
	for _, f := range users {
		r.RestartOn = append(r.RestartOn, f.ID())
	}
	return r
}
