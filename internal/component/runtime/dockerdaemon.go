package runtime

import (
	"encoding/json"
	"fmt"
	"slices"

	quantity "k8s.io/apimachinery/pkg/api/resource"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/settings"
)

const (
	dockerState            = "/run/docker"
	dockerContainerdSocket = dockerState + "/containerd/containerd.sock"
	dockerCLI              = facts.DockerHome + "/usr/bin/docker"
	dockerRuncPath         = "/opt/kubewright/docker-runc"
)

// dockerDaemon returns the resources that run the bundle's Docker.
func dockerDaemon(in component.Context, h v1alpha1.Host, r v1alpha1.Runtime) []resource.Resource {
	f := in.Hosts[h.Name]
	image, _ := hostimage.Find(in.BundleOf(h), v1alpha1.Docker) // present in every bundle with cri-dockerd
	home := files.Link{Path: facts.DockerHome, Target: image.Dir()}
	config := files.NewFile(facts.DockerConfig, dockerConfig(in.Cluster, h, r, f)).SharedAs(settings.Docker)
	list := []resource.Resource{
		image, home, files.Link{Path: bundle.ProgramPath("docker"), Target: dockerCLI},
		// Docker creates these directories itself, with these modes. They are declared so that they are removed with
		// it.
		files.Directory{Path: r.Root, Mode: 0o710, Purge: true},
		files.Directory{Path: dockerState, Mode: 0o700, Purge: true},
		files.Directory{Path: "/etc/docker"}, config,
	}
	list = append(list, startCopy(facts.DockerUnit, config.Path)...)

	if !f.RaisePriority {
		list = append(list, dockerRunc())
	}
	if f.Cgroup == 1 {
		// In systemd 252, Delegate=yes omits these controllers, and systemd then moves containers out of their devices
		// cgroups. runc finds processes through those cgroups, so exec fails and containerd drops the containers at its
		// next start.
		const dir = facts.UnitDir + "/docker-.scope.d"
		list = append(list, files.Directory{Path: dir},
			files.NewFile(dir+"/kubewright.conf", dockerHeader+"[Scope]\nDelegate=blkio cpuacct devices\n"))
	}

	restartOn := []resource.ID{home.ID(), config.ID()}
	proxyDirective := ""
	for _, file := range proxyFiles(in.Cluster, h) {
		file.Path = "/etc/docker/proxy.env"
		list = append(list, file)
		restartOn = append(restartOn, file.ID())
		proxyDirective = "EnvironmentFile=" + file.Path + "\n"
	}

	return slices.Concat(list, dockerCAs(in.Cluster), dockerClientKey(in.Cluster), dockerContainerd(in, h, r),
		dockerService(in, h, facts.DockerUnit, `Description=Docker
Wants=`+facts.DockerContainerdUnit+`
After=network.target `+facts.DockerContainerdUnit+`

[Service]
Environment=PATH=`+facts.DockerHome+"/usr/sbin:"+facts.DockerHome+"/usr/bin:"+facts.SystemPath+":"+facts.ToolsDir+`
`+proxyDirective+`ExecStart=`+facts.DockerHome+`/usr/sbin/dockerd $DOCKER_OPTS
# It looks at every container before it is ready.
TimeoutStartSec=10min
`, restartOn...))
}

// dockerConfig returns the content of daemon.json.
func dockerConfig(c *cluster.Cluster, h v1alpha1.Host, r v1alpha1.Runtime, f facts.Host) string {
	insecure := []string{}
	for _, registry := range c.Registries {
		if registry.Insecure {
			insecure = append(insecure, registry.Host)
		}
	}

	config := map[string]any{
		"data-root": r.Root, "containerd": dockerContainerdSocket, "live-restore": true,
		"storage-driver":   "overlay2", // no fallback to vfs, which copies the image for each container
		"exec-opts":        []string{"native.cgroupdriver=systemd"},
		"registry-mirrors": dockerMirrors(c), "insecure-registries": insecure,
		"max-concurrent-downloads": r.MaxConcurrentDownloads,
		"log-driver":               "json-file", "log-opts": dockerLogOptions(c.KubeletOf(h).Config),
		// Pods use CNI. Docker's own networking would claim a CIDR and may set the FORWARD policy to DROP.
		"bridge": "none", "iptables": false, "ip6tables": false, "ip-forward": false, "ip-masq": false,
	}

	if !f.RaisePriority { // the host cannot lower OOM scores, so a runc wrapper limits them
		config["default-runtime"] = "restricted"
		config["runtimes"] = map[string]any{"restricted": map[string]string{"path": dockerRuncPath}}
	}
	return dockerJSON(config)
}

