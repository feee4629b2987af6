package container

import (
	"bytes"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/facts"
)

// kubeletConfig names the runtime that a machine uses, and CrictlConfig does before there is a kubelet.
const (
	kubeletConfig = "/var/lib/kubelet/config.yaml"
	CrictlConfig  = "/etc/crictl.yaml"
)

// InUse is the name of that runtime; empty if Kubewright set up none. Read gives nothing for a missing file.
func InUse(read func(path string) []byte) string {
	var configs [][]byte
	if len(read(facts.KubeletVersionFile)) > 0 { // otherwise it is of an earlier life of the machine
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
