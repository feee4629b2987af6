package v1alpha1

import "fmt"

// RuntimeHandler is an alternative to runc, which Pods select with runtimeClassName.
type RuntimeHandler struct {
	// Name of the handler and of its RuntimeClass, a DNS label other than runc.
	Name string `json:"name"`
	// Binary is the path on the hosts of an OCI runtime that works like runc, such as /usr/bin/crun. Install it with
	// hostPreparation.packages. Set either binary or shim.
	Binary string `json:"binary,omitempty"`
	// Shim is the containerd runtime type of a runtime with its own shim, such as io.containerd.runsc.v1.
	Shim string `json:"shim,omitempty"`
}

const maxHandlers = 16

var shimName = lazyRegexp(`^[a-z0-9-]{1,63}(\.[a-z0-9-]{1,63}){1,7}$`)

func (v *validation) checkHandlers(list []RuntimeHandler) {
	if len(list) > maxHandlers {
		v.reject("runtime.handlers", fmt.Sprintf("at most %d", maxHandlers), "there are %d handlers", len(list))
		return
	}

	var names []string
	for i, h := range list {
		at := fmt.Sprintf("runtime.handlers[%d]", i)
		v.checkUniqueName(at+".name", h.Name, names)
		names = append(names, h.Name)
		switch {
		case h.Name == "runc":
			v.reject(at+".name", "another name", "runc is the default handler")
		case h.Binary != "" && h.Shim != "":
			v.reject(at, "only one of them", "binary and shim are both set")
		case h.Shim == "" && !isCleanAbsPath(h.Binary):
			v.wrongOrMissing(at+".binary", h.Binary, "an absolute path such as /usr/bin/crun, or a shim")
		}
		v.matches(at+".shim", h.Shim, shimName, "a runtime type such as io.containerd.runsc.v1")
	}
}

// checkHostCombinations rejects settings that conflict only with the runtime of a particular host.
func (v *validation) checkHostCombinations(c *Cluster) {
	for i, h := range v.hosts {
		if i > 0 && v.fields[i] == v.fields[i-1] {
			continue
		}
		field, r := v.fields[i]+".runtime", c.RuntimeOf(h)
		if h.Runtime != (HostRuntime{}) {
			v.checkSeparate(field+".root", r.Root, c.KubeletOf(h).RootDir)
		}

		for _, handler := range r.Handlers {
			if c.isNode(h) && (r.Name == Docker || (r.Name == CRIO && handler.Shim != "")) {
				v.reject(field, "containerd, or the handler in a pool without this host",
					"%s uses %s, which does not support the runtime handler %s", h.Name, r.Name, handler.Name)
				break
			}
		}
	}
}
