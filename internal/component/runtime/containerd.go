package runtime

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/settings"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

const (
	containerdSocket = "/run/containerd/containerd.sock"
	containerdUnit   = "containerd.service"
)

// containerdEngine returns the engine for containerd 2.4, with runc and the CNI plugins.
func containerdEngine(r v1alpha1.Runtime) engine {
	return engine{
		pods: containerdPods(),
		packages: func(f facts.Host) []string {
			if f.AppArmor {
				// apparmor_parser loads the container profile. Its package pulls in Python.
				return []string{"apparmor", "ca-certificates"}
			}
			return []string{"ca-certificates"}
		},
		programs: []string{"runc", "containerd-shim-runc-v2", "containerd", "ctr", "crictl", "cni"},
		resources: func(in component.Context, h v1alpha1.Host, pause string) []resource.Resource {
			f := in.Hosts[h.Name]
			dropIns := component.DropIns(in.Cluster, h, containerdUnit)
			text := containerdConfig(r, f, pause, component.EnforcesSELinux(in.Cluster, h))
			config := files.NewFile(container.ConfigPath, text).SharedAs(settings.Containerd, dropIns...)
			unit := files.NewFile("/etc/systemd/system/"+containerdUnit, containerdService(in, h, f))
			list := []resource.Resource{
				// containerd creates these directories itself, with these modes. They are declared so that they are
				// removed with it.
				files.Directory{Path: r.Root, Mode: 0o700, Purge: true},
				files.Directory{Path: "/run/containerd", Mode: 0o711, Purge: true},
				files.Directory{Path: "/run/nri", Mode: 0o700, Purge: true},
				files.Directory{Path: "/etc/containerd"},
			}

			if rootMoves(in, h) {
				list = append(list, container.RootMoved{To: r.Root, Pods: containerdPods()})
			}
			list = append(list, config)
			list = append(list, startCopy(containerdUnit, config.Path, settings.ContainerdDropIns)...)
			list = append(list, registries(in.Cluster, in.Hosts[h.Name])...)
			restartOn := []resource.ID{config.ID(), unit.ID(), files.Program{Name: "containerd"}.ID()}
			readAtStart := append(proxyFiles(in.Cluster, h), dropIns...)
			for _, file := range readAtStart {
				list = append(list, file)
				restartOn = append(restartOn, file.ID())
			}

			service := systemd.Unit{Name: containerdUnit, Active: true, Enabled: true, RestartOn: restartOn}
			inputs := systemd.InputsOf(service, resource.TrustStores()...)
			return append(list, unit, service, inputs)
		},
		ensures: []resource.Probe{
			systemd.UnitActive{Name: containerdUnit},
			container.RuntimeAnswers{Name: "containerd", Socket: "unix://" + containerdSocket},
		},
		images: func(in component.Context, h v1alpha1.Host, images []containerd.Image) resource.Resource {
			return containerd.Images{Images: images, Socket: containerdSocket, Root: r.Root,
				Spared: collectedNames(in, h)}
		},
	}
}

func containerdPods() container.Pods {
	return container.Pods{
		Kubelet: kubeletUnit, Runtime: containerdUnit,
		Remove:     removePods(facts.RuntimeNamed(v1alpha1.Containerd)),
		Tasks:      "/run/containerd/io.containerd.runtime.v2.task/k8s.io",
		Mounts:     []string{kubeletRoot, "/run/containerd"},
		Namespaces: "/run/netns/cni-", // see pkg/netns in containerd
		Slice:      "kubepods.slice",
	}
}

// containerdConfig returns config.toml in the format of containerd 2.4 (docs/man/containerd-config.toml.5.md). Omitted
// settings keep their defaults. Users can add settings in /etc/containerd/conf.d, which the file must import
// explicitly, because containerd otherwise reads no other file.
func containerdConfig(r v1alpha1.Runtime, f facts.Host, pause string, selinux bool) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line(files.Header + ": change runtime in the cluster file, " +
		"or put more into /etc/containerd/conf.d.")
	line("version = %d", settings.ContainerdVersion)
	line(`imports = ["/etc/containerd/conf.d/*.toml"]`)
	line("root = %s", quote(r.Root))
	line("# It is for installing programs by containerd, below /opt.")
	line(`disabled_plugins = ["io.containerd.internal.v1.opt"]`)

	line("\n[plugins.%s]", quote("io.containerd.cri.v1.images")+".pinned_images")
	line("sandbox = %s", quote(pause))
	line("\n[plugins.%s]", quote("io.containerd.cri.v1.images")+".registry")
	line("config_path = %s", quote(registriesDir))
	line("\n[plugins.%s]", quote("io.containerd.cri.v1.runtime"))
	line(
		"# Every second, as containerd 2.4 has it, each container is asked twice what it uses; kubelets and " +
			"metrics-server ask less often.")
	line(`stats_collect_period = "10s"`)

	if selinux {
		line("enable_selinux = true")
	}
	if !f.RaisePriority {
		line("# This machine may not let processes be spared when memory runs out.")
		line("restrict_oom_score_adj = true")
	}

	line("\n[plugins.%s]", quote("io.containerd.cri.v1.runtime")+".containerd.runtimes.runc.options")
	line("BinaryName = %s", quote(bundle.ProgramPath("runc")))
	line("SystemdCgroup = true")
	line("\n[plugins.%s]", quote("io.containerd.cri.v1.runtime")+".cni")
	line(`bin_dirs = ["/opt/cni/bin"]`)
	line(`conf_dir = "/etc/cni/net.d"`)

	// These two go into the transfer plugin. In the CRI plugin, they would make containerd fall back to the legacy
	// pull path.
	line("\n[plugins.%s]", quote("io.containerd.transfer.v1.local"))
	line("max_concurrent_downloads = %d", r.MaxConcurrentDownloads)
	line("config_path = %s", quote(registriesDir))
	return b.String() + containerdHandlers(r.Handlers)
}

// containerdService returns the upstream unit (containerd.service of v2.4), with the open files limit from the cluster
// file.
func containerdService(in component.Context, h v1alpha1.Host, f facts.Host) string {
	oomDirective := "OOMScoreAdjust=-999\n"
	if !f.RaisePriority {
		oomDirective = "" // systemd would fail to start the unit
	}

	return files.Header + `: change runtime in the cluster file, or put more beside it with "systemctl edit".
[Unit]
Description=containerd container runtime
Documentation=https://containerd.io
After=network.target local-fs.target dbus.service

[Service]
` + hostimage.ToolsInPath(in.BundleOf(h)) + ignoreProxy(in, h) + proxySetting(in.Cluster, h) +
		`ExecStartPre=-/sbin/modprobe overlay
ExecStart=` + bundle.ProgramPath("containerd") + `

Type=notify
# Containers live on when containerd is restarted.
Delegate=yes
KillMode=process
Restart=always
RestartSec=5

# Counting costs time; containers are limited by control groups.
LimitNPROC=infinity
LimitCORE=infinity
# Containers inherit these. Programs that need more than the first raise it themselves, as containerd does.
` + cluster.LimitDirectives(in.Cluster.PreparationOf(h)) + `TasksMax=infinity
` + oomDirective + in.Cluster.RuntimeSliceDirective(h) + `
[Install]
WantedBy=multi-user.target
`
}
