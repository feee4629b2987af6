package gather

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"strings"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// etcd returns the state of the host's member of the named etcd cluster. The flags come from the member's manifest, and
// are nil if it has none.
func (g *gatherer) etcd(name string, flags map[string]string) facts.Etcd {
	e := facts.Etcd{
		DataDir: flags["data-dir"], ClientURL: flags["advertise-client-urls"],
		PeerURL:        flags["initial-advertise-peer-urls"],
		InitialCluster: flags["initial-cluster"], InitialClusterState: flags["initial-cluster-state"],
		Forced: flags["force-new-cluster"] == "true",
	}

	_, parked := parseManifest(g.content(etcdmember.ParkedManifest(manifests, name)))
	dataDir := cmp.Or(e.DataDir, parked["data-dir"], "/var/lib/"+name)
	e.Log = g.hasEntries(cmp.Or(flags["wal-dir"], dataDir+"/member/wal"))
	e.Data = e.Log || g.hasEntries(dataDir+"/member")
	e.Restored = string(g.content(dataDir + "/member/" + etcdmember.RestoredMark))
	if flags != nil {
		client := ""
		if name == facts.EventsEtcd {
			client = etcdmember.EventsClient
		}
		g.addMemberStatus(&e, flags["listen-client-urls"], client)
	}

	// A log that cannot be read is no evidence of stale data, and must not keep the host from being repaired.
	if owner, err := etcdmember.DataOwner(g.env, dataDir); err == nil {
		e.DataMember = owner.Member
		e.DataCluster = owner.Cluster
		e.RolledBack = !e.Quorum && etcdmember.RolledBack(g.ctx, g.env, name, dataDir)
	}
	return e
}

// external returns the ID of the external etcd cluster that is recorded on the host, or "".
func (g *gatherer) external() string {
	content := g.content(facts.ExternalFile)
	for line := range strings.Lines(string(content)) {
		if id, is := strings.CutPrefix(line, facts.ExternalCluster); is {
			return strings.TrimSpace(id)
		}
	}
	if content != nil {
		g.recordError(fmt.Errorf("%s does not contain an etcd cluster ID", facts.ExternalFile))
	}
	return ""
}

// addMemberStatus queries the local etcd member, at the loopback address among the client URLs from its manifest.
func (g *gatherer) addMemberStatus(e *facts.Etcd, clients, client string) {
	at := onLoopback(clients)
	if at == "" {
		e.Unhealthy = "its manifest has no loopback address in --listen-client-urls"
		return
	}

	found, err := etcdmember.Report{URL: at, Client: client}.Look(g.ctx, g.env)
	s, _ := found.(etcd.Status)
	if err != nil {
		s.Unhealthy = err.Error()
	}
	e.ID = s.ID
	e.Leader = s.Leader
	e.Learner = s.Learner
	e.Unhealthy = s.Unhealthy
	e.Alarms = s.Alarms
	e.Quorum = s.ID != "" && s.Unhealthy == "" && !s.Learner

	for _, m := range s.Members {
		e.Members = append(e.Members, facts.EtcdMember{ID: m.ID, Name: m.Name, Learner: m.Learner,
			PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs})
	}
}

// onLoopback returns the first loopback URL in a comma-separated list, or "".
func onLoopback(urls string) string {
	for u := range strings.SplitSeq(urls, ",") {
		parsed, err := url.Parse(u)
		if err != nil {
			continue
		}
		if a, err := netip.ParseAddr(parsed.Hostname()); (err == nil && a.IsLoopback()) ||
			parsed.Hostname() == "localhost" {
			return u
		}
	}
	return ""
}
