package runtime

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// selinuxLabels returns the resource that labels existing binaries and directories, if containers are confined. It
// must precede the runtime's unit, because a process gets its domain from the label of its binary when it starts.
func selinuxLabels(in component.Context, h v1alpha1.Host) []resource.Resource {
	var labels kernel.SELinuxLabels
	for _, p := range component.LabelledPaths(in, h) {
		labels.Paths = append(labels.Paths, p.Path)
	}
	if len(labels.Paths) == 0 || in.Hosts[h.Name].SELinux == "" { // host preparation blocks a host without SELinux
		return nil
	}
	return []resource.Resource{labels}
}
