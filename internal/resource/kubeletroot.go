package resource

import (
	"path"
	"strings"
)

// DefaultKubeletRoot is the kubelet's root directory unless kubelet.rootDir is set.
const DefaultKubeletRoot = "/var/lib/kubelet"

// KubeletFlags is the file with the flags that Kubewright passes to the kubelet. Like the kubelet's configuration and
// certificates, it does not move with the root directory.
const KubeletFlags = DefaultKubeletRoot + "/kubeadm-flags.env"

// KubeletRoot returns the root directory of the host's kubelet.
func KubeletRoot(env *Env) (string, error) {
	flags, err := ReadIfExists(env, KubeletFlags)
	root, _ := KubeletRootIn(string(flags))
	return root, err
}

// KubeletRootIn returns the root directory that the content of KubeletFlags selects. If the content is missing or
// damaged, it returns the default and false.
func KubeletRootIn(content string) (root string, known bool) {
	_, rest, _ := strings.Cut(content, `KUBELET_KUBEADM_ARGS="`)
	flags, _, complete := strings.Cut(rest, `"`)
	root = DefaultKubeletRoot
	for flag := range strings.FieldsSeq(flags) {
		if dir, found := strings.CutPrefix(flag, "--root-dir="); found && complete && path.IsAbs(dir) {
			root = path.Clean(dir)
		}
	}
	return root, complete
}
