package v1alpha1

import "cmp"

// The container runtimes.
const (
	Containerd = "containerd"
	CRIO       = "cri-o"
	Docker     = "docker"
)

// defaultRoot is the directory that a runtime has by itself.
func defaultRoot(runtime string) string {
	switch runtime {
	case CRIO:
		return "/var/lib/containers/storage"
	case Docker:
		return "/var/lib/docker"
	}
	return "/var/lib/containerd"
}

// RuntimeOf is the cluster's runtime with what a host overrides.
func (c *Cluster) RuntimeOf(h Host) Runtime {
	r := c.Runtime
	r.Name = cmp.Or(r.Name, Containerd)
	if h.Runtime.Name != "" && h.Runtime.Name != r.Name {
		r.Name, r.Root = h.Runtime.Name, ""
	}
	r.Root = cmp.Or(h.Runtime.Root, r.Root, defaultRoot(r.Name))
	return r
}
