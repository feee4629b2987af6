package fromcluster

import (
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// The files in which users set KUBELET_EXTRA_ARGS.
const (
	debianKubeletFlags = "/etc/default/kubelet"
	rpmKubeletFlags    = "/etc/sysconfig/kubelet"
)

// kubelet adds the settings from the kubelet's unit and configuration file. It omits those that an adoption need not
// keep, and spells out some defaults so that a change to them is noticed.
func (r *reader) kubelet() {
	r.unit(kubeletUnit)
	r.setDefault(kubeletUnit, resource.DefaultKubeletRoot, "--root-dir")
	r.remove(kubeletUnit, func(s setting) bool {
		// --pod-infra-container-image has no effect. Labels and taints matter only when a Node registers.
		return oneOf(s.leaf(), "--pod-infra-container-image --node-labels --register-with-taints") ||
			isContainerdSocket(s.value)
	})

	// Many installation guides set these, but --cgroup-driver repeats the configuration file, and no program reads
	// KUBE_PROXY_MODE.
	r.remove(kubeletUnit, func(s setting) bool {
		return (s.flag() == "cgroup-driver" && s.value == "systemd") || s.field() == "Environment.KUBE_PROXY_MODE"
	})
	config := r.document(r.text(kubeletUnit, "--config"), unmarshalYAML)
	r.flatten(kubeletConfig, config)
	r.remove(kubeletConfig, func(s setting) bool {
		// kubeadm writes zeros for the fields that are not set. A zero in evictionSoftGracePeriod and an empty
		// resolvConf have a meaning, so they stay.
		return (s.value == "0s" && s.path[0] != "evictionSoftGracePeriod") ||
			(s.value == "" && s.leaf() != "resolvConf") ||
			(s.path[0] == "logging" && isZero(s.value)) ||
			isContainerdSocket(s.value) ||
			oneOf(s.field(), "serverTLSBootstrap registerWithTaints")
	})
	// After the adoption, containerd reports this driver to the kubelet.
	r.remove(kubeletConfig, func(s setting) bool { return s.field() == "cgroupDriver" && s.value == "systemd" })

	for field, value := range map[string]any{"address": "0.0.0.0", "port": 10250, "enableServer": true,
		"registerNode": true} {
		r.setDefault(kubeletConfig, value, field)
	}

	if len(objectAt(config, "evictionHard")) > 0 { // Kubewright's default would add thresholds
		r.setDefault(kubeletConfig, false, "mergeDefaultEvictionSettings")
	}
}

func isContainerdSocket(value any) bool {
	text, _ := value.(string)
	return strings.TrimPrefix(strings.TrimPrefix(text, "unix://"), "/var") == "/run/containerd/containerd.sock"
}
