package v1alpha1

import "strings"

// Manifest is a file or directory of Kubernetes objects that Kubewright applies.
type Manifest struct {
	// Name of the entry, a DNS label that is unique among manifests and charts. It labels the entry's objects.
	Name string `json:"name"`
	// Path is a YAML or JSON file, or a directory of such files, relative to the cluster file.
	Path string `json:"path"`
	// Namespace for objects that name none; default by default.
	Namespace string `json:"namespace,omitempty"`
	// After lists the manifests and charts that must be ready first, by name.
	After []string `json:"after,omitempty"`
	// Provides is network or cloud-controller if the entry installs the network plugin or the cloud controller manager.
	// It is then applied before everything that needs Pods, as are the entries in its after.
	Provides Capability `json:"provides,omitempty"`
	// Ports lists the ports to open in the firewalls of all nodes, such as 8472/udp or 9962-9964/tcp.
	Ports []string `json:"ports,omitempty"`
	// CreateOnce creates the objects a single time, and never changes or deletes them afterwards; false by default. Use
	// it to hand them over to Flux or Argo CD.
	CreateOnce bool `json:"createOnce,omitempty"`
	// Images lists images to collect for an air-gapped site, in addition to those in the entry's Pod templates.
	Images []string `json:"images,omitempty"`
	// Timeout limits the wait for the entry's workloads, from 1s to 2h; 5m by default.
	Timeout string `json:"timeout,omitempty"`
}

// Chart is a Helm chart that Kubewright installs.
type Chart struct {
	// Name of the Helm release, a DNS label of up to 53 characters that is unique among manifests and charts.
	Name string `json:"name"`
	// Chart is a directory or an archive relative to the cluster file, an oci:// address, or the chart's name in
	// repository.
	Chart string `json:"chart"`
	// Repository is the URL of a Helm repository.
	Repository string `json:"repository,omitempty"`
	// Version is the exact version of a chart from a repository or an OCI registry, for which it is required.
	Version string `json:"version,omitempty"`
	// Namespace of the release, which is created if it is missing; default by default.
	Namespace string `json:"namespace,omitempty"`
	// ValuesFiles lists YAML files with values, relative to the cluster file. Later files take precedence.
	ValuesFiles []string `json:"valuesFiles,omitempty"`
	// Values take precedence over valuesFiles. Keep passwords in valuesFiles, outside version control.
	Values map[string]any `json:"values,omitempty"`
	// After lists the manifests and charts that must be ready first, by name.
	After []string `json:"after,omitempty"`
	// Provides is network or cloud-controller if the entry installs the network plugin or the cloud controller manager.
	// It is then applied before everything that needs Pods, as are the entries in its after.
	Provides Capability `json:"provides,omitempty"`
	// Ports lists the ports to open in the firewalls of all nodes, such as 8472/udp or 9962-9964/tcp.
	Ports []string `json:"ports,omitempty"`
	// Images lists images to collect for an air-gapped site, in addition to those in the chart's Pod templates.
	Images []string `json:"images,omitempty"`
	// Timeout limits the wait for the release's hooks and workloads, from 1s to 2h; 5m by default.
	Timeout string `json:"timeout,omitempty"`
}

// IsRemote reports whether the chart comes from a repository or an OCI registry, and not from a local path.
func (c Chart) IsRemote() bool { return c.Repository != "" || strings.HasPrefix(c.Chart, "oci://") }
