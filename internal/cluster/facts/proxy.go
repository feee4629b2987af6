package facts

// BackupUnit takes the scheduled backups on a control plane node.
const BackupUnit = "kubewright-backup.service"

// InheritedProxy describes the services that get an HTTP proxy from systemd's own environment, because their units do
// not override it. Units from kubeadm's packages and from earlier releases do not.
type InheritedProxy struct {
	Runtime bool `json:"runtime,omitempty"`
	Kubelet bool `json:"kubelet,omitempty"`
	Backups bool `json:"backups,omitempty"`
}

// PullingUnit returns the unit of the runtime that pulls images.
func (r ContainerRuntime) PullingUnit() string {
	units := r.Units()
	return units[len(units)-1]
}
