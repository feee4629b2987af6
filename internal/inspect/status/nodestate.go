package status

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// addNodeStateFindings reports damage to the state that nodes keep on disk: the runtime's store, images, the kubelet's
// state files and address leases. These causes are listed first. A corrupt store also replaces the remedies of the
// host's failing services, so this must run after their checks.
func (c *checker) addNodeStateFindings() {
	var causes findingList
	for _, h := range c.cluster.Hosts {
		k := c.hosts[h.Name].Kubernetes
		if store, corrupt := runtime.StoreHealth(c.cluster, h, c.hosts[h.Name]); corrupt {
			causes.add(store)
			for i, other := range c.list {
				if other.Host == h.Name && mayNeedRuntime(other) {
					c.list[i].Remedy = "Resolve the corrupt store on this host first"
				}
			}
		}

		if images := k.Store.CorruptImages; len(images) > 0 {
			causes.fail(condition.CorruptImage, h.Name,
				"containers cannot start from corrupt images: "+words.Join(images, kubeapi.MaxNames),
				`Run "kubewright apply" to load them again`)
		}
		if files := k.Checkpoints.Damaged; files != "" {
			causes.fail(condition.CorruptKubeletState, h.Name,
				"the kubelet cannot start with damaged state files: "+files,
				`Run "kubewright apply" to set them aside`)
		}

		var leases podnetwork.LeaseFaults
		if c.found[h.Name].Get(podnetwork.AddressLeasesReport{}, &leases) == "" {
			causes.addAddressLeaseFindings(h.Name, leases)
		}
	}
	c.addFlannelRouteFindings(&causes)
	c.list = slices.Insert(c.list, 0, causes.list...)
}

// mayNeedRuntime reports whether a finding is about a service, Pod or node that a broken runtime can keep down.
func mayNeedRuntime(f plan.Finding) bool {
	return f.Severity == plan.Error && f.Is(condition.RuntimeDown, condition.Inactive, condition.Crashed,
		condition.NotStarted, condition.NoContainers, condition.NoResponse, condition.ConnectionFailed,
		condition.NotReady, condition.NodeUnregistered, condition.InstallationDamaged)
}

// addAddressLeaseFindings reports a node's leaked and lost leases of Pod IP addresses, and the Pods that are detached
// from its bridge. Pods that share an address are found through the API, and addPodFindings reports them.
func (f *findingList) addAddressLeaseFindings(host string, leases podnetwork.LeaseFaults) {
	const free = `Run "kubewright apply" to free the leases`
	leaked := "Pod sandboxes that do not exist hold " + words.Count(len(leases.Leaked), "address lease")
	if leases.Exhausted.IsValid() {
		f.fail(condition.LeasesLeaked, host,
			fmt.Sprintf("no Pod can start, because no IP address is free in %s: %s", leases.Exhausted, leaked), free)
	} else if len(leases.Leaked) > 0 {
		f.warn(condition.LeasesLeaked, host, leaked, free)
	}

	if len(leases.Detached) > 0 {
		f.fail(condition.PodsDetached, host,
			"Pods cannot be reached, because the bridge cni0 was deleted or they were disconnected from it: "+
				leases.DescribeDetached(), `Run "kubewright apply" to restart these Pods`)
	}
	if len(leases.Lost) > 0 {
		f.warn(condition.LeasesLost, host,
			"running Pods have lost their address leases, so other Pods can get the same IP addresses: "+
				leases.LostPods(), `Run "kubewright apply" to restore the leases`)
	}
}
