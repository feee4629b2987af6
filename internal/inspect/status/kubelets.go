package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

// kubeletReports returns, by control plane, a report that tests whether that host's own API server can reach a sample
// of the kubelets. The sample has only kubelets that seem healthy.
func (v *statusData) kubeletReports() map[string][]resource.Report {
	var nodes []string
	for _, n := range v.apiNodes() {
		h := v.cluster.Host(n.Name)
		if h == nil || !n.Ready || n.Uninitialized || v.unreachable(n.Name) != "" {
			continue // other findings report these nodes
		}
		if v.probed(n.Name, kubelet.Component().Probes(v.cluster, *h)...).State == Healthy {
			nodes = append(nodes, n.Name)
		}
	}

	var nonePreferred map[string]bool
	offset := int(v.now.Unix()) // varies the sample from run to run
	nodes = sampleNodes(nodes, nonePreferred, offset)
	reports := map[string][]resource.Report{}
	for _, h := range engine.ReadyControlPlanes(v.cluster, v.hosts) {
		if len(nodes) > 0 && v.unreachable(h.Name) == "" {
			localAPI := kubeapi.API{Servers: []string{v.cluster.APIServer(h)}}
			reports[h.Name] = []resource.Report{kubehealth.KubeletsReport{API: localAPI, Nodes: nodes}}
		}
	}
	return reports
}

// addKubeletFindings reports the kubelets that API servers cannot reach. addCSRFindings covers those that wait for
// their serving certificate.
func (c *checker) addKubeletFindings() {
	faults := map[string]condition.Condition{} // by node; the peers are the control planes that cannot reach it
	for _, h := range c.cluster.CoreHosts() {
		var unreached map[string]string // errors by node
		reports, queried := c.kubelets[h.Name]
		if why := reports.Get(kubehealth.KubeletsReport{}, &unreached); queried && why != "" {
			c.unchecked.add(why, "the access to kubelets from "+h.Name)
		}
		for node, why := range unreached {
			// Replace the node's fault with one that also lists this control plane.
			peers := append(faults[node].Peers(), h.Name)
			faults[node] = condition.Newf(condition.KubeletUnreachable, "kubelet",
				"the API server on %s cannot reach the kubelet on TCP port 10250, so logs and exec fail: %s",
				strings.Join(peers, ", "), why).WithPeers(peers...)
		}
	}

	for _, h := range c.cluster.Nodes() {
		isServingRequest := func(r kubeapi.RequestFound) bool {
			return r.Signer == servingSigner && r.User == "system:node:"+h.Name
		}
		awaitsCertificate := slices.ContainsFunc(c.parts.Requests, isServingRequest)
		if fault := faults[h.Name]; fault.Failed() && !awaitsCertificate {
			c.failWith(h.Name, fault, fmt.Sprintf("Allow that port from the control planes in all firewalls "+
				`("nft list ruleset" on the host). For a TLS or authorization error, see "kubewright logs %s kubelet"`,
				h.Name))
		}
	}
}
