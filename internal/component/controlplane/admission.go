package controlplane

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/staticpod"
)

const (
	// admissionFile is not admission.yaml, which guides tell users to call theirs.
	admissionFile = kubernetesDir + "/kubewright-admission.yaml"
	pluginsFlag   = "enable-admission-plugins"
)

// admissionPlugins are those that are not on by themselves. No API server starts that is told to switch one both on and
// off, or that has EventRateLimit without a configuration.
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

const admissionConfig = `# Kubewright wrote this, and writes it again when it is changed here: change apiServer in the cluster file.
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

// admissionFiles is the configuration of admission plugins, unless there is one of the user's.
func admissionFiles(c *cluster.Cluster) []files.File {
	a := c.Cluster.APIServer
	if a.OwnAdmission() {
		return nil
	}
	// API servers refuse a name that stands twice.
	exempt := slices.Compact(slices.Sorted(slices.Values(
		append([]string{"kube-flannel", "kube-system"}, a.PodSecurity.ExemptNamespaces...))))
	return []files.File{files.NewFile(admissionFile, fmt.Sprintf(admissionConfig, a.PodSecurity.Enforce,
		a.PodSecurity.Warn, strings.Join(exempt, `", "`), a.EventRateLimit, 10*a.EventRateLimit))}
}
