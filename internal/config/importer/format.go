package importer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Formats returns the names of the supported source formats.
func Formats() []string { return []string{"rke", "kubeadm", "k0sctl", "kubespray", "kubekey"} }

const startAfresh = "create a cluster file with \"kubewright init ADDRESS...\", and copy the settings manually"

// load parses the source and determines its format.
func (c *conversion) load() error {
	if c.Format != "" && !slices.Contains(Formats(), c.Format) {
		return fmt.Errorf("--format %q: expected one of %s", c.Format, strings.Join(Formats(), ", "))
	}

	text, err := c.decode(c.File, c.Content)
	switch {
	case err != nil: // returned below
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
		if apiGroup(doc) == "kubewright.dev" {
			return errors.New(c.File + " is already a Kubewright cluster file")
		}
	}

	if c.Format == "" {
		return fmt.Errorf("%s: %s", c.File, unknownFormat(c.roots[0]))
	}
	return nil
}

func apiGroup(doc *node) string {
	group, _, _ := strings.Cut(doc.get("apiVersion").peek(), "/")
	return group
}

// detectFormat returns the format of a document, or "" if it is unknown.
func detectFormat(doc *node) string {
	switch apiGroup(doc) {
	case "k0sctl.k0sproject.io", "k0s.k0sproject.io":
		return "k0sctl"
	case "kubeadm.k8s.io", "kubelet.config.k8s.io", "kubeproxy.config.k8s.io":
		return "kubeadm"
	case "kubekey.kubesphere.io":
		return "kubekey"
	case "": // Ansible inventories and RKE files have no apiVersion
		if doc.get("*.hosts *.children") != nil {
			return "kubespray"
		}
		if doc.get("nodes services.kube-api") != nil {
			return "rke"
		}
	}
	return ""
}

// unknownFormat explains what to do with a document that is in none of the formats. It suggests --format only where
// that can help.
func unknownFormat(doc *node) string {
	formats := strings.Join(Formats(), ", ")
	switch {
	case doc.get("data.ClusterConfiguration") != nil:
		return "this is kubeadm's ConfigMap; import the output of \"kubectl -n kube-system get configmap " +
			"kubeadm-config -o jsonpath={.data.ClusterConfiguration}\""
	case apiGroup(doc) != "":
		return fmt.Sprintf("cannot import files with apiVersion %.80q (the formats are %s); %s",
			doc.get("apiVersion").peek(), formats, startAfresh)
	case doc.get("kube_*") != nil:
		return "this looks like a file of kubespray variables; import the inventory file, and its group_vars and " +
			"host_vars are read too"
	case doc.get("tls-san write-kubeconfig-mode cluster-init server") != nil:
		return "this looks like the configuration of one RKE2 or K3s node, which cannot be imported; " + startAfresh
	}
	return fmt.Sprintf("cannot detect the format: found no apiVersion, RKE nodes or Ansible groups. If the file is "+
		"in one of the formats %s, specify it with --format; otherwise %s", formats, startAfresh)
}

// listsHosts reports whether the source is of a kind that lists all hosts of the cluster.
func (c *conversion) listsHosts() bool {
	if c.Format == "k0sctl" { // a k0s configuration on its own has no hosts
		return slices.ContainsFunc(c.roots, func(doc *node) bool { return doc.get("spec.hosts") != nil })
	}
	return c.Format != "kubeadm"
}
