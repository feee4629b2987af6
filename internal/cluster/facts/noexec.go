package facts

import "strings"

// VolumesDir holds the emptyDir volumes of Pods, unless kubelet.rootDir is set.
const VolumesDir = "/var/lib/kubelet"

// ProgramDirs returns the directories from which the cluster's binaries run.
func ProgramDirs() []string { return []string{"/usr/local/bin", "/opt/cni", "/opt/kubewright"} }

// ExecUnit returns the name of the unit that allows executing binaries in dir although its file system is mounted
// noexec.
func ExecUnit(dir string) string {
	return "kubewright-exec" + strings.ReplaceAll(dir, "/", "-") + ".service"
}
