package mounts

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// directory is a state directory on a host.
type directory struct {
	path string
	// data describes the content in messages.
	data string
	// units must not run while the directory is unmounted.
	units []string
	// blocksOnlyItsStep is true if a missing mount blocks the step that uses the directory, and not the whole host.
	blocksOnlyItsStep bool
}

// directories returns the state directories of a host: those that the cluster file configures, and those that the host
// still uses. A host that was removed from the cluster file has no roles.
func directories(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []directory {
	var list []directory
	// add lists a copy of d for each path, except for empty paths and those already listed.
	add := func(d directory, paths ...string) {
		for _, path := range paths {
			d.path = path
			if d.path != "" && !slices.ContainsFunc(list, func(other directory) bool { return other.path == d.path }) {
				list = append(list, d)
			}
		}
	}

	// etcd is a static Pod, so only the kubelet can start it.
	kubelet := []string{systemd.KubeletUnit}
	mainEtcd := directory{data: "the etcd data", units: kubelet}
	eventsEtcd := directory{data: "the events etcd data", units: kubelet}
	if c.HasMember(h) {
		add(mainEtcd, c.Etcd.DataDir)
	}
	if slices.Contains(c.Etcd.Events.Hosts, h.Name) {
		add(eventsEtcd, c.Etcd.Events.DataDir)
	}

	// Paths from the facts f are in use now, even if the cluster file no longer configures them.
	add(mainEtcd, f.Kubernetes.Etcd.DataDir)
	add(eventsEtcd, f.Kubernetes.Events.DataDir)
	volumes := directory{data: "the kubelet's data", units: kubelet}
	runtime := directory{data: "the container runtime's data"}
	if c.HasKubelet(h) || f.Kubernetes.Runtime != "" {
		add(volumes, facts.VolumesDir, f.Kubernetes.KubeletRoot)
	}

	if c.HasKubelet(h) {
		add(volumes, c.KubeletOf(h).RootDir)
		r := c.RuntimeOf(h)
		runtime.units = runtimeUnits(r)
		if r.External() { // the user manages the runtime, so only the host knows its directories
			add(runtime, f.Docker.Root, f.Docker.ContainerdRoot, f.CRIO.Root)
		} else {
			add(runtime, r.Root)
		}
	}

	add(runtime, f.Kubernetes.RuntimeRoot)
	if slices.Contains(h.Roles, v1alpha1.ControlPlane) && c.TakesBackups() {
		add(directory{data: "backups", blocksOnlyItsStep: true,
			units: []string{facts.BackupUnit, "kubewright-backup-test.service"}}, c.Backup.Directory)
	}
	if cluster.IsRegistry(h) {
		add(directory{data: "the registry's images", blocksOnlyItsStep: true,
			units: []string{"kubewright-registry.service", "kubewright-registry-gc.service"}}, c.Registry.DataDir)
	}
	return list
}

// StateDirectories returns the directories in which a host keeps the data of etcd, the kubelet, the runtime, backups
// and the registry.
func StateDirectories(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []string {
	return lists.Map(directories(c, h, f), func(d directory) string { return d.path })
}

// runtimeUnits returns the units of a runtime that Kubewright manages. They do not include an external one.
func runtimeUnits(r v1alpha1.Runtime) []string {
	known := facts.RuntimeNamed(r.Name)
	if r.Name == v1alpha1.Docker && !r.Docker.External {
		return append(known.Units(), facts.DockerContainerdUnit)
	}
	if r.Name == v1alpha1.CRIO && r.External() {
		return nil
	}
	return []string{known.Unit}
}
