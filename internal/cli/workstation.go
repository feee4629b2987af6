package cli

import (
	"io/fs"
	"os"

	"github.com/kubewright/kubewright/internal/cluster"
)

// workstation is this computer, as seen from a cluster file in dir.
type workstation struct{ dir string }

func (w workstation) Stat(path string) (fs.FileInfo, error) {
	return os.Stat(cluster.Resolve(w.dir, path))
}

func (w workstation) Open(path string) (fs.File, error) { return os.Open(cluster.Resolve(w.dir, path)) }

func (workstation) LookupEnv(name string) (string, bool) { return os.LookupEnv(name) }
