package controlplane

import (
	"maps"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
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

// Programs are all of them, by name. It is the same on all hosts.
func Programs(c *cluster.Cluster) map[string]Program {
	// mounts are what a program has besides those that kubeadm gives it.
	mounts := func(program string, kubeadms []staticpod.Mount, own ...staticpod.Mount) []staticpod.Mount {
		h := v1alpha1.Host{Roles: []v1alpha1.Role{v1alpha1.ControlPlane}}
		return component.OptionsOf(c, program).Mounts(c, h, append(kubeadms, own...)...)[len(kubeadms):]
	}
	flags := besides(ownAPIServerFlags(c), apiServerLists(c), c.Cluster.APIServer.ExtraArgs)
	flags[pluginsFlag] = admissionPlugins(c) // kubeadm has fewer
	return map[string]Program{
		apiServer: {flags, mounts(apiServer, append(trustedCAs(facts.Host{}), keys), ownAPIServerMounts(c)...)},
		controllerManager: {
			besides(ownControllerManagerFlags(c), map[string]string{"controllers": controllers},
				c.ControllerManager.ExtraArgs),
			mounts(controllerManager, append(trustedCAs(facts.Host{}), keys, kubeconfig(controllerManagerConf)))},
		scheduler: {ownSchedulerFlags(c), mounts(scheduler, []staticpod.Mount{kubeconfig(schedulerConf)})},
	}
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
