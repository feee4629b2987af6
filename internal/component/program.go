package component

import (
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Members returns the binaries that the named program runs if it is a wrapper script, as some programs are in bundles
// pulled from upstream releases. These binaries are installed before the program.
func Members(b *bundle.Bundle, name string) []resource.Resource {
	var list []resource.Resource
	for _, member := range b.Members(name) {
		p, _ := Program(b, member)
		list = append(list, p)
	}
	return list
}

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
