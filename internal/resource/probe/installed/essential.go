package installed

import (
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// needs tells which of a host's recorded resources Pods depend on:
//
//   - All software and all running services, unless they are auxiliary.
//   - The unit file of such a service, and the resources whose changes restart or reload it.
//   - The CNI configuration, and the credentials in /etc/kubernetes unless they are auxiliary.
//
// New software therefore counts as essential until it is listed as auxiliary.
type needs struct {
	services []systemd.Unit
	// imageDirs lists the directories of the essential host images.
	imageDirs []string
}

func needsOf(recorded []resource.Resource) (n needs) {
	for _, r := range recorded {
		switch r := r.(type) {
		case systemd.Unit:
			if r.Active && path.Ext(r.Name) == ".service" && !isAuxiliary(r.Name) {
				n.services = append(n.services, r)
			}
		case files.HostImage:
			if !isAuxiliary(r.Name) {
				n.imageDirs = append(n.imageDirs, r.Dir())
			}
		}
	}
	return n
}

// isAuxiliary reports whether Pods run without a program, host image, service or credential: it serves
// administrators, backups, monitoring, logs or the clock.
func isAuxiliary(name string) bool {
	withoutExtension := strings.TrimSuffix(path.Base(name), path.Ext(name))
	switch strings.TrimPrefix(withoutExtension, "kubewright-") {
	case "ctr", "crictl", "crio-import", "kubectl", "kubeadm", "helm", "admin", "super-admin",
		"backup", "backup-etcd-client",
		"etcd", "etcdctl", "etcdutl", "kube-apiserver", // the cluster runs these from images
		"metrics", "exporter", "systemd-journald", "chrony", "chronyd", "systemd-timesyncd":
		return true
	}
	return false
}

// include reports whether Pods depend on a resource.
func (n needs) include(r resource.Resource) bool {
	for _, service := range n.services {
		own := []resource.ID{service.ID(), files.File{Path: facts.UnitDir + "/" + service.Name}.ID()}
		if slices.Contains(append(own, service.TriggeredBy()...), r.ID()) || service.Reads(r.ID()) {
			return true
		}
	}

	switch r := r.(type) {
	case credential.CA:
		return true
	case credential.Certificate, credential.Kubeconfig, credential.SharedFile:
		return isInAny(r.ID().Name, path.Dir(credential.PKIDir)) && !isAuxiliary(r.ID().Name)
	case files.Link:
		return isInAny(r.Path, facts.CNIDir) || isInAny(r.Target, n.imageDirs...)
	case files.HostImage:
		return !isAuxiliary(r.Name)
	case files.File, podnetwork.PodRangeFile:
		return isInAny(r.ID().Name, facts.CNIDir)
	}
	return false
}

// isInAny reports whether a path is one of the directories, or below one.
func isInAny(file string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return strings.HasPrefix(file+"/", dir+"/") })
}

// isEssentialImage reports whether the loss of one of a bundle's images is a fault. Docker and an external CRI-O do not
// pin them, so the kubelet deletes unused ones when the disk fills up. It spares only the sandbox image.
func isEssentialImage(r resource.Resource, name string) bool {
	isSandbox := strings.HasPrefix(path.Base(name), "pause:")
	switch r := r.(type) {
	case containerd.Images:
		return true
	case crio.Images:
		return isSandbox || r.Importer != crio.Skopeo
	}
	return isSandbox
}
