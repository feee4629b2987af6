package report

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/ui"
)

// statusTable is a table in the output of the status command.
type statusTable struct {
	head string // tab-separated column titles
	rows []statusRow
}

// statusRow is a row of a statusTable.
type statusRow struct {
	cells string
	state status.Health // state is the worst health of the components in the row.
	// cordoned keeps a healthy row in a shortened table.
	cordoned bool
}

// write prints the table's header and the given rows.
func (t statusTable) write(out io.Writer, rows []statusRow) error {
	w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, t.head)
	for _, r := range rows {
		fmt.Fprintln(w, r.cells)
	}
	return w.Flush()
}

func (t *statusTable) add(states []status.Health, format string, args ...any) {
	r := statusRow{cells: fmt.Sprintf(format, args...), state: status.Healthy}
	for _, s := range states {
		if s == status.Unhealthy || r.state == status.Healthy {
			r.state = s
		}
	}
	t.rows = append(t.rows, r)
}

// statusTables returns the tables for nodes, control plane components, etcd and, if there are any, add-ons,
// manifests and charts.
func statusTables(s status.Status) []statusTable {
	nodes := statusTable{head: "NODE\tSTATE\tROLES\tVERSION\tRUNTIME\tADDRESS"}
	for _, n := range s.Nodes {
		state := stateText(n.State)
		if n.Cordoned {
			state += ", cordoned"
		}
		nodes.add([]status.Health{n.State}, "%s\t%s\t%s\t%s\t%s\t%s", n.Name, state,
			orDash(strings.Join(n.Roles, ",")), orDash(n.Version),
			orDash(strings.Replace(n.Runtime, "://", " ", 1)), orDash(n.Address))
		nodes.rows[len(nodes.rows)-1].cordoned = n.Cordoned
	}

	controlPlanes := statusTable{head: "CONTROL PLANE\tAPI SERVER\tCONTROLLER MANAGER\tSCHEDULER"}
	for _, p := range s.ControlPlanes {
		controlPlanes.add([]status.Health{p.APIServer.State, p.ControllerManager.State, p.Scheduler.State},
			"%s\t%s\t%s\t%s", p.Host, programState(p.APIServer), programState(p.ControllerManager),
			programState(p.Scheduler))
	}

	memberHeading := "ETCD MEMBER"
	if s.Etcd.External {
		memberHeading = "EXTERNAL ETCD"
	}
	tables := []statusTable{nodes, controlPlanes, memberTable(memberHeading, s.Etcd)}
	if s.EtcdEvents != nil {
		tables = append(tables, memberTable("EVENTS MEMBER", *s.EtcdEvents))
	}

	if len(s.Addons) > 0 {
		addons := statusTable{head: "ADD-ON\tSTATE"}
		for _, a := range s.Addons {
			addons.add([]status.Health{a.State}, "%s\t%s", AddonName(a), stateText(a.State))
		}
		tables = append(tables, addons)
	}

	tables = append(tables, bgpTables(s.BGP)...)
	if len(s.Applications) > 0 {
		applications := statusTable{head: "MANIFEST OR CHART\tSTATE"}
		for _, a := range s.Applications {
			applications.add([]status.Health{a.Health()}, "%s %s\t%s", a.Kind, a.Name, a.Text())
		}
		tables = append(tables, applications)
	}
	return tables
}

// AddonName returns the name of a workload, with its namespace if that adds something: "controller" alone would not
// identify MetalLB.
func AddonName(a status.AddonStatus) string {
	if a.Namespace == "" || strings.HasPrefix(a.Namespace, "kube-") || a.Namespace == a.Name {
		return a.Name
	}
	return a.Namespace + "/" + a.Name
}

// memberTable returns the table of an etcd cluster's members.
func memberTable(head string, e status.EtcdStatus) statusTable {
	t := statusTable{head: head + "\tSTATE\tROLE\tVERSION\tDATABASE"}
	for _, m := range e.Members {
		t.add([]status.Health{m.State}, "%s\t%s\t%s\t%s\t%s", m.Host, stateText(m.State), MemberRole(m),
			orDash(m.Version), MemberDatabase(m))
	}
	return t
}

// MemberRole returns the Raft role of an etcd member, or "-" if it has none.
func MemberRole(m status.MemberStatus) string {
	switch {
	case m.Leader:
		return "leader"
	case m.Learner:
		return "learner"
	case m.State != status.Healthy: // Show no Raft role for an unhealthy etcd member.
		return "-"
	}
	return "follower"
}

// MemberDatabase returns the size and quota of a member's database, or "-" if they are unknown.
func MemberDatabase(m status.MemberStatus) string {
	switch {
	case m.ID == "":
		return "-"
	case m.Quota > 0:
		return ui.Bytes(m.Size) + " of " + ui.Bytes(m.Quota)
	}
	return ui.Bytes(m.Size)
}

func stateText(h status.Health) string {
	switch h {
	case status.Healthy:
		return "healthy"
	case status.Unhealthy:
		return "UNHEALTHY"
	}
	return string(h)
}

func programState(p status.ProgramStatus) string {
	if p.State == status.Healthy && p.Version != "" {
		return stateText(p.State) + ", " + p.Version
	}
	return stateText(p.State)
}

func orDash(s string) string { return cmp.Or(s, "-") }
