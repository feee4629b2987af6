package controlplane

import (
	"maps"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/staticpod"
)

// Program is what a program has besides what kubeadm gives it and the cluster file's flags: what it would lose if
// kubeadm, which does not know of it, rewrote its manifest.
type Program struct {
	// Flags without dashes. Among them are those of kubeadm's that the cluster file's are added to (staticpod.Values).
	Flags map[string]string
	// Mounts are files and directories of the host.
	Mounts []staticpod.Mount
}

// Programs are those that have something, by name. It is the same on all hosts.
func Programs(c *cluster.Cluster) map[string]Program {
	all := map[string]Program{
		apiServer: {Flags: besides(ownAPIServerFlags(c), apiServerLists(c), c.Cluster.APIServer.ExtraArgs),
			Mounts: ownAPIServerMounts(c)},
		controllerManager: {Flags: besides(ownControllerManagerFlags(c), map[string]string{"controllers": controllers},
			c.ControllerManager.ExtraArgs)},
	}
	if flags := metricsFlags(c); flags != nil {
		all[scheduler] = Program{Flags: flags}
	}
	return all
}

// besides are flags with those of some lists that the user gives, too.
func besides(flags, lists, users map[string]string) map[string]string {
	maps.DeleteFunc(lists, func(name, _ string) bool {
		_, given := users[name]
		return !given
	})
	maps.Copy(flags, lists)
	return flags
}
