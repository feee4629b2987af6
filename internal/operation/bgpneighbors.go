package operation

import (
	"cmp"
	"context"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/component/addon/metallb"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/probe/bgpsession"
)

// BGPNeighbors returns the nodes that connect to a router. missing explains each node whose address is unknown.
func BGPNeighbors(ctx context.Context, s *engine.Session, peer v1alpha1.BGPPeer) (neighbors []metallb.Neighbor,
	missing []string) {
	report := bgpsession.Report{Routers: bgpsession.Routers([]v1alpha1.BGPPeer{peer})}
	nodes := lists.Filter(s.Cluster().Hosts, func(h v1alpha1.Host) bool { return s.Cluster().ConnectsTo(h, peer) })
	reports := map[string][]resource.Report{}
	for _, h := range nodes {
		reports[h.Name] = []resource.Report{report}
	}
	results, failures := s.Fleet().CollectReports(ctx, reports, 30*time.Second)

	_, unreachable := s.Facts()
	for _, h := range nodes {
		var sessions []bgpsession.Session
		why := cmp.Or(failures[h.Name], results[h.Name].Get(report, &sessions))
		switch _, isDown := unreachable[h.Name]; {
		case isDown:
			missing = append(missing, h.Name+" is unreachable")
		case why != "":
			missing = append(missing, h.Name+": "+why)
		case len(sessions) == 0 || !sessions[0].Source.IsValid():
			missing = append(missing, h.Name+" has no route to "+peer.Address)
		default:
			neighbors = append(neighbors,
				metallb.Neighbor{Node: h.Name, Address: sessions[0].Source, Multihop: sessions[0].Multihop})
		}
	}
	return neighbors, missing
}
