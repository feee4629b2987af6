package extraargs

import "strings"

// kubeletFlags returns the flags that are refused for the kubelet. A flag overrides the configuration file, so they
// include the flags for the fields that Kubewright manages or that its plans read.
func kubeletFlags() (list []Flag) {
	for _, group := range []struct{ names, instead, why string }{
		{"hostname-override", "hosts[].name", ""},
		{"node-ip", "hosts[].internalAddresses", ""},
		{"node-labels", "hosts[].labels", ""},
		{"register-with-taints", "hosts[].taints", ""},
		{"register-node", "hosts[].roles", ""},
		{"cloud-provider", "cloudProvider", ""},
		{"root-dir", "kubelet.rootDir", ""},
		{"cluster-dns", "kubelet.clusterDNS", ""},
		{"max-pods", "kubelet.maxPods", ""},
		{"system-reserved", "kubelet.systemReserved", ""},
		{"kube-reserved", "kubelet.kubeReserved", ""},
		{"eviction-hard", "kubelet.evictionHard", ""},
		{"enforce-node-allocatable", "kubelet.enforceNodeAllocatable", ""},
		{"cluster-domain", "network.dnsDomain", ""},
		{"pod-cidr", "network.podRanges", ""},
		{"container-runtime-endpoint image-service-endpoint", "runtime.name", ""},
		{"config resolv-conf read-only-port container-log-max-* cpu-manager-policy* memory-manager-policy reserved-* " +
			"kube-reserved-cgroup system-reserved-cgroup", "kubelet.config", ""},
		{"kubeconfig bootstrap-kubeconfig rotate-*", "", OwnCredentials},
		{"cert-dir client-ca-file tls-cert-file tls-private-key-file", "", FixedPaths},
		{"enable-server address port healthz-*", "", FixedAddress},
		{"pod-manifest-path manifest-url*", "", StaticPodPath},
		{"anonymous-auth authentication-token-webhook authorization-mode", "", KubeletAccess},
		{"cgroup-driver", "", CgroupDriver},
	} {
		for name := range strings.FieldsSeq(group.names) {
			list = append(list, Flag{Name: name, RefusedFor: Kubelet, Instead: group.instead, Why: group.why})
		}
	}
	return list
}
