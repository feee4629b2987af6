// Package importer converts the configuration of other installers (RKE, kubeadm, k0sctl, kubespray) to a cluster file.
// It works only on files and never contacts a host or a running cluster.
//
// The source is parsed into a tree of nodes, and the cluster file is built as a tree of fields. Each field records the
// nodes that it came from. Validation then removes the fields that Kubewright rejects. Finally, the report walks the
// source: a key counts as carried over only if a written field came from it, so no key is dropped silently.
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
	// ControlPlanes and Workers are the hosts of a kubeadm configuration, which does not list them. Each needs an
	// Address, and may have a Name, a User and a Port.
	ControlPlanes, Workers []draft.Host
	// Versions lists the supported Kubernetes versions, newest first.
	Versions []string
	// Output is the name of the cluster file, used in messages.
	Output string
}

// Formats returns the names of the supported source formats.
func Formats() []string { return []string{"rke", "kubeadm", "k0sctl", "kubespray"} }

// conversion holds the state of one call to Convert.
type conversion struct {
	Input
	reader
	file  *field  // root of the cluster file
	roots []*node // all documents of all files
	notes []string
}

// Convert generates a cluster file and reports the outcome of each source key. It returns an error only if the source
// cannot be read. An incomplete source yields a report with Problems.
func Convert(in Input) (*Report, error) {
	c := &conversion{Input: in, file: &field{typ: reflect.TypeFor[v1alpha1.Cluster]()}}
	if err := c.load(); err != nil {
		return nil, err
	}
	if c.Format != "kubeadm" && len(c.ControlPlanes)+len(c.Workers) > 0 {
		return nil, fmt.Errorf("%s lists its own hosts: --control-plane and --worker apply only to kubeadm configurations", c.File)
	}
	c.file.setAll("apiVersion=" + v1alpha1.APIVersion + " kind=" + v1alpha1.Kind)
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

// load parses the source and determines its format.
func (c *conversion) load() error {
	formats := strings.Join(Formats(), ", ")
	if c.Format != "" && !slices.Contains(Formats(), c.Format) {
		return fmt.Errorf("--format %q: expected one of %s", c.Format, formats)
	}
	text, err := c.decode(c.File, c.Content)
	switch {
	case err != nil:
	case isVault(text):
		err = fmt.Errorf("%s is encrypted with Ansible Vault; import a decrypted copy", c.File)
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
		c.Format = cmp.Or(c.Format, detectFormat(doc))
		if strings.HasPrefix(doc.get("apiVersion").peek(), "kubewright.dev/") {
			return errors.New(c.File + " is already a Kubewright cluster file")
		}
	}
	if c.Format == "" {
		return fmt.Errorf("%s: cannot detect the format: found no RKE nodes, no kubeadm or k0sctl apiVersion and "+
			"no Ansible groups; specify the format with --format (%s)", c.File, formats)
	}
	return nil
}

func detectFormat(doc *node) string {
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
