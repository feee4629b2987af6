package v1alpha1

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/kubewright/kubewright/internal/base/words"
)

const pkiDir = "/etc/kubernetes/pki/"

// removeRedundantSettings deletes the managed flags and configuration fields that the file sets to Kubewright's own
// value, so that they are neither refused nor written to hosts. c must have its defaults filled in.
func (c *Cluster) removeRedundantSettings() {
	removeFlags(c.Etcd.ExtraArgs, c.ownEtcdFlags())
	removeFlags(c.APIServer.ExtraArgs, c.ownAPIServerFlags())
	removeFlags(c.ControllerManager.ExtraArgs, c.ownControllerManagerFlags())
	removeFlags(c.Scheduler.ExtraArgs, leaderFlags("scheduler", 10259))
	removeFields(c.Kubelet.Config, "", c.ownKubeletFields())
	removeFields(c.KubeProxy.Config, "", c.ownKubeProxyFields())
}

func removeFlags(args, managed map[string]string) {
	for name, value := range args {
		if managed[name] == "" {
			continue
		}
		isBool := managed[name] == "true" || managed[name] == "false"
		if b, err := strconv.ParseBool(value); err == nil && isBool {
			value = strconv.FormatBool(b)
		}
		if value == managed[name] {
			delete(args, name)
		}
	}
}

// removeFields deletes the fields of config that equal their entry in own, which is keyed by field path.
func removeFields(config map[string]any, path string, own map[string]any) {
	for name, value := range config {
		if ours, managed := own[join(path, name)]; managed && equalJSON(value, ours) {
			delete(config, name)
		} else if fields, nested := value.(map[string]any); nested {
			removeFields(fields, join(path, name), own)
		}
	}
}

