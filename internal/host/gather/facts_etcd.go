package gather

import (
	"cmp"
	"net/netip"
	"net/url"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// etcd returns the state of the host's member of the named etcd cluster. The flags come from the member's manifest, and
// are nil if it has none.
func (g *gatherer) etcd(name string, flags map[string]string) facts.Etcd {
	member := facts.Etcd{
		DataDir: flags["data-dir"], ClientURL: flags["advertise-client-urls"],
		PeerURL:        flags["initial-advertise-peer-urls"],
		InitialCluster: flags["initial-cluster"], InitialClusterState: flags["initial-cluster-state"],
		Forced: flags["force-new-cluster"] == "true",
	}

	// A member whose manifest is parked outside the manifest directory still has its data.
	_, parkedFlags := parseManifest(g.content(etcdmember.ParkedManifest(manifests, name)))
	dataDir := cmp.Or(member.DataDir, parkedFlags["data-dir"], "/var/lib/"+name)
	member.Log = g.hasEntries(cmp.Or(flags["wal-dir"], dataDir+"/member/wal"))
	member.Data = member.Log || g.hasEntries(dataDir+"/member")
	member.Restored = string(g.content(dataDir + "/member/" + etcdmember.RestoredMark))
	if flags != nil {
		clientCertificate := "" // selects the default client certificate
		if name == facts.EventsEtcd {
			clientCertificate = etcdmember.EventsClient
		}
		g.addMemberStatus(&member, flags["listen-client-urls"], clientCertificate)
	}

	// A log that cannot be read is no evidence of stale data, and must not keep the host from being repaired.
	if owner, err := etcdmember.DataOwner(g.env, dataDir); err == nil {
		member.DataMember = owner.Member
		member.DataCluster = owner.Cluster
		member.RolledBack = !member.Quorum && etcdmember.RolledBack(g.ctx, g.env, name, dataDir)
	}
	return member
}

// addMemberStatus queries the local etcd member, at the loopback address among the client URLs from its manifest.
// clientCertificate names the certificate to present, or is empty for the default.
func (g *gatherer) addMemberStatus(member *facts.Etcd, clientURLs, clientCertificate string) {
	localURL := onLoopback(clientURLs)
	if localURL == "" {
		member.Unhealthy = "its manifest has no loopback address in --listen-client-urls"
		return
	}

	status, err := etcdmember.Report{URL: localURL, Client: clientCertificate}.Look(g.ctx, g.env)
	if err != nil {
		status.Unhealthy = err.Error()
	}
	member.ID = status.ID
	member.Leader = status.Leader
	member.Learner = status.Learner
	member.Unhealthy = status.Unhealthy
	member.Alarms = status.Alarms
	member.Quorum = status.ID != "" && status.Unhealthy == "" && !status.Learner

	for _, m := range status.Members {
		member.Members = append(member.Members, facts.EtcdMember{ID: m.ID, Name: m.Name, Learner: m.Learner,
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
		host := parsed.Hostname()
		if a, err := netip.ParseAddr(host); (err == nil && a.IsLoopback()) || host == "localhost" {
			return u
		}
	}
	return ""
}
