package resource

import (
	"cmp"
	"strings"
)

// LikelyWriter names the programs that may have changed a resource, for messages about a change that does not last.
func LikelyWriter(id ID) string {
	return cmp.Or(KnownWriter(id), "a configuration management tool, a DaemonSet or an operator")
}

// KnownWriter names the programs that are known to change a resource. It returns "" if there are none.
func KnownWriter(id ID) string {
	for _, known := range []struct{ prefix, writer string }{
		{"/etc/cni/", "the CNI installer of a service mesh or network plugin, such as Istio's or Linkerd's"},
		{"/etc/containerd/certs.d", "an image cache, such as Spegel"},
		{"/etc/containerd/", runtimeInstaller},
		{"/etc/crio/", runtimeInstaller},
		{"/etc/docker/", runtimeInstaller},
	} {
		if strings.HasPrefix(id.Name, known.prefix) {
			return known.writer
		}
	}
	if id == (ID{Kind: "program", Name: "cni"}) {
		return "a DaemonSet that installs CNI plugins"
	}
	return ""
}

const runtimeInstaller = "the installer of a runtime handler, such as NVIDIA's container toolkit or kata-deploy"
