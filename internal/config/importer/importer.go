// Package importer converts the configuration of other installers (RKE, kubeadm, k0sctl, kubespray, KubeKey) to a
// cluster file. It works only on files and never contacts a host or a running cluster.
//
// The source is parsed into a tree of nodes, and the cluster file is built as a tree of fields. Each field records the
// nodes that it came from. Validation then removes the fields that Kubewright rejects. Finally, the report walks the
// source: a key counts as carried over only if a written field came from it, so no key is dropped silently.
package importer

import (
	"fmt"
	"io/fs"
	"reflect"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/config/draft"
)

// Input holds the source and the options for a conversion.
type Input struct {
	// File is the path of the source, used in messages, and Content is its content.
	File    string
	Content []byte
	// Beside is the directory that contains the source, used for group_vars and host_vars. It may be nil.
	Beside fs.FS
	// Format is one of Formats, or empty to detect the format.
	Format string
	// Name and User override the cluster's name and the SSH user of the source.
	Name, User string
	// ControlPlanes and Workers are the hosts of a kubeadm or k0s configuration, which does not list them. Each
	// needs an Address, and may have a Name, a User and a Port.
	ControlPlanes, Workers []draft.Host
	// Versions lists the supported Kubernetes versions, newest first.
	Versions []string
	// Output is the name of the cluster file, used in messages.
	Output string
}

// conversion holds the state of one call to Convert.
type conversion struct {
	Input
	reader
	file  *field  // root of the cluster file
	roots []*node // all documents of all files
	notes []string
	// leadingNotes precede all other notes, because the reader must not miss them.
	leadingNotes []string
}

// Convert generates a cluster file and reports the outcome of each source key. It returns an error only if the source
// cannot be read. An incomplete source yields a report with Problems.
func Convert(in Input) (*Report, error) {
	c := &conversion{Input: in, file: &field{typ: reflect.TypeFor[v1alpha1.Cluster]()}}
	if err := c.load(); err != nil {
		return nil, err
	}
	if c.listsHosts() && len(c.ControlPlanes)+len(c.Workers) > 0 {
		return nil, fmt.Errorf("%s lists its own hosts: --control-plane and --worker apply only to kubeadm "+
			"and k0s configurations", c.File)
	}

	c.file.setAll("apiVersion=" + v1alpha1.APIVersion + " kind=" + v1alpha1.Kind)
	if c.Name != "" {
		c.file.at("name").set(c.Name)
	}
	c.hostsFromFlags()

	var err error
	switch c.Format {
	case "rke":
		c.rke(c.roots[0])
	case "kubeadm":
		c.kubeadm()
	case "k0sctl":
		c.k0sctl()
	case "kubespray":
		err = c.kubespray(c.roots[0])
	case "kubekey":
		err = c.kubekey()
	}
	if err != nil {
		return nil, err
	}

	c.finish()
	output, err := c.finalize()
	if err != nil {
		return nil, err
	}
	return c.report(output), nil
}

// finalize makes the last changes to the cluster file and returns it as YAML. The validation warnings that remain
// become notes.
func (c *conversion) finalize() (*written, error) {
	output, err := c.removeInvalid()
	if err != nil {
		return nil, err
	}
	if c.choseCilium() {
		if err := c.addCilium(output); err != nil {
			return nil, err
		}
	}

	_, warnings := validate(c.Output, output.text)
	for _, warning := range warnings {
		c.note("\"kubewright validate\" warns about %s.", withoutPosition(warning))
	}
	return output, nil
}
