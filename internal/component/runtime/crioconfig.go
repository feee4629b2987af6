package runtime

import (
	_ "embed"
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

const (
	crioHeader     = files.Header + ".\n"
	crioProxyPath  = "/etc/crio/proxy.env"
	crioPolicyPath = "/etc/crio/policy.json"
	// crioVersionPath is the default of version_file. It holds the version of the last start since the boot.
	crioVersionPath = "/run/crio/version"
	// crioPolicy requires no image signatures, like containerd. CRI-O pulls nothing without a policy.
	crioPolicy = `{"default": [{"type": "insecureAcceptAnything"}]}` + "\n"
)

// crioConfig returns crio.conf (docs/crio.conf.5.md in CRI-O). Omitted settings keep their defaults.
func crioConfig(root, pause, runc string, selinux bool) string {
	return crioHeader + `# Change runtime in the cluster file, or put more into /etc/crio/crio.conf.d.
[crio]
root = ` + quote(root) + `
runroot = ` + quote(crio.RunRoot) + `
imagestore = ""
storage_driver = "overlay"
storage_option = ["overlay.skip_mount_home=true"]
# With these, CRI-O may delete all images after an upgrade or a power failure. No registry need have the bundle's.
version_file_persist = ""
clean_shutdown_file = ""
internal_repair = false

[crio.api]
listen = ` + quote(facts.RuntimeNamed(v1alpha1.CRIO).Socket) + `

[crio.runtime]
cgroup_manager = "systemd"
default_runtime = "runc"
pinns_path = ` + quote(bundle.ProgramPath("pinns")) + `
# Labels need the policy container-selinux, which a host need not have.
selinux = ` + strconv.FormatBool(selinux) + `
irqbalance_config_restore_file = "disable"

[crio.runtime.runtimes.runc]
runtime_path = ` + quote(runc) + `
runtime_root = ` + quote(crioTasks) + `
monitor_path = ` + quote(conmonDir+"/conmon") + `
# Containers live on when CRI-O is restarted.
monitor_cgroup = "pod"

[crio.image]
pause_image = ` + quote(pause) + `
global_auth_file = ` + quote(crioLoginsPath) + `
signature_policy = ` + quote(crioPolicyPath) + `

[crio.network]
network_dir = "/etc/cni/net.d"
plugin_dirs = ["/opt/cni/bin"]
`
}

// crioPinned returns the drop-in that protects images from the kubelet's garbage collection. It is a separate file,
// because a change needs only a reload.
func crioPinned(images []string) files.File {
	var names strings.Builder
	for _, image := range images {
		names.WriteString("  " + quote(image) + ",\n")
	}
	return files.NewFile(systemd.CRIOPinned, crioHeader+"[crio.image]\npinned_images = [\n"+names.String()+"]\n")
}

//go:embed crio-runc.sh
var crioRuncScript string

// crioRunc returns a runc wrapper for hosts that are themselves containers. CRI-O's rootless mode is no alternative,
// because it drops the cgroups, device rules and AppArmor profiles of containers.
func crioRunc() files.File {
	f := files.NewFile(bundle.ProgramPath("crio-runc"), crioRuncScript)
	f.Mode = 0o755
	return f
}

// crioKeepPods returns the lines of the unit that keep Pods running through an upgrade to the given version of CRI-O.
//
// CRI-O removes all Pods when it starts if its version file is missing or names another minor version. The first case
// is its cleanup after a boot, which version_file = "" would disable too. The unit therefore updates an existing file.
//
// Before a bundle gets a new minor version, compare LoadSandbox and LoadContainer in CRI-O's internal/lib. Version 1.37
// restores the Pods of 1.34. Version 1.34 does not know the annotations of 1.37, so it must remove those Pods.
func crioKeepPods(version string) string {
	if semver.Compare(version, "v1.37") < 0 {
		return ""
	}
	return "# CRI-O removes all Pods if this file names another minor version.\n" +
		fmt.Sprintf(`ExecStartPre=/bin/sh -c '[ ! -e %[1]s ] || sed -i -E "s/[0-9.]+/%[2]s/" %[1]s'`,
			crioVersionPath, strings.TrimPrefix(version, "v")) + "\n"
}

// crioService returns the upstream unit (contrib/systemd/crio.service), with the same limits as containerd's unit.
func crioService(in component.Context, h v1alpha1.Host, f facts.Host) string {
	settings := cluster.LimitDirectives(in.Cluster.PreparationOf(h)) + in.Cluster.RuntimeSliceDirective(h)
	settings += ignoreProxy(in, h)
	if in.Cluster.RuntimeOf(h).Proxy.URL != "" {
		settings += "EnvironmentFile=" + crioProxyPath + "\n"
	}
	if f.RaisePriority { // otherwise systemd would fail to start the unit
		settings += "OOMScoreAdjust=-999\n"
	}

	return crioHeader + `[Unit]
Description=CRI-O container runtime
Documentation=https://cri-o.io
After=network.target local-fs.target dbus.service
Before=` + kubeletUnit + `

[Service]
Type=notify
# If the host has crun, CRI-O looks for a conmon for it, and does not start without one.
Environment=PATH=` + facts.SystemPath + ":" + facts.ToolsDir + ":" + conmonDir + `
# Those in /etc/containers are podman's, and may send short names elsewhere.
Environment=CONTAINER_REGISTRIES_CONF=` + crioRegistriesPath + `
Environment=CONTAINER_REGISTRIES_CONF_DIR=` + crioRegistriesPath + `.d
ExecStartPre=-/sbin/modprobe overlay
# After a boot, its storage would make this with another mode.
ExecStartPre=/bin/mkdir -p /run/crio
` + crioKeepPods(crioVersion(in.BundleOf(h))) + `ExecStart=` + bundle.ProgramPath("crio") + `
ExecReload=/bin/sh -c "kill -HUP $MAINPID"
# After a boot it removes all old containers first.
TimeoutStartSec=10min
Restart=always
RestartSec=5
LimitNPROC=infinity
LimitCORE=infinity
TasksMax=infinity
` + settings + `
[Install]
WantedBy=multi-user.target
`
}
