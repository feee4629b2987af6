// Package local implements resource.Env for the host on which this process runs.
package local

import (
	"io"
	"os"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// Machine is the host on which this process runs.
type Machine struct {
	Files   files.Local
	Kernel  kernel.Local
	Exec    Exec
	Systemd *systemd.Local
	CRI     *container.Local

	datagrams measure.Datagrams
}

// New returns the local host, with file access confined to the directory root. The root applies only to files; the
// kernel and systemd are always the host's. The caller must close the Machine.
func New(root string) (*Machine, error) {
	tree, err := files.NewLocal(root)
	if err != nil {
		return nil, err
	}
	run := Exec{}
	return &Machine{Files: tree, Kernel: kernel.Local{Exec: run}, Exec: run, Systemd: &systemd.Local{Exec: run},
		CRI: &container.Local{InUse: container.EndpointInUse}}, nil
}

// Env returns the environment through which resources act on the host. The caller must set Blob and Kept.
func (m *Machine) Env() *resource.Env {
	return &resource.Env{Files: m.Files, Systemd: m.Systemd, Kernel: m.Kernel, Exec: m.Exec, CRI: m.CRI,
		Containerd: containerd.Local{CRI: m.CRI}, Measure: measure.Local{Datagrams: &m.datagrams},
		Program: func() (io.ReadCloser, error) { return os.Open("/proc/self/exe") }}
}

// Close closes the connections to systemd and the container runtimes, and the root directory.
func (m *Machine) Close() error {
	m.Systemd.Close()
	m.CRI.Close()
	return m.Files.Close()
}
