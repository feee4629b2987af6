package gather

import (
	"errors"
	"io/fs"
	"regexp"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

var (
	// managerProxy matches a proxy in the output of "systemctl show-environment".
	managerProxy = regexp.MustCompile(`(?im)^https?_proxy=.`)
	// unitProxy matches a unit's own value, even an empty one, in the output of "systemctl show".
	unitProxy = regexp.MustCompile(`(?i)[= "]https_proxy=`)
)

// inheritedProxy returns the services of a cluster's host that get a proxy from DefaultEnvironment or from "systemctl
// set-environment". It does not return the proxy's URL, which may hold a password.
func (g *gatherer) inheritedProxy(f facts.Host) facts.InheritedProxy {
	inCluster := f.Identity.Cluster != "" || f.Kubernetes.Joined
	if !inCluster || f.Systemd == 0 || !managerProxy.MatchString(g.systemctl("show-environment")) {
		return facts.InheritedProxy{}
	}
	return facts.InheritedProxy{
		Runtime: g.inheritsProxy(facts.RuntimeNamed(f.Kubernetes.Runtime).PullingUnit()),
		Kubelet: g.inheritsProxy(systemd.KubeletUnit),
		Backups: g.inheritsProxy(facts.BackupUnit),
	}
}

// inheritsProxy reports whether a unit exists, and neither it nor a drop-in sets a proxy.
func (g *gatherer) inheritsProxy(unit string) bool {
	properties := g.systemctl("show", "--property=LoadState,Environment", unit)
	return strings.Contains(properties, "LoadState=loaded") && !unitProxy.MatchString(properties)
}

// systemctl returns the output of systemctl, or "" if the host lacks it.
func (g *gatherer) systemctl(args ...string) string {
	output, err := g.env.Output(g.ctx, "systemctl", args...)
	if !errors.Is(err, fs.ErrNotExist) {
		g.recordError(err)
	}
	return output
}
