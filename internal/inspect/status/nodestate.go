package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/podnetwork"
)

// addNodeStateFindings reports damage to the state that nodes keep on disk: the runtime's store, images, the kubelet's
// state files and address leases. These causes are listed first. A corrupt store also replaces the advice to run apply
// in the host's other findings, so this must run last.
func (v *statusData) addNodeStateFindings(f *findingList) {
	var causes findingList
	for _, h := range v.cluster.Hosts {
		k := v.hosts[h.Name].Kubernetes
		if store, corrupt := runtime.StoreHealth(v.cluster, h, v.hosts[h.Name]); corrupt {
			causes.list = append(causes.list, store)
			for i, other := range f.list {
				if other.Host == h.Name && strings.Contains(other.Remedy, `"kubewright apply"`) {
					f.list[i].Remedy = "Resolve the corrupt store on this host first"
				}
			}
		}
		if images := k.Store.CorruptImages; len(images) > 0 {
			causes.failWithKind(plan.KindCorruptImage, h.Name,
				"containers cannot start from corrupt images: "+words.Join(images, kubeapi.MaxNames),
				`Run "kubewright apply" to load them again`)
		}
		if files := k.Checkpoints.Damaged; files != "" {
			causes.failWithKind(plan.KindKubeletState, h.Name,
				"the kubelet cannot start with damaged state files: "+files,
				`Run "kubewright apply" to set them aside`)
		}
		var leases podnetwork.LeaseFaults
		if v.found[h.Name].Get(podnetwork.AddressLeasesReport{}.ID(), &leases) == "" {
			causes.addLeaseFindings(h.Name, leases)
		}
	}
	v.addFlannelRouteFindings(&causes)
	f.list = slices.Insert(f.list, 0, causes.list...)
}

// addLeaseFindings reports a node's leaked and lost address leases. Duplicate addresses are reported from the API.
func (f *findingList) addLeaseFindings(host string, leases podnetwork.LeaseFaults) {
	const free = `Run "kubewright apply" to free the leases`
	leaked := "Pod sandboxes that do not exist hold " + words.Count(len(leases.Leaked), "address lease")
	if leases.Exhausted.IsValid() {
		f.failWithKind(plan.KindAddressLease, host,
			fmt.Sprintf("no Pod can start, because no IP address is free in %s: %s", leases.Exhausted, leaked), free)
	} else if len(leases.Leaked) > 0 {
		f.warnWithKind(plan.KindAddressLease, host, leaked, free)
	}
	if len(leases.Detached) > 0 {
		f.fail(host, "Pods cannot be reached, because the bridge cni0 was deleted or they were disconnected from it: "+
			leases.DescribeDetached(), `Run "kubewright apply" to restart these Pods`)
	}
	if len(leases.Lost) > 0 {
		f.warnWithKind(plan.KindAddressLease, host,
			"running Pods have lost their address leases, so other Pods can get the same IP addresses: "+
				leases.LostPods(), `Run "kubewright apply" to restore the leases`)
	}
}
