// Package additions separates Kubewright's settings in a configuration file from what other programs have added to it.
// It performs no I/O.
package additions

import "fmt"

// Format names the syntax of a file. The values are stored on hosts, and must never change.
type Format string

// The formats.
const (
	// CNIChain is a CNI configuration list, to which service meshes append their plugins.
	CNIChain Format = "cni"
	// RegistryHosts is a hosts.toml of containerd, to which image caches add their mirrors.
	RegistryHosts Format = "registry-hosts"
)

// Settings returns Kubewright's settings in a file, in a form that does not depend on layout or additions. It fails if
// the content cannot be parsed. The error may quote the content.
func (f Format) Settings(content []byte) ([]byte, error) {
	switch f {
	case CNIChain:
		return chainSettings(content)
	case RegistryHosts:
		return hostsSettings(content)
	}
	return nil, fmt.Errorf("unknown file format %q", f)
}

// Merge returns desired with the additions in existing. It returns desired unchanged if there are none, or if either
// cannot be parsed.
func (f Format) Merge(desired, existing []byte) []byte {
	var merged []byte
	var err error
	switch f {
	case CNIChain:
		merged, err = mergeChain(desired, existing)
	case RegistryHosts:
		merged, err = mergeHosts(desired, existing)
	}
	if err != nil || merged == nil {
		return desired
	}
	return merged
}
