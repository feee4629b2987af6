package resource

import (
	"path"
	"testing"
)

func FuzzKubeletRootIn(f *testing.F) {
	for _, c := range []struct{ content, want string }{
		{`KUBELET_KUBEADM_ARGS="--node-ip=192.0.2.1"`, "/var/lib/kubelet"},
		{`KUBELET_KUBEADM_ARGS="--node-ip=192.0.2.1 --root-dir=/data/k"`, "/data/k"},
		{`KUBELET_KUBEADM_ARGS="--root-dir=/da`, ""},
		{"", ""},
	} {
		if root, known := KubeletRootIn(c.content); known != (c.want != "") || (known && root != c.want) {
			f.Errorf("%s: got %s, %t; want %q", c.content, root, known, c.want)
		}
		f.Add(c.content)
	}

	f.Fuzz(func(t *testing.T, content string) {
		if root, known := KubeletRootIn(content); !path.IsAbs(root) || (!known && root != DefaultKubeletRoot) {
			t.Errorf("KubeletRootIn(%q) = %q, %t; want an absolute path, and the default if it is unknown",
				content, root, known)
		}
	})
}
