package controlplane

import (
	"maps"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
)

// Program holds the settings that Kubewright gives a control plane component beyond kubeadm's defaults and the flags in
// the cluster file. The component would lose them if kubeadm rewrote its manifest without knowing them.
type Program struct {
	// Flags are without leading dashes. They include kubeadm's list-valued flags that the cluster file extends
	// (staticpod.Values).
	Flags map[string]string
	// Mounts are files and directories on the host.
	Mounts []staticpod.Mount
}

// Programs returns the flags and mounts that each control plane component has in addition to kubeadm's, by component
// name. They are the same on all hosts.
func Programs(c *cluster.Cluster) map[string]Program {
	// mounts returns the mounts of a component other than kubeadm's, which come first in the full list. The result is
	// the same on all hosts, so a placeholder host and empty facts are enough.
	mounts := func(program string, kubeadmMounts []staticpod.Mount, added ...staticpod.Mount) []staticpod.Mount {
		h := v1alpha1.Host{Roles: []v1alpha1.Role{v1alpha1.ControlPlane}}
		all := component.OptionsOf(c, program).Mounts(c, h, append(kubeadmMounts, added...)...)
		return all[len(kubeadmMounts):]
	}

	flags := withExtendedLists(ownAPIServerFlags(c), apiServerLists(c), c.Cluster.APIServer.ExtraArgs)
	flags[pluginsFlag] = admissionPlugins(c) // kubeadm enables fewer plugins
	return map[string]Program{
		apiServer: {
			Flags:  flags,
			Mounts: mounts(apiServer, append(trustedCAs(facts.Host{}), pkiMount), ownAPIServerMounts(c)...),
		},
		controllerManager: {
			Flags: withExtendedLists(ownControllerManagerFlags(c), map[string]string{"controllers": controllers},
				c.ControllerManager.ExtraArgs),
			Mounts: mounts(controllerManager,
				append(trustedCAs(facts.Host{}), pkiMount, kubeconfig(controllerManagerConf))),
		},
		scheduler: {
			Flags:  ownSchedulerFlags(c),
			Mounts: mounts(scheduler, []staticpod.Mount{kubeconfig(schedulerConf)}),
		},
	}
}

// withExtendedLists adds to flags each list-valued flag that the user also sets, and returns flags.
func withExtendedLists(flags, lists, users map[string]string) map[string]string {
	maps.DeleteFunc(lists, func(name, _ string) bool {
		_, given := users[name]
		return !given
	})
	maps.Copy(flags, lists)
	return flags
}
