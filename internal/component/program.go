package component

import (
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Members are the binaries that a program of a pulled bundle runs. They are installed before it.
func Members(b *bundle.Bundle, name string) []resource.Resource {
	var list []resource.Resource
	for _, member := range b.Members(name) {
		p, _ := Program(b, member)
		list = append(list, p)
	}
	return list
}

// Program finds one in a bundle; without it only the name is known.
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
