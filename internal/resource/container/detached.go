package container

import (
	"encoding/json"
	"errors"
	"io/fs"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// DetachedSandboxes returns the IDs of the sandboxes that the bridge plugin connected to a CNI network, and whose
// interface is no longer a port of any bridge. That happens when the bridge is deleted: the plugin creates a new
// bridge, but connects only new sandboxes to it.
func DetachedSandboxes(env *resource.Env, network string) map[string]bool {
	detached := map[string]bool{}
	for _, a := range cachedAttachments(env) {
		// The bridge plugin reports the bridge, the host's end of the veth pair, and the Pod's end.
		var result struct{ Interfaces []struct{ Name string } }
		if a.Network != network || json.Unmarshal(a.Result, &result) != nil || len(result.Interfaces) < 3 {
			continue
		}
		hostEnd := result.Interfaces[1].Name
		if !strings.HasPrefix(hostEnd, "veth") {
			continue
		}

		link := "/sys/class/net/" + hostEnd
		_, masterErr := env.Files.Stat(link + "/master") // the link to the interface's bridge
		if _, err := env.Files.Stat(link); err == nil && errors.Is(masterErr, fs.ErrNotExist) {
			detached[a.Sandbox] = true
		}
	}
	return detached
}
