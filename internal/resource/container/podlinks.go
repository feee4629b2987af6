package container

import (
	"encoding/json"

	"github.com/kubewright/kubewright/internal/resource"
)

// LinkedPod identifies the Pod at the other end of a host's interface.
type LinkedPod struct {
	// Name has the form namespace/name.
	Name, Sandbox string
	// OwnNetwork is false if another plugin, such as Multus, has replaced Kubewright's network for the Pod.
	OwnNetwork bool
}

// PodsByLink returns the Pods by the names of the host interfaces that lead to their eth0. It reads the CNI cache, so
// it works without the runtime. Some of the interfaces may no longer exist.
func PodsByLink(env *resource.Env) map[string]LinkedPod {
	pods := map[string]LinkedPod{}
	for _, a := range cachedAttachments(env) {
		var result struct {
			Interfaces []struct{ Name, Sandbox string }
		}
		args := map[string]string{}
		for _, pair := range a.CNIArgs {
			args[pair[0]] = pair[1]
		}

		if a.Interface != "eth0" || args["K8S_POD_NAME"] == "" || json.Unmarshal(a.Result, &result) != nil {
			continue
		}

		for _, link := range result.Interfaces {
			if link.Sandbox == "" { // the interface is on the host, not in the Pod
				// "cbr0" and "k8s-pod-network" are the names of Kubewright's flannel and Calico networks. If several
				// attachments list the interface, it is enough that one of them has such a name.
				ownNetwork := pods[link.Name].OwnNetwork || a.Network == "cbr0" || a.Network == "k8s-pod-network"
				pods[link.Name] = LinkedPod{Name: args["K8S_POD_NAMESPACE"] + "/" + args["K8S_POD_NAME"],
					Sandbox: a.Sandbox, OwnNetwork: ownNetwork}
			}
		}
	}
	return pods
}