func equalJSON(a, b any) bool {
	x, errX := json.Marshal(a)
	y, errY := json.Marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

// ownEtcdFlags returns the values that Kubewright gives to etcd's managed flags. A cluster file may repeat these values
// in extraArgs.
func (c *Cluster) ownEtcdFlags() map[string]string {
	const dir = pkiDir + "etcd/"
	flags := map[string]string{
		"data-dir":             c.Etcd.DataDir,
		"auto-compaction-mode": c.Etcd.CompactionMode, "auto-compaction-retention": c.Etcd.CompactionRetention,
		"client-cert-auth": "true", "peer-client-cert-auth": "true",
		"auto-tls": "false", "peer-auto-tls": "false", "force-new-cluster": "false",
		"cert-file": dir + "server.crt", "key-file": dir + "server.key", "trusted-ca-file": dir + "ca.crt",
		"peer-cert-file": dir + "peer.crt", "peer-key-file": dir + "peer.key", "peer-trusted-ca-file": dir + "ca.crt",
	}

	// The quota is not validated yet. The pattern excludes exponents, which can take very long to parse.
	if quantityForm().MatchString(c.Etcd.Quota) {
		if quota, err := resource.ParseQuantity(c.Etcd.Quota); err == nil {
			flags["quota-backend-bytes"] = strconv.FormatInt(quota.Value(), 10)
		}
	}
	return flags
}

// ownAPIServerFlags returns the values that Kubewright gives to the managed flags of kube-apiserver. A cluster file may
// repeat these values in extraArgs.
func (c *Cluster) ownAPIServerFlags() map[string]string {
	flags := map[string]string{
		"secure-port":                        strconv.Itoa(c.APIServer.Port),
		"service-cluster-ip-range":           strings.Join(c.Network.ServiceRanges, ","),
		"enable-bootstrap-token-auth":        "true",
		"client-ca-file":                     pkiDir + "ca.crt",
		"tls-cert-file":                      pkiDir + "apiserver.crt",
		"tls-private-key-file":               pkiDir + "apiserver.key",
		"kubelet-certificate-authority":      pkiDir + "ca.crt",
		"kubelet-client-certificate":         pkiDir + "apiserver-kubelet-client.crt",
		"kubelet-client-key":                 pkiDir + "apiserver-kubelet-client.key",
		"service-account-key-file":           pkiDir + "sa.pub",
		"service-account-signing-key-file":   pkiDir + "sa.key",
		"proxy-client-cert-file":             pkiDir + "front-proxy-client.crt",
		"proxy-client-key-file":              pkiDir + "front-proxy-client.key",
		"requestheader-client-ca-file":       pkiDir + "front-proxy-ca.crt",
		"requestheader-allowed-names":        "front-proxy-client",
		"requestheader-username-headers":     "X-Remote-User",
		"requestheader-group-headers":        "X-Remote-Group",
		"requestheader-extra-headers-prefix": "X-Remote-Extra-",
	}

	if e := c.Etcd.External; e.Wanted() {
		flags["etcd-servers"] = strings.Join(e.Endpoints, ",")
		flags["etcd-prefix"] = e.Prefix
	} else {
		flags["etcd-prefix"] = "/registry"
		flags["etcd-cafile"] = pkiDir + "etcd/ca.crt"
		flags["etcd-certfile"] = pkiDir + "apiserver-etcd-client.crt"
		flags["etcd-keyfile"] = pkiDir + "apiserver-etcd-client.key"
	}

	if !c.Audit.Disabled {
		flags["audit-log-path"] = "/var/log/kubernetes/audit/audit.log"
		flags["audit-log-maxage"] = strconv.Itoa(c.Audit.MaxAge)
		flags["audit-log-maxbackup"] = strconv.Itoa(c.Audit.MaxBackup)
		flags["audit-log-maxsize"] = strconv.Itoa(c.Audit.MaxSize)
	}
	return flags
}

// leaderFlags returns the managed flags that the scheduler and the controller manager share.
func leaderFlags(program string, port int) map[string]string {
	kubeconfig := fmt.Sprintf("/etc/kubernetes/%s.conf", program)
	return map[string]string{
		"leader-elect": "true", "secure-port": strconv.Itoa(port),
		"kubeconfig": kubeconfig, "authentication-kubeconfig": kubeconfig, "authorization-kubeconfig": kubeconfig,
	}
}

// ownControllerManagerFlags returns the values that Kubewright gives to the managed flags of kube-controller-manager. A
// cluster file may repeat these values in extraArgs.
func (c *Cluster) ownControllerManagerFlags() map[string]string {
	flags := leaderFlags("controller-manager", 10257)
	flags["cluster-name"] = c.Name
	flags["cloud-provider"] = c.CloudProvider
	flags["allocate-node-cidrs"] = "true"
	flags["cluster-cidr"] = strings.Join(c.Network.PodRanges, ",")
	flags["service-cluster-ip-range"] = strings.Join(c.Network.ServiceRanges, ",")
	flags["client-ca-file"] = pkiDir + "ca.crt"
	flags["root-ca-file"] = pkiDir + "ca.crt"
	flags["cluster-signing-cert-file"] = pkiDir + "ca.crt"
	flags["cluster-signing-key-file"] = pkiDir + "ca.key"
	flags["requestheader-client-ca-file"] = pkiDir + "front-proxy-ca.crt"
	flags["service-account-private-key-file"] = pkiDir + "sa.key"

	for _, r := range c.Network.PodRanges {
		flag := "node-cidr-mask-size-ipv4"
		mask := strconv.Itoa(c.Network.NodeMask)
		if strings.Contains(r, ":") {
			flag = "node-cidr-mask-size-ipv6"
			mask = strconv.Itoa(c.Network.NodeMaskIPv6)
		}
		flags[flag] = mask
		if len(c.Network.PodRanges) == 1 { // only a single-stack cluster may use the flag without an IP family
			flags["node-cidr-mask-size"] = mask
		}
	}
	return flags
}

// ownKubeletFields returns the values that Kubewright gives to the managed fields of the kubelet's configuration, by
// field path. A cluster file may repeat these values in kubelet.config.
func (c *Cluster) ownKubeletFields() map[string]any {
	k := c.Kubelet
	fields := map[string]any{
		"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
		"clusterDomain": c.Network.DNSDomain, "maxPods": k.MaxPods,
		"systemReserved": k.SystemReserved, "kubeReserved": k.KubeReserved, "evictionHard": k.EvictionHard,
		"registerNode": true, "staticPodPath": "/etc/kubernetes/manifests", "cgroupDriver": "systemd",
		"authentication.anonymous":       map[string]bool{"enabled": false},
		"authentication.webhook.enabled": true, "authorization.mode": "Webhook",
		"rotateCertificates": true, "serverTLSBootstrap": true,
		"enableServer": true, "address": "0.0.0.0", "port": 10250,
		"healthzBindAddress": "127.0.0.1", "healthzPort": 10248,
	}

	// These values hold only without a separate kubelet CA, a DNS cache or another runtime, respectively.
	if c.Certificates.Authorities.Kubelet == (Authority{}) {
		fields["authentication.x509"] = map[string]string{"clientCAFile": pkiDir + "ca.crt"}
	}
	if !c.Addons.NodeLocalDNS.Enabled {
		fields["clusterDNS"] = c.clusterDNS()
	}
	if used := c.runtimesInUse(); len(used) == 1 && used[Containerd] {
		fields["containerRuntimeEndpoint"] = "unix:///run/containerd/containerd.sock"
	}
	return fields
}

// clusterDNS returns kubelet.clusterDNS, or its default: the addresses of CoreDNS.
func (c *Cluster) clusterDNS() []string {
	if len(c.Kubelet.ClusterDNS) > 0 {
		return c.Kubelet.ClusterDNS
	}
	return words.Strings(c.DNSServiceAddresses())
}

func (c *Cluster) ownKubeProxyFields() map[string]any {
	return map[string]any{
		"apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration",
		"mode": c.KubeProxy.Mode, "clusterCIDR": strings.Join(c.Network.PodRanges, ","),
		"clientConnection.kubeconfig": "/var/lib/kube-proxy/kubeconfig.conf",
		"healthzBindAddress":          "0.0.0.0:10256", "metricsBindAddress": c.KubeProxy.MetricsBindAddress(),
	}
}
