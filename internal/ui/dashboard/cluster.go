package dashboard

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation/overview"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// clusterView is the picture of the cluster.
type clusterView struct {
	Section       section
	Endpoint      state
	ControlPlanes []controlPlane
	Etcd          []etcdCluster
	Groups        []tileGroup
	TileSize      tileSize
}

type controlPlane struct {
	Tile     tile
	Programs []state
}

type etcdCluster struct {
	// Summary states how many members may fail.
	Summary  state
	External bool
	Members  []member
}

type member struct {
	State  state
	Leader bool
}

// tileGroup shows the workers of a pool.
type tileGroup struct {
	Title, Counts string
	Tiles         []tile
}

type tile struct {
	Name string
	Tone tone
}

// tileSize is a class in the style sheet.
type tileSize string

// tileSizeFor returns the largest size at which a number of tiles fits on about one screen.
func tileSizeFor(tiles int) tileSize {
	switch {
	case tiles <= 40:
		return "named"
	case tiles <= 600:
		return "small"
	}
	return "tiny"
}

func clusterOf(reading overview.Reading[overview.Status], hosts []*host, now time.Time) clusterView {
	s := reading.Value
	v := clusterView{Section: liveSection(reading.Freshness, now), Endpoint: endpointOf(s.Status)}
	for _, p := range s.ControlPlanes {
		h := lists.First(hosts, func(h *host) bool { return h.Name == p.Host })
		v.ControlPlanes = append(v.ControlPlanes, controlPlane{Tile: tileOf(h), Programs: programsOf(p)})
	}

	v.Etcd = []etcdCluster{etcdOf("etcd", s.Etcd)}
	if s.EtcdEvents != nil {
		v.Etcd = append(v.Etcd, etcdOf("etcd for events", *s.EtcdEvents))
	}

	tiled := lists.Filter(hosts, func(h *host) bool { return h.group != "" })
	v.Groups = lists.Map(lists.Group(tiled, func(h *host) string { return h.group }), tileGroupOf)
	v.TileSize = tileSizeFor(len(tiled))
	return v
}

func tileOf(h *host) tile { return tile{Name: h.Name, Tone: h.Tone} }

func tileGroupOf(hosts []*host) tileGroup {
	g := tileGroup{Title: hosts[0].group, Tiles: lists.Map(hosts, tileOf)}
	var counts []string
	for _, t := range []tone{bad, unknown, warning, good, neutral} {
		if n := lists.Count(hosts, func(h *host) bool { return h.Tone == t }); n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, t.Word()))
		}
	}
	g.Counts = strings.Join(counts, ", ")
	return g
}

func endpointOf(s status.Status) state {
	e := s.Endpoint
	endpoint := state{Name: e.Address, Tone: neutral,
		Detail: strings.TrimPrefix(report.EndpointText(e), e.Address+", ")}
	for _, b := range slices.Concat(e.Balancers, e.Paths) {
		endpoint.Tone = worst(endpoint.Tone, healthTone(b.State))
	}
	concernsVIP := func(f plan.Finding) bool { return f.Is(condition.VIPUnassigned, condition.VIPDuplicated) }
	if slices.ContainsFunc(s.Findings, concernsVIP) {
		endpoint.Tone = bad
	}
	return endpoint
}

func etcdOf(name string, e status.EtcdStatus) etcdCluster {
	c := etcdCluster{Summary: state{Name: name, Tone: healthTone(e.Quorum), Detail: e.Text()}, External: e.External}
	if e.Healthy < e.Voters {
		c.Summary.Tone = worst(c.Summary.Tone, warning)
	}
	if len(e.Alarms) > 0 {
		c.Summary.Tone = bad
		c.Summary.Detail += "; alarm " + strings.Join(e.Alarms, ", ")
	}

	for _, m := range e.Members {
		detail := joinFacts(report.MemberRole(m))
		if m.State != status.Healthy {
			detail = joinFacts(healthTone(m.State).Word(), detail)
		}
		c.Members = append(c.Members, member{State: stateOf(m.Host, m.Result, detail), Leader: m.Leader})
	}
	return c
}

// softwareView lists what runs in the cluster.
type softwareView struct {
	Section              section
	Versions             []state
	Addons, Applications []state
	// Services holds one line each about the Pod network and the ingress controller.
	Services []state
}

func softwareOf(reading overview.Reading[overview.Status], now time.Time) softwareView {
	s := reading.Value
	v := softwareView{Section: liveSection(reading.Freshness, now), Versions: versionsOf(s)}
	for _, a := range s.Addons {
		addon := state{Name: report.AddonName(a), Tone: healthTone(a.State)}
		addon.Detail = addon.Tone.Word() // the findings give the reason
		v.Addons = append(v.Addons, addon)
	}
	for _, a := range s.Applications {
		v.Applications = append(v.Applications, state{Name: a.Kind + " " + a.Name, Tone: healthTone(a.Health()),
			Detail: a.Text()})
	}

	v.Services = []state{{Name: "Pod network", Detail: s.PodNetwork.Text()}}
	if s.Ingress != nil {
		v.Services = append(v.Services, state{Name: "Ingress", Detail: s.Ingress.Text()})
	}
	return v
}

// versionsOf returns a line for each kind of software, which counts the hosts by version.
func versionsOf(s overview.Status) (lines []state) {
	add := func(name string, versions []string) {
		versions = slices.DeleteFunc(versions, func(version string) bool { return version == "" })
		var counts []string
		for _, same := range lists.Group(versions, func(version string) string { return version }) {
			counts = append(counts, fmt.Sprintf("%s × %d", same[0], len(same)))
		}
		if len(counts) > 0 {
			lines = append(lines, state{Name: name, Detail: strings.Join(counts, "\n")})
		}
	}

	if s.BundleRevisions.Known() {
		lines = append(lines, state{Name: "Bundle", Detail: s.BundleRevisions.String()})
	}
	add("API server", lists.Map(s.ControlPlanes,
		func(p status.ControlPlaneStatus) string { return p.APIServer.Version }))
	add("kubelet", lists.Map(s.Nodes, func(n status.NodeStatus) string { return n.Version }))
	add("etcd", lists.Map(s.Etcd.Members, func(m status.MemberStatus) string { return m.Version }))
	add("Runtime", lists.Map(s.Nodes,
		func(n status.NodeStatus) string { return strings.Replace(n.Runtime, "://", " ", 1) }))
	add("Operating system", lists.Map(s.Hosts, func(h overview.Host) string { return h.OS }))
	add("Kernel", lists.Map(s.Hosts, func(h overview.Host) string { return h.Kernel }))
	return lines
}
