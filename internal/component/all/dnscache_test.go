package all_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/component/addon/nodelocaldns"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Kubelets give Pods the address of the node-local DNS cache only once the cache exists. Nodes that join with kubeadm
// have no cache and must not get the address.
func TestKubeletsAndDNSCache(t *testing.T) {
	w := alltest.Topologies(t)["DNS cache"].Input(t)
	steps, _ := all.Standard(clustertest.Everything())(w)
	if err := plan.Check(steps, all.Groups(w.Cluster)); err != nil {
		t.Error(err)
	}
	s := steps[slices.IndexFunc(steps, func(s plan.Step) bool { return s.Host == "w1" && s.Name == kubelet.Step })]
	if !slices.ContainsFunc(s.Requires, func(c plan.Prerequisite) bool {
		return slices.Contains(c.Of, plan.StepID{Host: "w1", Name: nodelocaldns.AddressStep})
	}) {
		t.Errorf("the kubelet waits only for %v", s.Requires)
	}

	if !slices.ContainsFunc(s.Resources, func(r resource.Resource) bool {
		f, _ := r.(files.File)
		return strings.Contains(string(f.Content), "clusterDNS:\n- 169.254.20.10\n- 10.96.0.10\n")
	}) {
		t.Error("the kubelet's clusterDNS is not the cache followed by the Service")
	}
	if shared, err := kubelet.Configuration(w.Cluster); err != nil || strings.Contains(shared, "169.254.20.10") {
		t.Errorf("the configuration for kubeadm is %s, %v", shared, err)
	}
}
