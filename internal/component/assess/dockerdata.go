package assess

import (
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// DockerDataLoss refuses to remove the bundled Docker from a host while it holds containers or volumes that the user
// created. A change of the runtime removes Docker, and so does the removal of the host. The refusals block the whole
// plan, because another host would otherwise drain the node.
func DockerDataLoss(c *cluster.Cluster, hosts map[string]facts.Host, leaving []facts.Leaver) (list []plan.Finding) {
	for _, h := range c.Hosts {
		keepsDocker := cluster.RunsContainers(h) && c.RuntimeOf(h).Name == v1alpha1.Docker
		if refusal, found := dockerDataRefusal(h.Name, hosts[h.Name].Docker); found && !keepsDocker {
			list = append(list, refusal)
		}
	}

	for _, l := range leaving {
		if l.Host == nil { // an unreachable host is not reset
			continue
		}
		if refusal, found := dockerDataRefusal(l.Name, l.Host.Docker); found {
			refusal.Message = "the cluster file removes " + l.Name + ", so " + refusal.Message
			list = append(list, refusal)
		}
	}
	return list
}

// dockerDataRefusal returns the finding that blocks the removal of a host's Docker, and reports whether that Docker
// holds any of the user's data.
func dockerDataRefusal(host string, docker facts.Docker) (plan.Finding, bool) {
	const maxNames = 5
	var data []string
	if names := docker.UserContainers; len(names) > 0 {
		data = append(data, words.Plural(len(names), "container ", "containers ")+words.Join(names, maxNames))
	}
	if names := docker.UserVolumes; len(names) > 0 {
		data = append(data, words.Plural(len(names), "volume ", "volumes ")+words.Join(names, maxNames))
	}

	// The loss names no containers: the user's consent must stay valid if they change during the run.
	return plan.Finding{Severity: plan.Error, Reason: condition.DockerDataLoss, Subject: host,
		Message: "Docker on " + host + " would be removed with data that does not belong to Pods: " +
			strings.Join(data, "; "),
		Remedy: `Copy what you need, and delete them with "docker rm" and "docker volume rm"`,
		Loss:   "all Docker containers and volumes on " + host + " are deleted"}, len(data) > 0
}
