// Package hostimage looks up the images in a bundle that hosts unpack and run without a container runtime.
package hostimage

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Tools names the bundle image that supplies binaries which other programs call by name and which a host may lack, such
// as nft and iptables.
const Tools = "tools"

// Find returns the named host image, which is an image in the bundle that hosts run without a container runtime.
// Older bundles have none, and provide the same binaries as Debian 12 packages.
func Find(b *bundle.Bundle, name string) (image files.HostImage, found bool) {
	return Unpacked(b, bundle.HostImagePrefix+name, name)
}

// Unpacked looks up the bundle's image named by inBundle, and returns it as an image to unpack on hosts under the given
// name.
func Unpacked(b *bundle.Bundle, inBundle, name string) (image files.HostImage, found bool) {
	if b == nil {
		return image, false
	}
	part, found := b.Image(inBundle)
	if !found {
		return image, false
	}
	image = files.HostImage{Name: name, Content: part.Content()}
	for _, blob := range part.Blobs {
		image.Layers = append(image.Layers, blob.Digest.String())
	}
	return image, true
}

// Available reports whether the bundle has images that hosts unpack and run without a container runtime.
func Available(b *bundle.Bundle) bool {
	_, found := Find(b, Tools)
	return found
}

// ToolsInPath returns the systemd directive that adds the bundled tools, such as nft, to PATH after the host's own
// binaries. It returns "" if the bundle has no such tools.
func ToolsInPath(b *bundle.Bundle) string {
	if !Available(b) {
		return ""
	}
	return "Environment=PATH=" + facts.SystemPath + ":" + facts.ToolsDir + "\n"
}

// Nft returns the path of nft on a host. It prefers the host's own binary to the bundled one, because an older nft may
// fail on rules that a newer nft wrote.
func Nft(c component.Context, h v1alpha1.Host) string {
	if Available(c.BundleOf(h)) && slices.Contains(c.Hosts[h.Name].Lacks, facts.Nft) {
		return facts.ToolsDir + "/nft"
	}
	return facts.Nft
}
