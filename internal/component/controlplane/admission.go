package controlplane

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const (
	// admissionFile avoids the name admission.yaml, which guides commonly suggest for a user's own file.
	admissionFile = kubernetesDir + "/kubewright-admission.yaml"
	pluginsFlag   = "enable-admission-plugins"
)

// admissionPlugins returns the admission plugins to enable in addition to the defaults. An API server fails to start if
// a plugin is both enabled and disabled, or if EventRateLimit has no configuration.
func admissionPlugins(c *cluster.Cluster) string {
	a := c.Cluster.APIServer
	plugins := []string{"NodeRestriction"}
	if !a.OwnAdmission() {
		plugins = append(plugins, "EventRateLimit")
	}
	return strings.Join(slices.DeleteFunc(plugins, func(name string) bool {
		return staticpod.Has(a.ExtraArgs["disable-admission-plugins"], name)
	}), ",")
}

const admissionConfig = files.Header + `: change apiServer in the cluster file.
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
- name: PodSecurity
  configuration:
    apiVersion: pod-security.admission.config.k8s.io/v1
    kind: PodSecurityConfiguration
    defaults: {enforce: %s, warn: %s, audit: %[2]s}
    exemptions:
      namespaces: ["%s"]
- name: EventRateLimit
  configuration:
    apiVersion: eventratelimit.admission.k8s.io/v1alpha1
    kind: Configuration
    limits:
    - {type: Namespace, qps: %d, burst: %d}
`

// admissionFiles returns the admission configuration file, or nil if the user supplies one.
func admissionFiles(c *cluster.Cluster) []files.File {
	a := c.Cluster.APIServer
	if a.OwnAdmission() {
		return nil
	}
	// API servers reject duplicate namespaces.
	exempt := slices.Compact(slices.Sorted(slices.Values(
		append([]string{"kube-flannel", "kube-system"}, a.PodSecurity.ExemptNamespaces...))))
	return []files.File{files.NewFile(admissionFile, fmt.Sprintf(admissionConfig, a.PodSecurity.Enforce,
		a.PodSecurity.Warn, strings.Join(exempt, `", "`), a.EventRateLimit, 10*a.EventRateLimit))}
}
