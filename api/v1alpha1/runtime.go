package v1alpha1

import "cmp"

// The container runtimes.
const (
	Containerd = "containerd"
	CRIO       = "cri-o"
	Docker     = "docker"
)

// CRIORuntime holds settings that apply only to hosts whose runtime is cri-o.
type CRIORuntime struct {
	// External uses a CRI-O that you install, configure and upgrade. Hosts also need skopeo. By default, CRI-O is
	// installed from the bundle.
	External bool `json:"external,omitempty"`
}

// External reports whether the user installs and configures the runtime.
func (r Runtime) External() bool {
	return (r.Name == Docker && r.Docker.External) || (r.Name == CRIO && r.CRIO.External)
}

// defaultRoot returns a runtime's standard data directory.
func defaultRoot(runtime string) string {
	switch runtime {
	case CRIO:
		return "/var/lib/crio"
	case Docker:
		return "/var/lib/docker"
	}
	return "/var/lib/containerd"
}

// RuntimeOf returns the runtime settings for a host: those of its pool or the cluster, with the host's overrides.
func (c *Cluster) RuntimeOf(h Host) Runtime {
	r := c.Runtime
	if p := c.PoolOf(h); p != nil {
		r = p.Runtime
	}
	r.Name = cmp.Or(r.Name, Containerd)
	if h.Runtime.Name != "" && h.Runtime.Name != r.Name {
		r.Name = h.Runtime.Name
		// The inherited root directory belongs to the runtime that the host has replaced. If the host replaces its
		// pool's runtime with the cluster's, it gets the cluster's directory, and otherwise the default.
		r.Root = ""
		if r.Name == cmp.Or(c.Runtime.Name, Containerd) {
			r.Root = c.Runtime.Root
		}
	}
	r.Root = cmp.Or(h.Runtime.Root, r.Root, defaultRoot(r.Name))
	return r
}

// topLevelRuntime returns the runtime settings for a host that has no pool and no overrides.
func (c *Cluster) topLevelRuntime() Runtime { return c.RuntimeOf(Host{}) }

// checkHostRuntimes validates the runtime section of each host that has one.
func (v *validation) checkHostRuntimes(c *Cluster) {
	for i, h := range v.hosts {
		// The hosts of a range share one field path and their settings, so check only the first.
		if h.Runtime == (HostRuntime{}) || (i > 0 && v.fields[i] == v.fields[i-1]) {
			continue
		}
		field, runtime := v.fields[i]+".runtime", c.RuntimeOf(h)
		oneOf(v, field+".name", h.Runtime.Name, "containerd", "cri-o", "docker")
		if h.Runtime.Root != "" {
			v.checkDedicatedDirectory(field+".root", runtime.Root, defaultRoot(runtime.Name))
		}

		for _, dir := range []string{c.Etcd.DataDir, c.Etcd.Events.DataDir} {
			if dir != "" && directoriesOverlap(dir, runtime.Root) && !v.hasProblem(field+".root") {
				v.reject(field+".root", "a separate directory", "%s overlaps with the etcd data directory %s",
					runtime.Root, dir)
			}
		}
	}
}
