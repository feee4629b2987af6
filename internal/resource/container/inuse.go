package container

import (
	"bytes"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// The files that name a machine's container runtime. CrictlConfig is used until the kubelet is configured.
const (
	kubeletConfig = "/var/lib/kubelet/config.yaml"
	CrictlConfig  = "/etc/crictl.yaml"
)

// InUse returns the name of the machine's container runtime, or "" if Kubewright has not set one up. The read function
// must return nothing for a missing file.
func InUse(read func(path string) []byte) string {
	var configs [][]byte
	if len(read(facts.KubeletVersionFile)) > 0 { // otherwise it is left over from an earlier installation
		configs = append(configs, read(kubeletConfig))
	}
	if config := read(CrictlConfig); bytes.HasPrefix(config, []byte("# Kubewright wrote this")) {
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
