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

// checkHandlers validates runtime.handlers. Each needs a unique name, and either a binary or a shim.
func (v *validation) checkHandlers(handlers []RuntimeHandler) {
	if len(handlers) > maxHandlers {
		v.reject("runtime.handlers", fmt.Sprintf("at most %d", maxHandlers), "there are %d handlers", len(handlers))
		return
	}

	var names []string
	for i, handler := range handlers {
		at := fmt.Sprintf("runtime.handlers[%d]", i)
		v.checkUniqueName(at+".name", handler.Name, names)
		names = append(names, handler.Name)
		switch {
		case handler.Name == "runc":
			v.reject(at+".name", "another name", "runc is the default handler")
		case handler.Binary != "" && handler.Shim != "":
			v.reject(at, "only one of them", "binary and shim are both set")
		case handler.Shim == "" && !isCleanAbsPath(handler.Binary):
			v.wrongOrMissing(at+".binary", handler.Binary, "an absolute path such as /usr/bin/crun, or a shim")
		}
		v.matches(at+".shim", handler.Shim, shimName, "a runtime type such as io.containerd.runsc.v1")
	}
}

// checkHostCombinations rejects settings that conflict only with the runtime of a particular host.
func (v *validation) checkHostCombinations(c *Cluster) {
	for i, h := range v.hosts {
		if i > 0 && v.fields[i] == v.fields[i-1] {
			continue // the hosts of a range share their settings, so check only the first
		}
		field, runtime := v.fields[i]+".runtime", c.RuntimeOf(h)
		if h.Runtime != (HostRuntime{}) {
			v.checkSeparate(field+".root", runtime.Root, c.KubeletOf(h).RootDir)
		}

		for _, handler := range runtime.Handlers {
			// Docker supports no handlers, and CRI-O only those with a binary.
			unsupported := runtime.Name == Docker || (runtime.Name == CRIO && handler.Shim != "")
			if c.isNode(h) && unsupported {
				v.reject(field, "containerd, or the handler in a pool without this host",
					"%s uses %s, which does not support the runtime handler %s", h.Name, runtime.Name, handler.Name)
				break
			}
		}
	}
}
