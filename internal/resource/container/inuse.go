package container

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// The files that name a machine's container runtime. CrictlConfig is used until the kubelet is configured.
const (
	kubeletConfig = "/var/lib/kubelet/config.yaml"
	CrictlConfig  = "/etc/crictl.yaml"
)

// InUse returns the name of the machine's container runtime, or "" if Kubewright has not set one up. It looks for the
// runtime's endpoint in the kubelet's configuration, and then in crictl's. The read function must return nothing for a
// missing file.
func InUse(read func(path string) []byte) string {
	var configs [][]byte
	if len(read(facts.KubeletVersionFile)) > 0 { // otherwise the configuration is from an earlier installation
		configs = append(configs, read(kubeletConfig))
	}
	if config := read(CrictlConfig); bytes.HasPrefix(config, []byte(files.Mark)) {
		configs = append(configs, config)
	}

	for _, config := range configs {
		words := strings.Fields(string(config))
		for _, r := range facts.ContainerRuntimes() {
			if slices.Contains(words, r.Endpoint()) {
				return r.Name
			}
		}
	}
	return ""
}

// Foreign returns the name of the container runtime on a node that kubeadm set up, or "" if it is unknown.
func Foreign(read func(path string) []byte) string {
	setting := regexp.MustCompile(
		`(?m)^[^#\n]*(?:container-runtime-endpoint|containerRuntimeEndpoint)[=: "']+([\w:/.-]+)`)
	for _, file := range []string{"/etc/default/kubelet", "/etc/sysconfig/kubelet", resource.KubeletFlags,
		kubeletConfig} {
		if match := setting.FindSubmatch(read(file)); match != nil {
			return RuntimeAt(string(match[1]))
		}
	}
	return ""
}

// RuntimeAt returns the name of the runtime whose standard endpoint is given in any spelling, or "".
func RuntimeAt(endpoint string) string {
	socket := strings.TrimPrefix(strings.TrimPrefix(endpoint, "unix://"), "/var")
	return lists.First(facts.ContainerRuntimes(),
		func(r facts.ContainerRuntime) bool { return r.Socket == socket }).Name
}
