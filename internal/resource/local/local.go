// Package local is the machine that this process runs on, for resources to act on.
package local

import (
	"io"
	"os"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// Machine is the machine that this process runs on.
type Machine struct {
	Files   files.Local
	Kernel  kernel.Local
	Exec    Exec
	Systemd *systemd.Local
	CRI     *container.Local
}

// New is the machine with its files, or with those below another root directory, which it does not leave. Only files
// have another root: the kernel and systemd are the machine's. Close it when it is done with.
func New(root string) (*Machine, error) {
	tree, err := files.NewLocal(root)
	if err != nil {
		return nil, err
	}
	run := Exec{}
	return &Machine{Files: tree, Kernel: kernel.Local{Exec: run}, Exec: run, Systemd: &systemd.Local{Exec: run},
		CRI: &container.Local{InUse: container.EndpointInUse}}, nil
}

// Env is the machine for resources, which want Blob and Kept besides.
func (m *Machine) Env() *resource.Env {
	return &resource.Env{Files: m.Files, Systemd: m.Systemd, Kernel: m.Kernel, Exec: m.Exec, CRI: m.CRI,
		Containerd: containerd.Local{CRI: m.CRI}, Measure: Measure{},
		Program: func() (io.ReadCloser, error) { return os.Open("/proc/self/exe") }}
}

// Close lets go of the connections to systemd and container runtimes, and of the root directory.
func (m *Machine) Close() error {
	m.Systemd.Close()
	m.CRI.Close()
	return m.Files.Close()
}
