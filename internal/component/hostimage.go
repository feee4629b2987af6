package component

import (
	"slices"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Tools names the bundle image that supplies binaries which other programs call by name and which a host may lack, such
// as nft and iptables.
const Tools = "tools"

// HostImage returns the named host image, which is an image in the bundle that hosts run without a container runtime.
// Older bundles have none, and provide the same binaries as Debian 12 packages.
func (c Context) HostImage(name string) (image files.HostImage, found bool) {
	return c.Unpacked(bundle.HostImagePrefix+name, name)
}

// Unpacked looks up the bundle's image named by inBundle, and returns it as an image to unpack on hosts under the given
// name.
func (c Context) Unpacked(inBundle, name string) (image files.HostImage, found bool) {
	if c.Bundle == nil {
		return image, false
	}
	part, found := c.Bundle.Image(inBundle)
	if !found {
		return image, false
	}
	image = files.HostImage{Name: name, Content: part.Content()}
	for _, b := range part.Blobs {
		image.Layers = append(image.Layers, b.Digest.String())
	}
	return image, true
}

// HasHostImages reports whether the bundle has images that hosts unpack and run without a container runtime.
func (c Context) HasHostImages() bool {
	_, found := c.HostImage(Tools)
	return found
}

// ToolsInPath returns the systemd directive that adds the bundled tools, such as nft, to PATH after the host's own
// binaries. It returns "" if the bundle has no such tools.
func (c Context) ToolsInPath() string {
	if !c.HasHostImages() {
		return ""
	}
	return "Environment=PATH=" + facts.SystemPath + ":" + facts.ToolsDir + "\n"
}

// Nft returns the path of nft on a host. It prefers the host's own binary to the bundled one, because an older nft may
// fail on rules that a newer nft wrote.
func (c Context) Nft(host string) string {
	if c.HasHostImages() && slices.Contains(c.Hosts[host].Lacks, facts.Nft) {
		return facts.ToolsDir + "/nft"
	}
	return facts.Nft
}
