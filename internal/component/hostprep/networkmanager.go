package hostprep

import (
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// pluginInterfaces returns the name patterns of the interfaces that the network plugin creates. NetworkManager's udev
// rules already exclude veth interfaces.
func pluginInterfaces(c *cluster.Cluster) []string {
	if c.Provided(v1alpha1.ProvidesNetwork) { // the plugin is unknown, so list names that only network plugins use
		return []string{"cni0", "flannel*", "cali*", "tunl0", "vxlan*.calico", "*.cali", "cilium_*"}
	}
	switch c.Network.Plugin {
	case v1alpha1.Flannel:
		return []string{"cni0", "flannel*"}
	case v1alpha1.Routed:
		return []string{"cni0"}
	case v1alpha1.Calico:
		return []string{"cali*", "tunl*", "vxlan*.calico"}
	}
	return nil
}

// networkManager returns the resources that make NetworkManager ignore the network plugin's interfaces, whose routes it
// could otherwise remove. The file sorts last and uses "+=", which keeps the devices that other files list.
func networkManager(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []resource.Resource {
	names := pluginInterfaces(c)
	if !f.Services.NetworkManager || !c.IsNode(h) || len(names) == 0 {
		return nil
	}
	file := files.NewFile("/etc/NetworkManager/conf.d/zz-kubewright.conf", header("network.plugin")+
		"[keyfile]\nunmanaged-devices+=interface-name:"+strings.Join(names, ";interface-name:")+"\n")
	return []resource.Resource{file, kernel.NetworkManagerReloaded{After: []resource.ID{file.ID()}}}
}

// checkCloudSetup warns about nm-cloud-setup on a node. Kubewright leaves it enabled, because it also configures the
// instance's secondary addresses.
func checkCloudSetup(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []plan.Finding {
	if len(f.Services.CloudSetup) == 0 || !c.IsNode(h) {
		return nil
	}
	return []plan.Finding{{
		Message: "nm-cloud-setup is enabled, and its routing rules can cut the host off from its Pods",
		Remedy: "Run \"systemctl disable --now " + strings.Join(f.Services.CloudSetup, " ") +
			"\" and reboot the host. Configure any secondary IP addresses of the instance yourself"}}
}
