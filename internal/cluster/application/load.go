package application

import (
	"errors"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/decrypt"
)

// ErrNotLoaded is the error of every entry in the result of Declared.
var ErrNotLoaded = errors.New("this command does not read the files of manifests and charts")

// Declared returns the entries of a cluster file without reading their files. Each has the error ErrNotLoaded, so that
// none can be mistaken for an entry without objects.
func Declared(spec *v1alpha1.Cluster) Set {
	var s Set
	for _, m := range spec.Manifests {
		wait, _ := time.ParseDuration(m.Timeout) // the cluster file is valid
		s.Manifests = append(s.Manifests, Manifest{Manifest: m, Wait: wait, Err: ErrNotLoaded})
	}
	for _, c := range spec.Charts {
		wait, _ := time.ParseDuration(c.Timeout)
		s.Charts = append(s.Charts, Chart{Chart: c, Wait: wait, Err: ErrNotLoaded})
	}
	return s
}

// Load returns the entries of a cluster file with the contents of their local files. resolve converts a path in the
// cluster file to a path on this computer. A failure is recorded in the Err of its entry. For run, see
// decrypt.Decrypter.Run. If k is nil, kustomizations have the error ErrNotLoaded.
func Load(spec *v1alpha1.Cluster, resolve func(string) string, run func(string) ([]byte, error), k Kustomizer) Set {
	s := Declared(spec)
	d := decrypt.Decrypter{Decryption: spec.Decryption, Run: run}
	for i := range s.Manifests {
		m := &s.Manifests[i]
		m.Err = m.load(file{m.Path, resolve(m.Path)}, d, k)
	}
	for i := range s.Charts {
		s.Charts[i].Err = s.Charts[i].load(resolve, d)
	}
	return s
}

func (c *Chart) load(resolve func(string) string, d decrypt.Decrypter) (err error) {
	err = c.mergeValues(resolve, d)
	if err != nil || c.IsRemote() {
		return err
	}
	return c.readArchive(file{c.Chart.Chart, resolve(c.Chart.Chart)}, d.Skip)
}
