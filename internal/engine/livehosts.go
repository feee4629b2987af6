package engine

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// maxLiveHosts is the number of unreachable hosts whose Leases are watched.
const maxLiveHosts = 20

// LiveHostRemedies returns a remedy for each unreachable host whose kubelet shows that it is alive. It omits skipped
// hosts, and returns none if the API cannot be queried. It can take kubenode.RenewalWait.
func (s *Session) LiveHostRemedies(ctx context.Context, missing facts.UnreachableHosts) map[string]string {
	skipped := s.fleet.Skipped()
	ports := map[string]int{}
	for _, h := range s.o.Cluster.Nodes() {
		if missing.Has(h.Name) && !skipped.Has(h.Name) && len(ports) < maxLiveHosts {
			ports[h.Name] = sshPort(h, missing[h.Name])
		}
	}
	if len(ports) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, kubenode.RenewalWait+resource.AnswerTime)
	defer cancel()
	var live kubenode.LiveNodes
	// Without the API, the SSH client's advice is all that is known.
	_ = s.WithAPI(ctx, func(client *agent.Client, _ v1alpha1.Host, api kubeapi.API) error {
		return client.Query(ctx, kubenode.LiveNodesReport{API: api, SSHPorts: ports}, &live)
	})

	remedies := map[string]string{}
	for name, node := range live {
		remedies[name] = liveHostRemedy(name, ports[name], missing[name], node)
	}
	return remedies
}

// sshPort returns the port that was dialed, which may come from ~/.ssh/config, or else that of the cluster file.
func sshPort(h v1alpha1.Host, cause facts.Unreachable) int {
	const defaultPort = 22
	_, text, _ := net.SplitHostPort(cause.Address)
	dialed, _ := strconv.Atoi(text) // 0 without an address
	return cmp.Or(dialed, h.SSH.Port, defaultPort)
}

// liveHostRemedy returns the remedy for a host that is alive, although SSH fails with the given cause.
func liveHostRemedy(host string, port int, cause facts.Unreachable, node kubenode.LiveNode) string {
	const alive = "The host is alive: its kubelet renews the node's Lease. "
	reason := ssh.Reason(cause.Reason)
	onWorkstation := reason == ssh.WorkstationFailed || reason == ssh.Misconfigured
	switch user := node.PortUser; {
	// A Pod that runs its own sshd also causes a changed host key or a refused login.
	case user != nil && !onWorkstation:
		return alive + fmt.Sprintf(`%s %s/%s takes its SSH port %d. Check it with "kubectl -n %[2]s describe %[5]s `+
			`%[3]s", and give it another port`, user.Kind, user.Namespace, user.Name, port, strings.ToLower(user.Kind))
	case reason != ssh.Unreachable && cause.Remedy != "":
		return alive + cause.Remedy
	}
	return alive + fmt.Sprintf(`Check sshd, the firewalls and bastions on the way, and whether a Pod has taken port `+
		`%d; "kubectl describe node %s" lists the Pods`, port, host)
}

// describeMissing returns the message for each unreachable host, with the remedy for a live host where that fits. It
// examines each host only once in a run, because that takes seconds.
func (x *execution) describeMissing(ctx context.Context, missing facts.UnreachableHosts) map[string]string {
	if x.loop.LiveHostRemedies == nil {
		return missing.Messages()
	}
	if x.liveRemedies == nil {
		x.liveRemedies = map[string]string{}
	}

	unexamined := maps.Clone(missing)
	for name := range x.liveRemedies {
		delete(unexamined, name)
	}
	found := x.loop.LiveHostRemedies(ctx, unexamined)
	for name := range unexamined {
		x.liveRemedies[name] = found[name]
	}

	missing = maps.Clone(missing)
	for name, cause := range missing {
		cause.Remedy = cmp.Or(x.liveRemedies[name], cause.Remedy)
		missing[name] = cause
	}
	return missing.Messages()
}
