// Package component is what all components of a cluster have in common: what they make steps of, and the goals by which
// these wait for each other. It knows no component.
package component

import (
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/rotation"
)

// Context is what components make steps of: what shall be and what is.
type Context struct {
	// Cluster is what shall be. Its hosts have their InternalAddresses, also where the cluster file leaves them to be
	// found out.
	Cluster *cluster.Cluster
	// Hosts are those of the cluster file that answered, by name.
	Hosts map[string]facts.Host
	// Leaving are the hosts that left the cluster file, in the order in which they leave the cluster.
	Leaving []facts.Leaver
	// All are the components of the cluster, for those that serve the others with packages, open ports and images.
	All List
	// Bundle is the node software.
	Bundle *bundle.Bundle
	// Ahead is where the binaries of control planes come from while they go ahead in an upgrade to another minor
	// version: they behave as those of Bundle meanwhile. It is nil otherwise.
	Ahead *bundle.Bundle
	// Leaves is what the cluster leaves now for a newer minor version: nothing but a backup leads back. It is nil
	// otherwise.
	Leaves *bundle.Bundle
	// Begin is what the first step on a host waits for; may be nil.
	Begin func(host string) []plan.Condition
	// Running says that some host remembers the cluster to have been bootstrapped.
	Running bool
	// Executor is the control plane from which the Kubernetes API is asked for the cluster, and API is how it reaches
	// that.
	Executor string
	API      kubeapi.API
	// Certificates are those of CAs by name, in PEM form; with others if one is being replaced. One that is not known
	// is left alone.
	Certificates map[string]string
	// Shared are digests of files that control planes share, by path.
	Shared map[string]string
	// Keys is the stage of each key, and Moves are what follows once all hosts are in it. Urgent says that a
	// distrusted key is to go: neither a few broken workers nor the rewriting of objects hold that up.
	Keys   rotation.State
	Moves  []rotation.Move
	Urgent bool
	// Restore is a restore from a backup that is in progress; nil if there is none.
	Restore *Restore
	// Restored is one whose API servers are back, while the rest follows; nil otherwise.
	Restored *Restored
}

// Restored is a restore whose API servers are back.
type Restored struct {
	ID string
	// What happened between the time of the Backup and At is forgotten.
	Backup, At time.Time
}

// Restore is a restore that is in progress.
type Restore struct {
	// ID names it.
	ID string
	// Bump is by how much etcd's revision is raised.
	Bump int64
	// Backup is what it is made of.
	Backup etcdmember.BackupFetched
}

// First is what the first step on a host waits for.
func (c Context) First(host string) []plan.Condition {
	if c.Begin == nil {
		return nil
	}
	return c.Begin(host)
}

// With are the hosts with a role that answered.
func (c Context) With(role v1alpha1.Role) []v1alpha1.Host { return c.Answered(c.Cluster.With(role)) }

// Answered are those of some hosts that did.
func (c Context) Answered(hosts []v1alpha1.Host) []v1alpha1.Host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h v1alpha1.Host) bool {
		_, answered := c.Hosts[h.Name]
		return !answered
	})
}

// Every are the facts of all hosts that answered, those that left the cluster file included.
func (c Context) Every() map[string]facts.Host {
	every := map[string]facts.Host{}
	for name, f := range c.Hosts {
		every[name] = f
	}
	for _, l := range c.Leaving {
		if l.Host != nil {
			every[l.Name] = *l.Host
		}
	}
	return every
}

// Serves says whether a host is to run an API server by now.
func Serves(f facts.Host) bool {
	_, there := f.Kubernetes.Manifests["kube-apiserver.yaml"]
	return there
}

// ManagesPods says whether the kubelet of a control plane is healthy, and its API server, too: it stops and starts
// static Pods as their manifests say. It is restarted last then, since after a restart it does that no more until an
// API server lets it in, at the address and by the certificate that it is to have. A newer kubelet must not come before
// its API server either. One that becomes of another minor version comes last whatever its static Pods do: they may be
// restarting, after an interrupted upgrade. So does one whose runtime changes last, or that loses checkpoints last.
func (c Context) ManagesPods(h v1alpha1.Host) bool {
	k := c.Hosts[h.Name].Kubernetes
	return k.Kubelet && (c.olderKubelet(h) && len(k.Manifests) > 0 || c.ChangesRuntimeLast(h) ||
		k.API && slices.Contains(h.Roles, v1alpha1.ControlPlane) || len(k.Manifests) > 0 && c.DropsCheckpointsLast(h))
}

// ControlPlanePods are the static Pods of a control plane; etcd stays until it has left its cluster.
func ControlPlanePods() []string {
	return []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"}
}

// StopsAPIServer says whether a host that answers has a control plane that is to stop.
func (c Context) StopsAPIServer(host string) bool {
	if i := slices.IndexFunc(c.Leaving, func(l facts.Leaver) bool { return l.Name == host }); i >= 0 {
		return c.Leaving[i].Host != nil && IsControlPlane(*c.Leaving[i].Host)
	}
	f, answered := c.Hosts[host]
	h := c.Cluster.Host(host)
	return answered && h != nil && !slices.Contains(h.Roles, v1alpha1.ControlPlane) && IsControlPlane(f)
}

// IsControlPlane says whether a host has a control plane, or one that is stopping: whatever has the key of the CA is
// one, as long as it has static Pods. Others may carry a member of etcd.
func IsControlPlane(f facts.Host) bool {
	k := f.Kubernetes
	return slices.ContainsFunc(ControlPlanePods(), func(name string) bool { return k.Manifests[name+".yaml"] != "" }) ||
		len(k.Manifests) > 0 && k.CAs[pki.Kubernetes].Key
}

// SeparatesEvents says whether the API server of a host stores events in an etcd of their own.
func SeparatesEvents(f facts.Host) bool { return f.Kubernetes.Settings[facts.EtcdOverrides] != "" }
