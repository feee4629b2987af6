package clustertest

import (
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/bundle"
)

// Everything returns a bundle of Kubernetes v1.37.1 with everything that a cluster needs.
func Everything() *bundle.Bundle { return EverythingOf("v1.37.1") }

// EverythingOf returns a complete test bundle for the given Kubernetes version.
func EverythingOf(version string) *bundle.Bundle {
	etcdVersion := "3.7.3-0"
	if semver.Compare(semver.MajorMinor(version), "v1.37") < 0 {
		etcdVersion = "3.6.17-0"
	}

	hash := func(letter string) v1.Hash { return v1.Hash{Algorithm: "sha256", Hex: strings.Repeat(letter, 64)} }
	b := &bundle.Bundle{Kubernetes: version, Platform: "linux/amd64", Parts: []bundle.Part{
		{Kind: bundle.Packages, Name: "debian-12",
			Blobs: []bundle.Blob{{Digest: hash("a"), MediaType: bundle.RepositoryLayer}}}}}
	for _, name := range []string{"containerd", "ctr", "containerd-shim-runc-v2", "runc", "crictl", "kubernetes", "cni",
		"etcd", "etcdctl", "etcdutl"} {
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Programs, Name: name, Blobs: []bundle.Blob{
			{Digest: hash("b"), Size: 1000, MediaType: bundle.ProgramLayer, Title: name, Commands: []string{"kubelet",
				"kubectl", "kubeadm"}}}})
	}

	for _, name := range []string{"coredns/coredns:v1.14.6", "etcd:" + etcdVersion, "kube-apiserver:" + version,
		"kube-controller-manager:" + version, "kube-proxy:" + version,
		"kube-scheduler:" + version, "metrics-server/metrics-server:v0.9.0", "pause:3.10.2", "flannel:v0.28.4",
		"kubewright-approver:v0.1.0", "kubewright-policy:v0.1.0",
		"host-haproxy", "host-keepalived", "host-chrony", "host-tools"} {
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Image, Name: "registry.k8s.io/" + name,
			Digest: hash("c").String()})
	}
	return b
}

// WithOptional adds CRI-O, Docker and the registry to a bundle.
func WithOptional(b *bundle.Bundle) *bundle.Bundle {
	b.Optional = []string{"cri-o", "docker", "registry"}
	// The new parts are copies of an existing program and image, under other names.
	program, _ := b.Program("runc")
	image, _ := b.Image("pause")
	for _, name := range []string{"crio", "crio-import", "pinns", "cri-dockerd", "registry"} {
		program.Title = name
		b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Programs, Name: program.Title,
			Blobs: []bundle.Blob{program}})
	}
	for _, name := range []string{"conmon", "docker", "cri-dockerd-tools"} {
		image.Name = "kubewright.dev/host-" + name
		b.Parts = append(b.Parts, image)
	}
	return b
}
