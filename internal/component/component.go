// Package component defines what all cluster components share: the input from which they build their steps, and the
// goals (named states) through which steps wait for each other. It does not import any component.
package component

import (
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Context is the input from which components build their steps: the desired and the observed state.
type Context struct {
	// Cluster is the desired state. Its hosts have InternalAddresses, even where the cluster file leaves them to be
	// detected.
	Cluster *cluster.Cluster
	// ClusterID is the cluster's random identifier.
	ClusterID string
	// Stored holds the settings that the cluster remembers from earlier applies.
	Stored cluster.Stored
	// Hosts holds the facts of the reachable hosts in the cluster file, by name.
	Hosts map[string]facts.Host
	// Leaving lists the hosts that were removed from the cluster file, in the order in which they leave the cluster.
	Leaving []facts.Leaver
	// Untainted holds the nodes that are about to get a NoExecute taint.
	Untainted map[string]bool
	// All lists all components. Components that install packages, open ports or import images use it to learn what the
	// other components need.
	All List
	// Bundle names the software of the cluster. BundleOf returns the software to install on a host.
	Bundle *bundle.Set
	// NextBundle is the newer software bundle during the stage of a minor upgrade in which the control plane already
	// runs the new binaries but emulates the old version (that of the Bundle field). It is nil otherwise.
	NextBundle *bundle.Set
	// PreviousBundle is the software bundle of the old version, during the stage of a minor upgrade that only a restore
	// from backup can undo. It is nil otherwise.
	PreviousBundle *bundle.Set
	// FirstStep names the step that precedes the components' steps on every host. It may be empty.
	FirstStep string
	// Running reports whether any host has a record that the cluster was bootstrapped.
	Running bool
	// Executor is the control plane host that makes cluster-wide requests to the Kubernetes API. The API field
	// describes how that host connects.
	Executor string
	API      kubeapi.API
	// Certificates holds the PEM certificates of each CA by name, with more than one during a rotation. A CA that is
	// missing here is left unchanged.
	Certificates map[string]string
	// Shared holds the digests of the files that control plane nodes share, by path.
	Shared map[string]string
	// Keys holds the rotation stage of each key. Moves lists the transitions to the next stage, which are made once all
	// hosts have reached the current stage. Urgent is true while a distrusted key is being retired; neither a few
	// broken workers nor the rewriting of API objects may then delay the rotation.
	Keys   rotation.State
	Moves  []rotation.Move
	Urgent bool
	// Restore describes the restore from backup that is in progress, or is nil.
	Restore *Restore
	// Restored is set once a restore has brought the API servers back, while the remaining components follow. It is nil
	// otherwise.
	Restored *Restored
}

// IsRestoring reports whether any stage of a restore is in progress.
func (c Context) IsRestoring() bool { return c.Restore != nil || c.Restored != nil }

// HonorsForeignLocks reports whether restarts wait for the locks of other programs. During a restore, such a lock would
// be the one in the backup, and the replacement of a stolen key must not wait for anyone.
func (c Context) HonorsForeignLocks() bool { return !c.IsRestoring() && !c.Urgent }

// IsCreating reports whether the run creates a new cluster, other than from a backup.
func (c Context) IsCreating() bool { return !c.Running && c.Restore == nil }

// Restored describes a restore whose API servers are running again.
type Restored struct {
	ID string
	// Backup is the time of the backup, and At is the time of the restore. Changes made between the two are lost.
	Backup, At time.Time
}

// Restore describes a restore that is in progress.
type Restore struct {
	// ID identifies the restore.
	ID string
	// Bump is the amount by which etcd's revision is raised.
	Bump int64
	// Backup is the backup being restored.
	Backup etcdmember.BackupFetched
}

// First returns the conditions that the first step on a host must wait for.
func (c Context) First(host string) []plan.Prerequisite {
	if c.FirstStep == "" {
		return nil
	}
	return []plan.Prerequisite{plan.After(plan.StepID{Host: host, Name: c.FirstStep})}
}

// With returns the reachable hosts that have a role.
func (c Context) With(role v1alpha1.Role) []v1alpha1.Host { return c.Reachable(c.Cluster.With(role)) }

// Reachable returns the reachable hosts among the given ones.
func (c Context) Reachable(hosts []v1alpha1.Host) []v1alpha1.Host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h v1alpha1.Host) bool {
		_, answered := c.Hosts[h.Name]
		return !answered
	})
}

// Unreachable returns the names of the hosts in the cluster file that have no facts.
func (c Context) Unreachable() (names []string) {
	for _, h := range c.Cluster.Hosts {
		if _, answered := c.Hosts[h.Name]; !answered {
			names = append(names, h.Name)
		}
	}
	return names
}

// AllFacts returns the facts of all reachable hosts, including those removed from the cluster file. Callers must not
// change the result.
func (c Context) AllFacts() map[string]facts.Host {
	if len(c.Leaving) == 0 {
		return c.Hosts
	}
	every := map[string]facts.Host{}
	maps.Copy(every, c.Hosts)
	for _, l := range c.Leaving {
		if l.Host != nil {
			every[l.Name] = *l.Host
		}
	}
	return every
}

// Runtime returns the desired container runtime of a host.
func (c Context) Runtime(h v1alpha1.Host) facts.ContainerRuntime {
	return facts.RuntimeNamed(c.Cluster.RuntimeOf(h).Name)
}