func dockerJSON(config map[string]any) string {
	b, _ := json.MarshalIndent(config, "", "  ") // strings, numbers and booleans always encode
	return string(b) + "\n"
}

// dockerLogOptions returns the options that make Docker rotate logs according to the kubelet's settings. Docker rotates
// slightly earlier, because the kubelet's own attempt would fail.
func dockerLogOptions(kubeletConfig map[string]any) map[string]string {
	// the kubelet's defaults
	maxSize := int64(10 << 20)
	maxFiles := "5"
	if q, err := quantity.ParseQuantity(fmt.Sprint(kubeletConfig["containerLogMaxSize"])); err == nil {
		maxSize = q.Value()
	}
	if n := kubeletConfig["containerLogMaxFiles"]; n != nil {
		maxFiles = fmt.Sprint(n)
	}
	if maxSize <= 0 { // no rotation
		return map[string]string{}
	}
	return map[string]string{"max-size": fmt.Sprint(maxSize - maxSize/100), "max-file": maxFiles}
}

// dockerContainerd returns the resources for Docker's own containerd. It shares no path with containerd.service,
// because both run while a host changes its runtime.
func dockerContainerd(in component.Context, h v1alpha1.Host, r v1alpha1.Runtime) []resource.Resource {
	config := files.NewFile("/etc/docker/containerd.toml", dockerHeader+`version = 4
imports = ["/etc/docker/containerd.d/*.toml"]
root = `+quote(r.Root+"/containerd/daemon")+`
state = "`+dockerState+`/containerd/daemon"
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.cri.v1.images", "io.containerd.cri.v1.runtime",
  "io.containerd.podsandbox.controller.v1.podsandbox", "io.containerd.nri.v1.nri", "io.containerd.internal.v1.opt"]

[plugins."io.containerd.server.v1.grpc"]
address = "`+dockerContainerdSocket+`"

[plugins."io.containerd.server.v1.ttrpc"]
address = "`+dockerContainerdSocket+`.ttrpc"

[plugins."io.containerd.shim.v1.manager"]
socket_dir = "`+dockerState+`/containerd/s"
`)

	return append([]resource.Resource{config},
		dockerService(in, h, facts.DockerContainerdUnit, `Description=containerd for Docker
After=local-fs.target dbus.service

[Service]
ExecStartPre=-/sbin/modprobe overlay
# After a boot containerd would make it, with another mode.
ExecStartPre=/bin/mkdir -p -m 0700 `+dockerState+`
ExecStart=`+bundle.ProgramPath("containerd")+` --config `+config.Path+`
# For containers. Not for dockerd, whose probes of CPU architectures would leave a /core.
LimitCORE=infinity
`, config.ID(), files.Program{Name: "containerd"}.ID())...)
}

// dockerRunc returns a runc wrapper that works like containerd's restrict_oom_score_adj, for hosts without
// CAP_SYS_RESOURCE.
func dockerRunc() files.File {
	f := files.NewFile(dockerRuncPath, `#!/bin/sh
`+dockerHeader+`# This machine cannot give a container a lower OOM score than its runtime has.
previous=
for argument; do
	if [ "$previous" = --bundle ]; then
		read -r least </proc/self/oom_score_adj
		asked=$(sed -n 's/.*"oomScoreAdj":\([-0-9]*\).*/\1/p' "$argument/config.json")
		if [ "${asked:-$least}" -lt "$least" ]; then
			sed -i "s/\"oomScoreAdj\":$asked/\"oomScoreAdj\":$least/" "$argument/config.json"
		fi
	fi
	previous=$argument
done
exec `+bundle.ProgramPath("runc")+` "$@"
`)
	f.Mode = 0o755
	return f
}
