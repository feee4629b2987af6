// Package own has the node software that Kubewright writes itself. A pulled bundle holds the kubewright program under
// their names. A built bundle holds them compiled from the same files, with the modules that distro pins.
//
// So the packages within import nothing of Kubewright, and any change to their Source changes built bundles.
package own

import (
	"bytes"
	"embed"
	"io/fs"
	"path"

	"github.com/kubewright/kubewright/internal/bundle/own/approver"
	"github.com/kubewright/kubewright/internal/bundle/own/flannel"
)

// policySource holds the enforcer's files. Its package is not imported, because it is large and needs Linux.
//
//go:embed policy/api.go policy/attachments.go policy/connection.go policy/enforcer.go policy/hold.go
//go:embed policy/kuberouter.go policy/main.go policy/nft.go policy/normalize.go policy/peers.go policy/view.go
var policySource embed.FS

// Source are the files of a package main that belong in a component's directory of distro, by their paths in it. Most
// components have none.
func Source(component string) (map[string][]byte, error) {
	switch component {
	case "approver":
		return asMain(approver.Source, "approver", ".")
	case "policy":
		source, err := fs.Sub(policySource, "policy")
		if err != nil {
			return nil, err
		}
		return asMain(source, "policy", ".")
	case "cni":
		return asMain(flannel.Source, "flannel", "flannel")
	}
	return nil, nil
}

func asMain(source fs.FS, pkg, dir string) (map[string][]byte, error) {
	names, err := fs.Glob(source, "*.go")
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for _, name := range names {
		b, err := fs.ReadFile(source, name)
		if err != nil {
			return nil, err
		}
		files[path.Join(dir, name)] = bytes.Replace(b, []byte("package "+pkg+"\n"), []byte("package main\n"), 1)
	}
	return files, nil
}
