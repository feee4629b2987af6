// Package importer converts what other installers read (RKE, kubeadm, k0sctl, kubespray) to a cluster file. It knows
// files only: no host, and no running cluster.
//
// The source becomes a tree of nodes, the cluster file a tree of fields, and each field remembers the nodes that it
// came from. Validation removes the fields that Kubewright refuses. The report then walks the source: a key counts as
// carried over only if a field that was written came from it, so no key can be forgotten.
package importer

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// Host is one that the source does not name. All but its address may be empty.
type Host struct {
	Name, User, Address string
	Port                int
}

// Input is what is converted.
type Input struct {
	// File is the path of the source, for messages, and Content is what it holds.
	File    string
	Content []byte
	// Beside is the directory of the source, for group_vars and host_vars; may be nil.
	Beside fs.FS
	// Format is one of Formats; detected if it is empty.
	Format string
	// Name and User override the cluster's name and the SSH user of the source.
	Name, User string
	// ControlPlanes and Workers are the hosts of a kubeadm configuration.
	ControlPlanes, Workers []Host
	// Versions of Kubernetes that a cluster can have, newest first.
	Versions []string
	// Output is the name of the cluster file, for messages.
	Output string
}

// Formats are the sources that can be converted.
func Formats() []string { return []string{"rke", "kubeadm", "k0sctl", "kubespray"} }

// conversion is the state of one Convert.
type conversion struct {
	Input
	reader
	file  *field  // the cluster file
	roots []*node // all documents of all files
	notes []string
}

// Convert makes a cluster file and says what became of each key. An error means that the source cannot be read; a
// source that holds too little gives a file with Problems.
func Convert(in Input) (*Report, error) {
	c := &conversion{Input: in, file: &field{typ: reflect.TypeFor[v1alpha1.Cluster]()}}
	if err := c.load(); err != nil {
		return nil, err
	}
	if c.Format != "kubeadm" && len(c.ControlPlanes)+len(c.Workers) > 0 {
		return nil, fmt.Errorf("%s names its own hosts: --control-plane and --worker are only for kubeadm", c.File)
	}
	c.file.say("apiVersion=" + v1alpha1.APIVersion + " kind=" + v1alpha1.Kind)
	if c.Name != "" {
		c.file.at("name").set(c.Name)
	}
	switch c.Format {
	case "rke":
		c.rke(c.roots[0])
	case "kubeadm":
		c.kubeadm()
	case "k0sctl":
		c.k0sctl()
	case "kubespray":
		if err := c.kubespray(c.roots[0]); err != nil {
			return nil, err
		}
	}
	c.finishHosts()
	c.finishSettings()
	return c.report()
}

// load reads the source and settles its format.
func (c *conversion) load() error {
	formats := strings.Join(Formats(), ", ")
	if c.Format != "" && !slices.Contains(Formats(), c.Format) {
		return fmt.Errorf("--format %q: expected one of %s", c.Format, formats)
	}
	text, err := c.decode(c.File, c.Content)
	switch {
	case err != nil:
	case isVault(text):
		err = fmt.Errorf("%s is encrypted by Ansible Vault; convert a decrypted copy", c.File)
	case cmp.Or(c.Format, "kubespray") == "kubespray" && isINI(text):
		c.Format = "kubespray"
		c.roots, err = c.ini(c.File, text)
	default:
		c.roots, err = c.yaml(c.File, text)
	}
	if err != nil {
		return err
	}
	if len(c.roots) == 0 {
		return errors.New(c.File + " is empty")
	}
	for _, doc := range c.roots {
		c.Format = cmp.Or(c.Format, formatOf(doc))
		if strings.HasPrefix(doc.get("apiVersion").peek(), "kubewright.dev/") {
			return errors.New(c.File + " is a cluster file of Kubewright already")
		}
	}
	if c.Format == "" {
		return fmt.Errorf("%s: cannot tell what it is: it has neither RKE's nodes, nor an apiVersion of kubeadm or "+
			"k0sctl, nor Ansible's groups; name the format with --format (%s)", c.File, formats)
	}
	return nil
}

func formatOf(doc *node) string {
	switch group, _, _ := strings.Cut(doc.get("apiVersion").peek(), "/"); {
	case group == "k0sctl.k0sproject.io":
		return "k0sctl"
	case slices.Contains([]string{"kubeadm.k8s.io", "kubelet.config.k8s.io", "kubeproxy.config.k8s.io"}, group):
		return "kubeadm"
	case group != "":
	case len(doc.find("*.hosts")) > 0 || len(doc.find("*.children")) > 0:
		return "kubespray"
	case doc.get("nodes") != nil || doc.get("services.kube-api") != nil:
		return "rke"
	}
	return ""
}
