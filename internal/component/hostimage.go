package component

import (
	"slices"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Tools is the host image with programs that others call by name, and that a host may lack: nft, iptables.
const Tools = "tools"

// HostImage is an image of the bundle that hosts run without a container runtime. Older bundles have none, and bring
// the same programs as packages for Debian 12.
func (c Context) HostImage(name string) (image files.HostImage, found bool) {
	return c.Unpacked(bundle.HostImagePrefix+name, name)
}

// Unpacked is any image of the bundle as a host image of some name.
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

// HasHostImages says whether the bundle has them.
func (c Context) HasHostImages() bool {
	_, found := c.HostImage(Tools)
	return found
}

// ToolsInPath is the line of a unit by which its program finds the tools, after the host's own.
func (c Context) ToolsInPath() string {
	if !c.HasHostImages() {
		return ""
	}
	return "Environment=PATH=" + facts.SystemPath + ":" + facts.ToolsDir + "\n"
}

// Nft is the path of nft on a host. Its own comes first: an older one may fail on rules that a newer one wrote.
func (c Context) Nft(host string) string {
	if c.HasHostImages() && slices.Contains(c.Hosts[host].Lacks, facts.Nft) {
		return facts.ToolsDir + "/nft"
	}
	return facts.Nft
}
