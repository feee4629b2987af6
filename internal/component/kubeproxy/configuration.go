package kubeproxy

import (
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/kubeyaml"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
)

// configuration returns the KubeProxyConfiguration (kubeproxy.config.k8s.io/v1alpha1) as YAML. It matches kubeadm's,
// without fields that have their default value.
func configuration(in component.Context) (string, error) {
	config := map[string]any{
		"apiVersion":       "kubeproxy.config.k8s.io/v1alpha1",
		"kind":             "KubeProxyConfiguration",
		"bindAddress":      bindAddress(in.Cluster),
		"clientConnection": map[string]any{"kubeconfig": "/var/lib/kube-proxy/kubeconfig.conf"},
		"clusterCIDR":      strings.Join(in.Cluster.Network.PodRanges, ","),
		"mode":             in.Cluster.ProxyMode(),
	}

	if k := in.Cluster.KubeProxy; k.MetricsAddress != "" {
		config["metricsBindAddress"] = k.MetricsBindAddress()
	}
	if anySharedKernel(in) {
		// A host that shares its kernel cannot set conntrack limits and timeouts, and kube-proxy would fail to start.
		// All nodes use one configuration, so these settings are left unchanged on every node.
		config["conntrack"] = map[string]any{"maxPerCore": 0, "tcpEstablishedTimeout": "0s",
			"tcpCloseWaitTimeout": "0s"}
	}

	b, err := yaml.Marshal(kubeyaml.Merge(config, in.Cluster.KubeProxy.Config))
	if err != nil {
		return "", fmt.Errorf("cannot encode the KubeProxyConfiguration: %w", err)
	}
	return string(b), nil
}

// bindAddress returns the wildcard address of the primary IP family.
func bindAddress(c *cluster.Cluster) string {
	if len(c.Network.PodRanges) > 0 && strings.Contains(c.Network.PodRanges[0], ":") {
		return "::"
	}
	return "0.0.0.0"
}

// anySharedKernel reports whether any reachable node is a container. Unreachable nodes are ignored, because a cluster
// that has containers as nodes usually has several, so another one answers.
func anySharedKernel(in component.Context) bool {
	return slices.ContainsFunc(in.Cluster.Nodes(), func(h v1alpha1.Host) bool { return in.Hosts[h.Name].Container })
}

// kubeconfig returns kube-proxy's kubeconfig, which uses the cluster endpoint and the Pod's service account token.
func kubeconfig(c *cluster.Cluster) string {
	return `apiVersion: v1
kind: Config
clusters:
- cluster:
    certificate-authority: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
    server: ` + c.EndpointURL() + `
  name: default
contexts:
- context:
    cluster: default
    namespace: default
    user: default
  name: default
current-context: default
users:
- name: default
  user:
    tokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
`
}
