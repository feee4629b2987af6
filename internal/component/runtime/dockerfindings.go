package runtime

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// The range of Docker API versions that cri-dockerd v0.4.0 supports: from its MinimumDockerAPIVersion to the version of
// its client.
const (
	oldestDockerAPI = "1.42"
	newestDockerAPI = "1.46"
)

// dockerFindings returns the findings that block Docker on a host, and warnings about its limitations.
func dockerFindings(in component.Context, h v1alpha1.Host) []plan.Finding {
	r := in.Cluster.RuntimeOf(h)
	f := in.Hosts[h.Name]
	var list []plan.Finding
	if r.Docker.External {
		list = append(checkExternalDocker(in.Cluster, f), ignoredSettings(in.Cluster, h, f.Docker.Root)...)
	} else {
		list = append(bundledDockerConflicts(r, f.Docker), plan.AsStanding(ignoredMirrors(in.Cluster))...)
	}

	if f.Kubernetes.Runtime != v1alpha1.Docker { // warn only before the host first uses Docker
		list = append(list, plan.Finding{Message: "cri-dockerd implements the CRI of Kubernetes 1.30, so Pods " +
			"cannot use user namespaces or image volumes. Docker cannot pin images: when the disk fills up, the " +
			"kubelet removes any unused image, including your own, and apply reloads those from the bundle",
			Remedy: "Use containerd on hosts where these limits matter"})
	}

	for i := range list {
		list[i].Host = h.Name
	}
	return list
}

// bundledDockerConflicts returns the findings that prevent installing the bundle's Docker as configured.
func bundledDockerConflicts(r v1alpha1.Runtime, d facts.Docker) []plan.Finding {
	switch {
	case d.External:
		return []plan.Finding{{Severity: plan.Error,
			Message: "the host already has its own Docker, which the bundle's Docker would replace",
			Remedy:  "Set runtime.docker.external: true to use it, or uninstall it"}}
	case d.Root != "" && d.Root != r.Root:
		return []plan.Finding{{Severity: plan.Error,
			Message: fmt.Sprintf("runtime.root is %s, but Docker's data is in %s and cannot be moved", r.Root, d.Root),
			Remedy:  "Set runtime.root of this host to " + d.Root + ", or remove the host and add it again"}}
	}
	return nil
}

// ignoredMirrors warns about the registry mirrors that Docker cannot use, and about usable mirrors with
// credentials of their own, because Docker sends only those for docker.io.
func ignoredMirrors(c *cluster.Cluster) (list []plan.Finding) {
	var ignored []string
	for _, registry := range c.Registries {
		for _, mirror := range registry.Mirrors {
			host, usable := dockerMirror(registry, mirror)
			hasLogin := func(other cluster.Registry) bool {
				// The cluster's own registry accepts a client certificate instead.
				return other.Host == host && other.Credentials != nil && !c.IsOwnRegistry(other)
			}
			switch {
			case !usable:
				ignored = append(ignored, registry.Host)
			case slices.ContainsFunc(c.Registries, hasLogin):
				list = append(list, plan.Finding{Message: "Docker logs in to the mirror " + host +
					" only with the credentials for docker.io",
					Remedy: "Use a mirror that you trust with those credentials and that needs no others"})
			}
		}
	}

	if len(ignored) > 0 {
		list = append(list, plan.Finding{Message: "Docker ignores mirrors for " +
			strings.Join(slices.Compact(ignored), ", ") + ": it supports only docker.io mirrors without a /v2/ path",
			Remedy: "Name the mirror in the image references, or use containerd"})
	}
	return list
}

// checkExternalDocker returns the findings that prevent a host's own Docker from running Pods.
func checkExternalDocker(c *cluster.Cluster, f facts.Host) []plan.Finding {
	hostDocker := f.Docker
	check := externalCheck{name: v1alpha1.Docker, service: "docker", inUse: f.Kubernetes.Runtime}
	remedyFor := func(setting string) string {
		return "Set " + setting + " in " + facts.DockerConfig + ", and restart Docker"
	}
	hasBundledDockerOrCRIO := hostDocker.Bundled || f.Kubernetes.Runtime == v1alpha1.CRIO
	if !check.responds(hasBundledDockerOrCRIO, hostDocker.External, hostDocker.Unreachable) {
		return check.findings
	}

	tooOld := semver.Compare("v"+hostDocker.API, "v"+oldestDockerAPI) < 0
	tooNew := semver.Compare("v"+hostDocker.OldestAPI, "v"+newestDockerAPI) > 0
	if tooOld || tooNew {
		check.unfit(fmt.Sprintf(
			"the host's Docker supports API versions %s to %s, but cri-dockerd needs one from %s to %s",
			hostDocker.OldestAPI, hostDocker.API,
			oldestDockerAPI, newestDockerAPI),
			"Install a Docker release that supports one of these versions (Docker 23 or later)")
	}

	check.cgroupDriver(hostDocker.CgroupDriver, remedyFor(`"exec-opts": ["native.cgroupdriver=systemd"]`))
	for _, cidr := range slices.Concat(c.Network.PodRanges, c.Network.ServiceRanges) {
		p, _ := netip.ParsePrefix(cidr) // the cluster file was validated
		if slices.ContainsFunc(hostDocker.Networks, p.Overlaps) {
			check.unfit("a Docker network on the host overlaps the cluster's CIDR "+cidr,
				`Remove that network ("docker network ls" lists them), or move docker0 by setting "bip" in `+
					facts.DockerConfig)
		}
	}

	if hostDocker.LogDriver != "json-file" {
		check.note("the host's Docker uses the log driver "+hostDocker.LogDriver+", so \"kubectl logs\" does not work",
			remedyFor(`"log-driver": "json-file"`))
	}
	return check.findings
}
