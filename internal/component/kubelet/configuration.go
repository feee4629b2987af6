package kubelet

import (
	"fmt"
	"maps"

	"golang.org/x/mod/semver"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/kubeyaml"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// configuration returns the content of config.yaml, a KubeletConfiguration (kubelet.config.k8s.io/v1beta1).
func configuration(in component.Context, h v1alpha1.Host, f facts.Host) (string, error) {
	generated := common(in.Cluster, h)
	maps.Copy(generated, hostSettings(f))
	generated["containerRuntimeEndpoint"] = in.Runtime(h).Endpoint() // kubeadm takes it from instance-config.yaml
	adaptToVersion(generated, semver.MajorMinor(in.Bundle.Kubernetes), in.Cluster.RuntimeOf(h))
	if reportsCgroupDriver(in.Cluster.RuntimeOf(h)) {
		delete(generated, "cgroupDriver") // upstream is going to reject the field
	}
	maps.Copy(generated, enforcement(in.Cluster, h))
	maps.Copy(generated, shutdownDefaults(in.Cluster.KubeletOf(h).Config))

	// Pods query the node-local DNS cache first. This setting is not in the function common, whose result is shared
	// with nodes joined by kubeadm, which have no cache.
	if cache := in.Cluster.DNSCacheAddress(); cache.IsValid() {
		generated["clusterDNS"] = append([]string{cache.String()}, in.Cluster.ClusterDNS()...)
	}

	merged := kubeyaml.Merge(generated, in.Cluster.KubeletOf(h).Config)
	if in.Cluster.Standalone(h) {
		merged = standaloneConfig(merged)
	}
	if in.Keys.HasKubeletCA(rotation.Trusting) { // a separate CA signs the API servers' client certificates
		ca := map[string]any{"clientCAFile": rotation.Kubelet.Path()}
		merged = kubeyaml.Merge(merged, map[string]any{"authentication": map[string]any{"x509": ca}})
	}
	return marshalConfig(merged)
}

// adaptToVersion changes the settings that depend on the minor version of the kubelet, such as "v1.37".
func adaptToVersion(config map[string]any, minor string, runtime v1alpha1.Runtime) {
	// cri-dockerd's exec and attach URLs have no scheme, and the kubelet's WebSocket translator would assume HTTPS. In
	// 1.38 the gate is locked, and the bundle's cri-dockerd returns complete URLs.
	if runtime.Name == v1alpha1.Docker && (minor == "v1.36" || minor == "v1.37") {
		config["featureGates"] = map[string]any{"ExtendWebSocketsToKubelet": false}
	}
}

// reportsCgroupDriver reports whether the kubelet can take its cgroup driver from the runtime (KEP-4033). A CRI-O that
// the user installs may be too old for that. With Docker, the answer comes from the bundle's cri-dockerd.
func reportsCgroupDriver(runtime v1alpha1.Runtime) bool {
	return runtime.Name != v1alpha1.CRIO || !runtime.External()
}

// Configuration returns the settings without those of pools, as kubeadm stores them in the kubelet-config ConfigMap
// for "kubeadm join".
func Configuration(c *cluster.Cluster) (string, error) {
	return marshalConfig(kubeyaml.Merge(common(c, v1alpha1.Host{}), c.Cluster.Kubelet.Config))
}

func marshalConfig(config map[string]any) (string, error) {
	b, err := yaml.Marshal(config)
	if err != nil {
		return "", fmt.Errorf("cannot encode the KubeletConfiguration: %w", err)
	}
	return string(b), nil
}

// common returns the settings that kubeadm 1.37 writes (kubeletConfig.Default in
// cmd/kubeadm/app/componentconfigs/kubelet.go), without fields that have their default value, plus the settings from
// the cluster file.
func common(c *cluster.Cluster, h v1alpha1.Host) map[string]any {
	k := c.KubeletOf(h)
	config := map[string]any{
		"apiVersion": "kubelet.config.k8s.io/v1beta1",
		"kind":       "KubeletConfiguration",
		"authentication": map[string]any{
			"anonymous": map[string]any{"enabled": false},
			"webhook":   map[string]any{"enabled": true},
			"x509":      map[string]any{"clientCAFile": credential.PKIDir + "/ca.crt"},
		},
		"authorization":      map[string]any{"mode": "Webhook"},
		"cgroupDriver":       "systemd",
		"clusterDNS":         c.ClusterDNS(),
		"clusterDomain":      c.Network.DNSDomain,
		"healthzBindAddress": "127.0.0.1",
		"healthzPort":        10248,
		"rotateCertificates": true,
		"staticPodPath":      staticpod.Dir,
		// With kubeadm, kubelets use self-signed serving certificates, which clients cannot verify.
		"serverTLSBootstrap": true,
		"tlsCipherSuites":    component.CipherSuites(),
		"maxPods":            k.MaxPods,
		// A host that is a container cannot turn swap off, and a service may enable swap at boot.
		"failSwapOn": false,
	}

	for name, values := range map[string]map[string]string{
		"systemReserved": k.SystemReserved, "kubeReserved": k.KubeReserved,
		"evictionHard": k.EvictionHard,
	} {
		if len(values) > 0 {
			config[name] = values
		}
	}

	if len(k.EvictionHard) > 0 {
		config["mergeDefaultEvictionSettings"] = true // unlisted eviction signals keep their default thresholds
	}
	if *c.PreparationOf(h).Swap {
		// Swap stays available to processes outside Pods. Pods can use it with swapBehavior: LimitedSwap.
		config["memorySwap"] = map[string]any{"swapBehavior": "NoSwap"}
	}
	return config
}

// hostSettings returns the settings that depend on the host.
func hostSettings(f facts.Host) map[string]any {
	config := map[string]any{}
	if f.Cgroup == 1 {
		config["failCgroupV1"] = false // the kubelet rejects cgroup v1 by default since 1.35
	}
	if !f.RaisePriority {
		config["oomScoreAdj"] = 0 // otherwise the kubelet retries setting -999 forever
	}

	if f.Resolver {
		// /etc/resolv.conf points to a loopback address, so Pods would query themselves (mutateResolverConfig in
		// cmd/kubeadm/app/componentconfigs/kubelet_unix.go).
		config["resolvConf"] = facts.ResolvedConf
	}
	if f.DNS.NeedsPodsResolvConf() {
		config["resolvConf"] = facts.PodsResolvConf
	}
	return config
}

// standaloneConfig adapts a configuration for a standalone kubelet, which has no API server for authentication and
// authorization. The kubelet listens only on loopback and authorizes any client with a certificate from the cluster CA.
// (kubeadm's guide requires no certificate at all:
// https://kubernetes.io/docs/setup/production-environment/tools/kubeadm/setup-ha-etcd-with-kubeadm/.) It uses a
// self-signed serving certificate, because it cannot request one.
func standaloneConfig(config map[string]any) map[string]any {
	config = maps.Clone(config)
	for _, field := range []string{"authentication", "authorization", "clusterDNS", "clusterDomain",
		"rotateCertificates", "serverTLSBootstrap"} {
		delete(config, field)
	}

	maps.Copy(config, map[string]any{
		"address": "127.0.0.1",
		"authentication": map[string]any{
			"anonymous": map[string]any{"enabled": false},
			"webhook":   map[string]any{"enabled": false},
			"x509":      map[string]any{"clientCAFile": credential.PKIDir + "/ca.crt"},
		},
		"authorization": map[string]any{"mode": "AlwaysAllow"},
		"enableServer":  true,
		"readOnlyPort":  0,
	})
	return config
}
