package status

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// respond returns the results that a function gives for reports, by host.
func respond(reports map[string][]resource.Report, result func(string, resource.Report) any) map[string]resource.Found {
	all := map[string]resource.Found{}
	for host, list := range reports {
		var found resource.Found
		for _, r := range list {
			found.Add(r.ID(), result(host, r), nil)
		}
		all[host] = found
	}
	return all
}

// setEnvironment sets the paths of w1, and the name servers that do not respond.
func (w *world) setEnvironment(paths kubenode.Paths, dead ...string) {
	reports := assess.EnvironmentReports(w.cluster, w.hosts, dnsTime)
	w.environment = respond(reports, func(host string, r resource.Report) any {
		query, isQuery := r.(kernel.NameServersReport)
		if !isQuery && host == "w1" {
			return paths
		}

		var results []measure.NameServer
		for _, server := range query.Servers {
			result := measure.NameServer{Address: server}
			if slices.Contains(dead, server) {
				result.Why = "refused"
			}
			results = append(results, result)
		}
		return results
	})
}

func TestUnusablePathsAreErrors(t *testing.T) {
	for want, paths := range map[string]kubenode.Paths{
		"w1: the file system of /a is read-only": {Rooms: []measure.Room{{Dir: "/a", ReadOnly: true}}},
		"/run is full": {Rooms: []measure.Room{{Dir: "/a", Size: 1e9, Free: 1e7},
			{Dir: "/run", Size: 1e9}}},
		"/a has run out of inodes":             {Rooms: []measure.Room{{Dir: "/a", Files: 1e6}, {Dir: "/unlimited"}}},
		"/a is a dangling symbolic link to /b": {Missing: []kubenode.MissingPath{{Path: "/a", Target: "/b"}}},
	} {
		w := newWorld(t)
		w.setEnvironment(paths)
		w.findsOnly(t, false, want)
	}
}

func TestSilentNameServersAreNamed(t *testing.T) {
	const dead, alive = "192.0.2.1", "192.0.2.2"
	for _, c := range []struct {
		upstream, ofHost, want []string
		healthy                bool
	}{
		{healthy: true},
		{upstream: []string{dead}, want: []string{dead + " does not respond to cp1, cp3, w2, so Pods cannot"}},
		{upstream: []string{dead, alive}, want: []string{"addons.coreDNS.upstream"}, healthy: true},
		{ofHost: []string{dead}, want: []string{dead + " does not respond to w1: refused"}, healthy: true},
	} {
		w := newWorld(t)
		f := w.hosts["w1"]
		f.DNS.Servers = c.ofHost
		w.cluster.Addons.CoreDNS.Upstream = c.upstream
		w.hosts["w1"] = f
		w.setEnvironment(kubenode.Paths{}, dead)
		w.findsOnly(t, c.healthy, c.want...)
	}
}

func TestUnreachableKubeletIsAnErrorUnlessItAwaitsItsCertificate(t *testing.T) {
	w := newWorld(t)
	w.look()
	w.kubelets = respond(w.kubeletReports(), func(host string, r resource.Report) any {
		if host == "cp2" {
			return nil
		}
		return map[string]string{r.(kubehealth.KubeletsReport).Nodes[4]: "refused"}
	})
	w.findsOnly(t, false, "w2: the API server on cp1, cp3 cannot reach the kubelet on TCP port 10250")
	w.requests = []kubeapi.RequestFound{{Signer: servingSigner, User: "system:node:w2", Since: statusNow}}
	w.findsOnly(t, true)
}

func TestStoppedRolloutIsAnError(t *testing.T) {
	w := newWorld(t)
	f := w.hosts["cp1"]
	f.Proofs = facts.Proofs{Serial: 1, Pending: map[string]facts.PendingProof{"w2": {},
		"w1": {Steps: []string{"kubelet"}, Failure: condition.New(condition.Starting, "", "no Pod starts")}}}
	w.hosts["cp1"] = f
	w.findsOnly(t, false, "w1: a rollout stopped at this host")
}
