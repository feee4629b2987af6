package runtime

import (
	"cmp"
	"slices"
	"strconv"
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
	"github.com/kubewright/kubewright/internal/resource/container/docker"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

const (
	criDockerd     = "cri-dockerd"
	criDockerdRoot = "/var/lib/cri-dockerd"
	dockerHeader   = files.Header + ": change runtime in the cluster file.\n"
)

// dockerEngine returns the engine for cri-dockerd with the bundle's Docker or an external Docker.
func dockerEngine(r v1alpha1.Runtime) engine {
	dockerRuntime := facts.RuntimeNamed(v1alpha1.Docker)
	e := engine{
		pods:     dockerPods(r),
		packages: containerdEngine(r).packages,
		programs: []string{criDockerd, "crictl", "cni"},
		findings: dockerFindings,
		resources: func(in component.Context, h v1alpha1.Host, pause string) []resource.Resource {
			list := loginsAndDropIns(in.Cluster, h, facts.DockerUnit)
			if !r.Docker.External {
				list = append(list, dockerDaemon(in, h, r)...)
			}
			return append(list, criDockerdResources(in, h, pause)...)
		},
		ensures: []resource.Probe{
			systemd.UnitActive{Name: facts.DockerUnit}, systemd.UnitActive{Name: dockerRuntime.Unit},
			container.RuntimeAnswers{Name: criDockerd, Socket: dockerRuntime.Endpoint(), OwnDocker: !r.Docker.External},
		},
		images: func(in component.Context, h v1alpha1.Host, images []containerd.Image) resource.Resource {
			// On an adopted node, images with the bundle's names were pulled for the cluster, and may be replaced.
			external := r.Docker.External && in.Hosts[h.Name].Kubernetes.Adoption == ""
			return docker.Images{Images: images, API: facts.DockerSocket, External: external,
				Root: cmp.Or(in.Hosts[h.Name].Docker.Root, r.Root)}
		},
	}

	// Only the bundle's Docker gets runc and containerd. In /usr/local/bin they would shadow an external Docker's own.
	if !r.Docker.External {
		e.programs = append(e.programs, "runc", "containerd-shim-runc-v2", "containerd")
		e.ensures = append(e.ensures, systemd.UnitActive{Name: facts.DockerContainerdUnit})
	}
	return e
}

// dockerPods describes how to remove Docker's Pods. With the bundle's Docker, which is removed too, all containers are
// stopped. With an external Docker, only the kubelet's containers are.
func dockerPods(r v1alpha1.Runtime) container.Pods {
	dockerRuntime := facts.RuntimeNamed(v1alpha1.Docker)
	// Try the removal twice: if the network plugin fails, the first attempt stops only the sandbox.
	remove := strings.Join(removePods(dockerRuntime), " ")
	remove += " || " + remove
	pods := container.Pods{
		Kubelet: kubeletUnit, Runtime: dockerRuntime.Unit, Slice: "kubepods.slice", Mounts: []string{kubeletRoot},
		Tasks: criDockerdRoot + "/sandbox",
		// This prefix matches nothing on purpose: an external Docker keeps the network namespaces of Pods and of the
		// user's containers in one directory.
		Namespaces: criDockerdRoot + "/",
	}

	if !r.Docker.External {
		const cli = dockerCLI + " --host unix://" + facts.DockerSocket
		remove += "; for id in $(" + cli + " ps --quiet); do " + cli + " stop $id; done"
		pods.Tasks = dockerState + "/containerd/daemon/io.containerd.runtime.v2.task/moby"
		pods.Mounts = append(pods.Mounts, r.Root+"/overlay2", r.Root+"/containers")
		pods.Namespaces = dockerState + "/netns/"
	}
	pods.Remove = []string{"sh", "-c", "systemctl start " + facts.DockerUnit + "; " + remove}
	return pods
}

// criDockerdResources returns the resources for cri-dockerd. The unit is upstream's (packaging/systemd in cri-dockerd),
// without socket activation.
func criDockerdResources(in component.Context, h v1alpha1.Host, pause string) []resource.Resource {
	dockerRuntime := facts.RuntimeNamed(v1alpha1.Docker)
	tools, _ := hostimage.Find(in.BundleOf(h), "cri-dockerd-tools") // present in every bundle with cri-dockerd
	list := []resource.Resource{tools, files.Directory{Path: criDockerdRoot, Purge: true}}
	for _, file := range component.DropIns(in.Cluster, h, dockerRuntime.Unit) {
		list = append(list, file)
	}

	return append(list, dockerService(in, h, dockerRuntime.Unit, `Description=CRI for Docker
Wants=`+facts.DockerUnit+`
After=`+facts.DockerUnit+`

[Service]
Environment=PATH=`+facts.SystemPath+":"+facts.ToolsDir+":"+tools.Dir()+bundle.LaunchersDir+`
ExecStart=`+bundle.ProgramPath(criDockerd)+` --container-runtime-endpoint=`+dockerRuntime.Endpoint()+` \
  --pod-infra-container-image=`+pause+` --network-plugin=cni --streaming-bind-addr=127.0.0.1 \
  --ipv6-dual-stack=`+strconv.FormatBool(len(in.Cluster.Network.PodRanges) > 1)+` $CRI_DOCKERD_OPTS
ExecStopPost=-/bin/rm -f `+dockerRuntime.Socket+`
`, files.Program{Name: criDockerd}.ID())...)
}

// dockerService returns the resources for the unit of dockerd, its containerd or cri-dockerd. Containers keep running
// when any of them restarts. head holds the unit's own directives, and ends within its [Service] section. A change of a
// resource in restartOn restarts the unit.
func dockerService(in component.Context, h v1alpha1.Host, name, head string,
	restartOn ...resource.ID) []resource.Resource {
	head += ignoreProxy(in, h)
	if in.Hosts[h.Name].RaisePriority { // otherwise systemd would fail to start the unit
		head += "OOMScoreAdjust=-999\n"
	}

	unit := files.NewFile(facts.UnitDir+"/"+name, dockerHeader+"[Unit]\n"+head+`Type=notify
Delegate=yes
KillMode=process
Restart=always
RestartSec=5
LimitNPROC=infinity
`+cluster.LimitDirectives(in.Cluster.PreparationOf(h))+`TasksMax=infinity
`+in.Cluster.RuntimeSliceDirective(h)+`
[Install]
WantedBy=multi-user.target
`)
	restartOn = append(slices.Clone(restartOn), unit.ID())
	for _, file := range component.DropIns(in.Cluster, h, name) {
		restartOn = append(restartOn, file.ID())
	}

	service := systemd.Unit{Name: name, Active: true, Enabled: true, RestartOn: restartOn}
	return []resource.Resource{unit, service, systemd.InputsOf(service)}
}
