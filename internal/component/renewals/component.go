package renewals

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Component returns the certificate renewal component. Its steps depend on those of all other components, so StepsAfter
// builds them.
func Component() component.Component {
	return component.Component{
		Name:   "certificate renewal",
		Steps:  func(component.Context) ([]plan.Step, []plan.Finding) { return nil, nil },
		Ports:  ports,
		Probes: probes,
	}
}

func ports(in component.Context, h v1alpha1.Host) []component.Port {
	if !signs(in.Cluster, h) {
		return nil
	}
	return []component.Port{component.TCP(v1alpha1.SignerPort, "systemd")}
}

func probes(c *cluster.Cluster, h v1alpha1.Host) (list []resource.Probe) {
	if c.RenewsCertificates(h) {
		list = append(list, systemd.Activates{Name: timerUnit})
	}
	if signs(c, h) {
		list = append(list, systemd.Activates{Name: socketUnit})
	}
	return list
}

func hasKeys(h v1alpha1.Host) bool { return slices.Contains(h.Roles, v1alpha1.ControlPlane) }

// signingClients returns the hosts that have certificates to renew but no CA keys.
func signingClients(c *cluster.Cluster) []v1alpha1.Host {
	list := c.With(v1alpha1.RegistryRole)
	for _, e := range c.EtcdClusters() {
		list = append(list, e.Hosts...)
	}
	return slices.DeleteFunc(list, hasKeys)
}

// signs reports whether a host has the signer's socket, which also sends backups to the workers that hold copies.
func signs(c *cluster.Cluster, h v1alpha1.Host) bool {
	return hasKeys(h) && (len(signingClients(c)) > 0 || slices.ContainsFunc(c.Hosts, c.MayHoldCopies))
}
