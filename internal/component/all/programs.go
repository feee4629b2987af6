package all

import (
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/clusterobjects"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
)

// programs returns the flags and volumes of the control plane components for kubeadm's configuration, so that an
// upgrade with kubeadm preserves them.
func programs(c *cluster.Cluster) (map[string]clusterobjects.Program, error) {
	flags, err := etcd.OwnFlags(c)
	if err != nil {
		return nil, err
	}
	all := map[string]clusterobjects.Program{"etcd": {Args: flags}}
	for name, p := range controlplane.Programs(c) {
		program := clusterobjects.Program{Args: p.Flags}
		for _, m := range p.Mounts {
			program.Volumes = append(program.Volumes, clusterobjects.Volume{
				Name: m.Name, HostPath: m.Path, MountPath: m.Path, ReadOnly: !m.Writable, PathType: string(m.Type)})
		}
		all[name] = program
	}
	return all, nil
}
