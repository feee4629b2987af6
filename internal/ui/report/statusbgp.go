package report

import (
	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// bgpTables returns the tables of BGP sessions and of announced addresses, or none if the cluster does not use BGP.
func bgpTables(s *status.BGPStatus) []statusTable {
	if s == nil {
		return nil
	}
	sessions := statusTable{head: "BGP SESSION\tSTATE"}
	for _, session := range s.Sessions {
		sessions.add([]status.Health{session.State}, "%s to %s\t%s", session.Node, session.Router,
			stateText(session.State))
	}
	if len(s.Addresses) == 0 {
		return []statusTable{sessions}
	}

	addresses := statusTable{head: "BGP ADDRESS\tSTATE\tSERVICE\tANNOUNCED BY"}
	for _, a := range s.Addresses {
		addresses.add([]status.Health{a.State}, "%s\t%s\t%s\t%s", a.Address, stateText(a.State), a.Service,
			orDash(hostrange.Format(a.Nodes)))
	}
	return []statusTable{sessions, addresses}
}
