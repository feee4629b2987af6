package controlplane

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// With goawayFlag, an API server asks about one client in a thousand to reconnect. Otherwise, clients keep their
// connections forever, and the last API server of a rolling restart gets no traffic.
const (
	goawayFlag   = "goaway-chance"
	goawayChance = "0.001"
)

// rebalances reports whether a client that reconnects can reach another API server. If it cannot, goawayFlag only
// makes an occasional request fail.
func rebalances(c *cluster.Cluster) bool { return len(c.With(v1alpha1.ControlPlane)) > 1 }

// postponesGoaway reports whether h has the only API server of a growing control plane, and lacks goawayFlag. Adding
// the flag has to wait for a second API server, because the restart would interrupt the API.
func postponesGoaway(c *cluster.Cluster, h v1alpha1.Host, hosts map[string]facts.Host) bool {
	f := hosts[h.Name]
	return rebalances(c) && component.HasAPIServer(f) && f.Kubernetes.Settings[facts.GoawayChance] == "" &&
		!slices.ContainsFunc(c.With(v1alpha1.ControlPlane), func(other v1alpha1.Host) bool {
			return other.Name != h.Name && component.HasAPIServer(hosts[other.Name])
		})
}

// goawayNote announces the restart that postponesGoaway leaves to a later round.
func goawayNote(h v1alpha1.Host) plan.Finding {
	return plan.Finding{Host: h.Name,
		Message: "its API server restarts after the new ones are ready, so that clients spread over all of them"}
}
