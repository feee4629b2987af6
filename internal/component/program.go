package component

import (
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Members returns the binaries that the named program runs if it is a wrapper script, as some programs are in bundles
// pulled from upstream releases. These binaries are installed before the program. It omits the API server, which only
// backups need on a host.
func Members(b *bundle.Bundle, name string) []resource.Resource {
	var list []resource.Resource
	for _, member := range b.Members(name) {
		if p, _ := Program(b, member); member != APIServerMember() {
			list = append(list, p)
		}
	}
	return list
}

// APIServerMember returns the name of the kube-apiserver binary in a pulled bundle. In a built bundle, the API server
// is a command of the program "kubernetes".
func APIServerMember() string { return bundle.MemberName("kubernetes", "kube-apiserver") }

// Program looks up a program in a bundle. If it is not found, only the Name of the result is set.
func Program(b *bundle.Bundle, name string) (files.Program, bool) {
	blob, found := b.Program(name)
	if !found {
		return files.Program{Name: name}, false
	}
	return files.Program{
		Name: name, Path: bundle.ProgramPath(name), Blob: blob.Digest.String(), Content: blob.Content,
		Size: blob.Size, Commands: blob.Commands,
	}, true
}
