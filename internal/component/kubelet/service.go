package kubelet

import (
	"cmp"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const unit = "kubelet.service"

// service returns the kubelet unit, based on the one in the upstream packages
// (cmd/krel/templates/latest/kubelet/kubelet.service in kubernetes/release). The upstream unit does not depend on the
// container runtime, and lets the kubelet wait for it. The argument environment has the lines that set variables.
func service(runtimeUnit, environment string) string {
	return files.Header + `: change kubelet in the cluster file, or put more beside it with "systemctl edit".
[Unit]
Description=kubelet: The Kubernetes Node Agent
Documentation=https://kubernetes.io/docs/
Wants=network-online.target ` + runtimeUnit + `
After=network-online.target ` + runtimeUnit + `
StartLimitIntervalSec=0

[Service]
` + environment + `ExecStart=` + bundle.ProgramPath("kubelet") + `
Restart=always
RestartSec=10

[Install]
WantedBy=multi-user.target
`
}

// userFlags maps each package manager to the file in which the upstream packages let users add kubelet flags.
var userFlags = map[string]string{"apt": "/etc/default/kubelet", "dnf": "/etc/sysconfig/kubelet",
	"zypper": "/etc/sysconfig/kubelet"}

// dropIn returns the drop-in that the kubeadm package adds to the kubelet unit
// (cmd/krel/templates/latest/kubeadm/10-kubeadm.conf), by which kubeadm recognizes the kubelet. The drop-in includes
// the binary's digest, so a new binary restarts the unit. This is necessary because only changes in the same step
// trigger a restart, and the binary is installed in an earlier step. A standalone kubelet gets no kubeconfig.
func dropIn(f facts.Host, program files.Program, standalone bool) string {
	kubeconfig := "--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf " +
		"--kubeconfig=/etc/kubernetes/kubelet.conf"
	if standalone {
		kubeconfig = ""
	}

	return files.Header + `.
[Service]
Environment="KUBELET_KUBECONFIG_ARGS=` + kubeconfig + `"
Environment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml"
Environment="KUBEWRIGHT_PROGRAM=` + cmp.Or(program.Content, program.Blob) + `"
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
# Flags of yours, as a last resort: KUBELET_EXTRA_ARGS.
EnvironmentFile=-` + cmp.Or(userFlags[f.Packages], userFlags["apt"]) + `
ExecStart=
ExecStart=` + bundle.ProgramPath("kubelet") +
		` $KUBELET_KUBECONFIG_ARGS $KUBELET_CONFIG_ARGS $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
`
}
