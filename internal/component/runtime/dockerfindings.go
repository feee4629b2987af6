package runtime

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
)

// The versions of Docker's API that cri-dockerd v0.4.0 speaks: MinimumDockerAPIVersion, and that of its client.
const (
	oldestDockerAPI = "1.42"
	newestDockerAPI = "1.46"
)

// dockerFindings are what keeps Docker from a host, and what it does not do there.
func dockerFindings(in component.Context, h v1alpha1.Host) []plan.Finding {
	r, f := in.Cluster.RuntimeOf(h), in.Hosts[h.Name]
	var list []plan.Finding
	if r.Docker.External {
		list = append(unfitDocker(in.Cluster, f), ignoredByOwnDocker(in.Cluster, r, f)...)
	} else {
		list = append(dockerInTheWay(r, f.Docker), ignoredMirrors(in.Cluster)...)
	}
	if f.Kubernetes.Runtime != v1alpha1.Docker { // once is enough
		list = append(list, plan.Finding{Message: "cri-dockerd has the CRI of Kubernetes 1.30: Pods get no user " +
			"namespaces and no image volumes. Docker cannot pin images: when the disk fills, the kubelet removes " +
			"any that no container uses, whoever brought it, and apply loads those of the bundle again",
			Remedy: "Use containerd on hosts where that matters"})
	}
	for i := range list {
		list[i].Host = h.Name
	}
	return list
}

// dockerInTheWay is why the bundle's Docker cannot be set up as the cluster file says.
func dockerInTheWay(r v1alpha1.Runtime, d facts.Docker) []plan.Finding {
	switch {
	case d.External:
		return []plan.Finding{{Blocks: true, Message: "it has a Docker of its own, which the bundle's would replace",
			Remedy: "Set runtime.docker.external: true to use it, or uninstall it"}}
	case d.Root != "" && d.Root != r.Root:
		return []plan.Finding{{Blocks: true,
			Message: fmt.Sprintf("runtime.root is %s, but Docker has its data in %s and cannot move", r.Root, d.Root),
			Remedy:  "Set runtime.root of this host to " + d.Root + ", or remove the host and add it again"}}
	}
	return nil
}

func ignoredMirrors(c *cluster.Cluster) (list []plan.Finding) {
	var ignored []string
	for _, r := range c.Registries {
		for _, m := range r.Mirrors {
			host, usable := dockerMirror(r, m)
			hasLogin := func(o cluster.Registry) bool { return o.Host == host && o.Credentials != nil }
			switch {
			case !usable:
				ignored = append(ignored, r.Host)
			case r.Credentials != nil || slices.ContainsFunc(c.Registries, hasLogin):
				list = append(list, plan.Finding{Message: "Docker logs in to the mirror " + host +
					" with the credentials of docker.io, and with no others",
					Remedy: "Use a mirror that may see those, and needs none of its own"})
			}
		}
	}
	if len(ignored) > 0 {
		list = append(list, plan.Finding{Message: "Docker ignores mirrors of " +
			strings.Join(slices.Compact(ignored), ", ") + ": it uses only those of docker.io that have no /v2/ path",
			Remedy: "Put the mirror into the names of images, or use containerd"})
	}
	return list
}

// unfitDocker is why the host's own Docker cannot run Pods.
func unfitDocker(c *cluster.Cluster, f facts.Host) (list []plan.Finding) {
	d := f.Docker
	unfit := func(message, remedy string) { // a host that uses it already has to stay repairable
		list = append(list, plan.Finding{Blocks: d.Bundled || f.Kubernetes.Runtime != v1alpha1.Docker,
			Message: message, Remedy: remedy})
	}
	set := func(setting string) string {
		return "Set " + setting + " in " + facts.DockerConfig + ", and restart Docker"
	}
	switch {
	case d.Bundled || f.Kubernetes.Runtime == v1alpha1.CRIO:
		unfit("runtime.docker.external is true, but the host has Docker or CRI-O from the bundle",
			"Remove the host from the cluster, install Docker, and add it again")
	case !d.External:
		unfit("runtime.docker.external is true, but the host has no "+facts.DockerUnit,
			"Install Docker 23 or later, or leave runtime.docker.external out")
	case d.Unreachable != "":
		unfit("its Docker does not answer: "+d.Unreachable, `Run "systemctl enable --now docker" on it`)
	}
	if len(list) > 0 {
		return list
	}
	if semver.Compare("v"+d.API, "v"+oldestDockerAPI) < 0 || semver.Compare("v"+d.OldestAPI, "v"+newestDockerAPI) > 0 {
		unfit(fmt.Sprintf("its Docker speaks API versions %s to %s, and cri-dockerd %s to %s", d.OldestAPI, d.API,
			oldestDockerAPI, newestDockerAPI), "Install a Docker that speaks one of those; Docker 23 is the oldest")
	}
	if d.CgroupDriver != "systemd" {
		unfit("its Docker has the cgroup driver "+d.CgroupDriver+", and the kubelet needs systemd",
			set(`"exec-opts": ["native.cgroupdriver=systemd"]`))
	}
	for _, cidr := range slices.Concat(c.Network.PodRanges, c.Network.ServiceRanges) {
		p, _ := netip.ParsePrefix(cidr) // the cluster file was checked
		if slices.ContainsFunc(d.Networks, p.Overlaps) {
			unfit("a network of its Docker overlaps the cluster's CIDR "+cidr,
				`Remove it ("docker network ls" lists them), or move docker0 by "bip" in `+facts.DockerConfig)
		}
	}
	if d.LogDriver != "json-file" {
		list = append(list, plan.Finding{Remedy: set(`"log-driver": "json-file"`),
			Message: "its Docker has the log driver " + d.LogDriver + ", so \"kubectl logs\" does not work"})
	}
	return list
}

// ignoredByOwnDocker names the settings that would be in daemon.json, or beside it.
func ignoredByOwnDocker(c *cluster.Cluster, r v1alpha1.Runtime, f facts.Host) []plan.Finding {
	ignored := map[string]bool{
		"runtime.root":                        r.Root != f.Docker.Root && r.Root != "/var/lib/docker",
		"runtime.maxConcurrentDownloads":      r.MaxConcurrentDownloads != 3,
		"runtime.proxy":                       r.Proxy.URL != "",
		"kubelet.config.containerLogMaxSize":  c.Kubelet.Config["containerLogMaxSize"] != nil,
		"kubelet.config.containerLogMaxFiles": c.Kubelet.Config["containerLogMaxFiles"] != nil,
	}
	for _, registry := range c.Registries {
		ignored["mirrors of "+registry.Host] = len(registry.Mirrors) > 0
		ignored["the CA of "+registry.Host] = len(registry.CAs) > 0 || registry.HostCAs != ""
		ignored["insecure of "+registry.Host] = registry.Insecure
	}
	maps.DeleteFunc(ignored, func(_ string, set bool) bool { return !set })
	if len(ignored) == 0 {
		return nil
	}
	return []plan.Finding{{Remedy: "Configure them in Docker yourself",
		Message: "these have no effect on the host's own Docker: " +
			strings.Join(slices.Sorted(maps.Keys(ignored)), ", ")}}
}
