package container

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/facts"
)

// KubeletConfig names the runtime that a machine uses, and CrictlConfig does before there is a kubelet.
const (
	KubeletConfig = "/var/lib/kubelet/config.yaml"
	CrictlConfig  = "/etc/crictl.yaml"
)

// NamedIn is the name of the runtime whose endpoint stands in one of those files; empty if there is none.
func NamedIn(config []byte) string {
	words := strings.Fields(string(config))
	for _, r := range facts.ContainerRuntimes() {
		if slices.Contains(words, r.Endpoint()) {
			return r.Name
		}
	}
	return ""
}
