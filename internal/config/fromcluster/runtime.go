package fromcluster

import (
	"cmp"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/probe/survey"
)

// The areas of settings that only hosts with CRI-O or Docker have. The paths in runtimeChoice are fields of runtime.
const (
	runtimeChoice  = "container runtime"
	criDockerdUnit = "cri-docker.service"
)

// criDockerdDefaults lists the defaults of flags that guides spell out.
const criDockerdDefaults = "cni-bin-dir=/opt/cni/bin cni-conf-dir=/etc/cni/net.d cni-cache-dir=/var/lib/cni/cache " +
	"docker-endpoint=unix:///var/run/docker.sock cri-dockerd-root-directory=/var/lib/cri-dockerd"

// runtime adds the settings of the runtime that the kubelet uses. CRI-O and Docker stay the user's, so none of their
// settings can be lost.
func (r *reader) runtime() {
	name := container.Foreign(func(path string) []byte { return []byte(r.file(path)) })
	if name == "" || name == v1alpha1.Containerd {
		r.containerd()
		return
	}

	// The runtime's name implies its socket, so remove the settings for the socket.
	r.take(kubeletUnit, "--container-runtime-endpoint")
	r.take(kubeletConfig, "containerRuntimeEndpoint")
	r.set(runtimeChoice, name, "name")
	r.set(runtimeChoice, true, sectionOf(name), "external")
	if name == v1alpha1.Docker {
		r.unit(criDockerdUnit)
		// Of cri-dockerd, keep only the flags that the user chose. The rest of its unit does not affect containers.
		r.remove(criDockerdUnit, func(s setting) bool {
			return s.flag() == "" || oneOf(s.flag(), "container-runtime-endpoint pod-infra-container-image") ||
				oneOf(s.flag()+"="+r.text(s.area, s.path...), criDockerdDefaults)
		})
	}
}

// sectionOf returns the name of a runtime's own section in the cluster file.
func sectionOf(runtime string) string { return strings.ReplaceAll(runtime, "-", "") }

func (h host) runtime() string {
	return cmp.Or(h.settings.text(runtimeChoice, "name"), v1alpha1.Containerd)
}

// replacedUnits returns the units that will start programs from the bundle.
func (h host) replacedUnits() []string {
	if h.runtime() == v1alpha1.CRIO {
		return []string{kubeletUnit}
	}
	return []string{kubeletUnit, facts.RuntimeNamed(h.runtime()).Unit}
}

// programOf returns the name of the program that one of those units starts.
func programOf(unit string) string {
	if unit == criDockerdUnit {
		return "cri-dockerd"
	}
	return strings.TrimSuffix(unit, ".service")
}

// checkRuntime reports whether the cluster file keeps a host's container runtime, and refuses the host otherwise.
func (c *checker) checkRuntime(h v1alpha1.Host, n survey.Node) bool {
	current, want := c.hosts[h.Name], c.file.RuntimeOf(h)
	switch name := current.runtime(); {
	case !strings.HasPrefix(n.Runtime, name+":"): // a Node reports its runtime as NAME://VERSION
		c.refuse(h.Name, "the container runtime is "+n.Runtime+", which is unknown or has an unusual socket",
			"Use containerd, CRI-O or cri-dockerd with its standard socket")
	case want.Name != name:
		c.refuse(h.Name, "the cluster file changes the container runtime", "Keep "+name+" until after the adoption")
	case name != v1alpha1.Containerd && !want.External():
		c.refuse(h.Name, "the cluster file replaces the host's "+name+" with the bundle's",
			"Set runtime."+sectionOf(name)+".external: true")
	default: // the runtime is kept, but the host may lack what Kubewright needs to use it
		if name == v1alpha1.Docker && readSettings(current.files, current.Details).binaries[criDockerdUnit] == "" {
			c.refuse(h.Name, "cannot find the unit of cri-dockerd", "Name it "+criDockerdUnit+", as its package does")
		}
		if name == v1alpha1.CRIO && !current.facts.CRIO.Skopeo {
			c.refuse(h.Name, "the host lacks skopeo, which loads images into CRI-O", "Install the package skopeo")
		}
		return true
	}
	return false
}
