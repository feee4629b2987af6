package controlplane

import (
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// pkiMount mounts the cluster's PKI directory.
var pkiMount = staticpod.Mount{Name: "k8s-certs", Path: credential.PKIDir, Type: corev1.HostPathDirectoryOrCreate}

// file returns a mount for a file that must exist. The kubelet must not create an empty one in its place.
func file(name, path string) staticpod.Mount {
	return staticpod.Mount{Name: name, Path: path, Type: corev1.HostPathFile}
}

// kubeconfig returns the mount for a component's kubeconfig.
func kubeconfig(name string) staticpod.Mount {
	return staticpod.Mount{Name: "kubeconfig", Path: kubernetesDir + "/" + name, Type: corev1.HostPathFileOrCreate}
}

// caSymlinkDirs lists, by package manager, the directories that symlinks in /etc/ssl/certs point into. kubeadm mounts
// whichever of them exist (cmd/kubeadm/app/phases/controlplane/volumes.go).
var caSymlinkDirs = map[string][]string{
	"apt": {"/etc/ca-certificates", "/usr/share/ca-certificates", "/usr/local/share/ca-certificates"},
	"dnf": {"/etc/pki/ca-trust", "/etc/pki/tls/certs"},
}

// trustedCAs returns the mounts for the host's CA trust store.
func trustedCAs(f facts.Host) []staticpod.Mount {
	mounts := []staticpod.Mount{{Name: "ca-certs", Path: "/etc/ssl/certs", Type: corev1.HostPathDirectoryOrCreate}}
	for _, dir := range caSymlinkDirs[f.Packages] {
		mounts = append(mounts, staticpod.Mount{Name: strings.ReplaceAll(dir, "/", "-")[1:], Path: dir,
			Type: corev1.HostPathDirectoryOrCreate})
	}
	return mounts
}
