package facts

import "strings"

// VolumesDir holds the emptyDir volumes of Pods.
const VolumesDir = "/var/lib/kubelet"

// ProgramDirs are where the binaries of a cluster run from.
func ProgramDirs() []string { return []string{"/usr/local/bin", "/opt/cni", "/opt/kubewright"} }

// ExecUnit is the unit that lets binaries run from a directory on a file system that is mounted noexec.
func ExecUnit(dir string) string {
	return "kubewright-exec" + strings.ReplaceAll(dir, "/", "-") + ".service"
}
