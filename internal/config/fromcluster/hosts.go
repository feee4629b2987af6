package fromcluster

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/probe/survey"
)

// hostsOf returns a host for each Node, control plane nodes first. o.First is the host that the user named for the
// import, and first holds its facts. Every host gets the SSH settings of o.First, unless o.Logins overrides them.
func (o Options) hostsOf(nodes []survey.Node, first facts.Host) ([]v1alpha1.Host, error) {
	for _, login := range o.Logins {
		if !slices.ContainsFunc(nodes, func(n survey.Node) bool { return n.Name == login.Name }) {
			return nil, fmt.Errorf("the cluster has no Node %q; give the host as NODE=%s", login.Name, login.Address)
		}
	}

	var controlPlanes, workers []v1alpha1.Host
	for _, n := range slices.SortedFunc(slices.Values(nodes),
		func(a, b survey.Node) int { return strings.Compare(a.Name, b.Name) }) {
		h := hostOf(n)
		// The first host keeps the address that the user gave, unless that is the endpoint, which may lead to another
		// host next time.
		isFirst := len(n.Addresses) > 0 && slices.Contains(first.Addresses, n.Addresses[0])
		if isFirst && o.First.Address != endpointOf(first).Hostname() {
			h.Address = o.First.Address
		}

		login := lists.First(o.Logins, func(l v1alpha1.Host) bool { return l.Name == n.Name })
		h.Address = cmp.Or(login.Address, h.Address)
		h.SSH = o.First.SSH
		h.SSH.User = cmp.Or(login.SSH.User, h.SSH.User)
		h.SSH.Port = cmp.Or(login.SSH.Port, h.SSH.Port)
		if isControlPlane(h) {
			controlPlanes = append(controlPlanes, h)
		} else {
			workers = append(workers, h)
		}
	}
	return append(controlPlanes, workers...), nil
}

func isControlPlane(h v1alpha1.Host) bool { return slices.Contains(h.Roles, v1alpha1.ControlPlane) }

// endpointOf returns the server in a host's admin.conf. It is empty if that is missing or invalid.
func endpointOf(f facts.Host) *url.URL {
	u, err := url.Parse(f.Kubernetes.Settings[facts.Endpoint])
	if err != nil {
		return &url.URL{}
	}
	return u
}

// hostOf converts a Node. The labels and taints that it omits stay on the Node, where controllers may manage them.
func hostOf(n survey.Node) v1alpha1.Host {
	h := v1alpha1.Host{Name: n.Name, InternalAddresses: words.Strings(n.Addresses), Labels: map[string]string{}}
	h.Address = cmp.Or(cluster.NodeAddress(h), n.Name)
	_, controlPlane := n.Labels[cluster.ControlPlaneRole] // a kubelet cannot set this label
	if controlPlane {
		h.Roles = append(h.Roles, v1alpha1.ControlPlane)
	}

	for key, value := range n.Labels {
		// Keep the labels without a prefix, and those for roles and topology.
		prefix, _, hasPrefix := strings.Cut(key, "/")
		if key != cluster.ControlPlaneRole && (!hasPrefix || oneOf(prefix, roleDomain+" topology.kubernetes.io")) {
			h.Labels[key] = value
		}
	}

	// Every Node is a worker unless it has the control plane taint, which the roles imply.
	isWorker := true
	for _, t := range n.Taints {
		taint := v1alpha1.Taint{Key: t.Key, Value: t.Value, Effect: v1alpha1.TaintEffect(t.Effect)}
		switch {
		case controlPlane && taint == v1alpha1.Taint{Key: cluster.ControlPlaneRole, Effect: v1alpha1.NoSchedule}:
			isWorker = false
		case !isTemporaryTaint(t.Key):
			h.Taints = append(h.Taints, taint)
		}
	}

	if isWorker {
		h.Roles = append(h.Roles, v1alpha1.Worker)
	}
	return h
}

// isTemporaryTaint reports whether Kubernetes, an autoscaler, a CSI driver or kured sets and removes a taint. If the
// cluster file listed it, every apply would bring it back.
func isTemporaryTaint(key string) bool {
	return strings.HasPrefix(key, "node.") || strings.HasSuffix(key, "/agent-not-ready") ||
		oneOf(key, "ToBeDeletedByClusterAutoscaler DeletionCandidateOfClusterAutoscaler weave.works/kured-node-reboot")
}

const roleDomain = "node-role.kubernetes.io"

// hostsEdit returns the edit that lists hosts, without an internal address that repeats the address, and without
// SSH settings that equal the common ones at the top level.
func hostsEdit(hosts []v1alpha1.Host, common v1alpha1.SSH) edit {
	type entry struct {
		v1alpha1.Host
		SSH v1alpha1.SSH `json:"ssh,omitzero"` // hides Host.SSH, so that an empty section is not written
	}

	return setField("hosts", lists.Map(hosts, func(h v1alpha1.Host) entry {
		if slices.Equal(h.InternalAddresses, []string{h.Address}) {
			h.InternalAddresses = nil
		}
		if h.SSH == common {
			return entry{Host: h}
		}
		return entry{Host: h, SSH: v1alpha1.SSH{User: h.SSH.User, Port: h.SSH.Port}}
	}))
}
