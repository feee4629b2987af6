package monitoring

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Step is the name of the step on each host, and Unit is the proxy's systemd unit.
const (
	Step = "metrics proxy"
	Unit = "kubewright-metrics.service"
)

// Steps returns the steps of each reachable host that has metrics, or the findings that block them.
func Steps(in component.Context) (steps []plan.Step, _ []plan.Finding) {
	if !in.Cluster.Monitoring.Wanted() {
		return nil, nil
	}

	const haproxy = bundle.HostImagePrefix + "haproxy"
	if _, found := in.Bundle.Image(haproxy); !found {
		return nil, []plan.Finding{{Severity: plan.Error,
			Message: fmt.Sprintf(
				"monitoring needs the haproxy host image, which the bundle for Kubernetes %s does not contain",
				in.Bundle.Kubernetes),
			Remedy: component.Recreate(in.Bundle) + ", or remove monitoring from the cluster file"}}
	}

	for _, h := range in.Reachable(in.Cluster.Hosts) {
		if wanted(in.Cluster, h) {
			// Unpack a separate copy, because another step installs and removes the load balancer's copy.
			image, _ := hostimage.Unpacked(in.BundleOf(h), haproxy, "metrics")
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: Step},
				Order:     plan.Order{Needs: []plan.Goal{component.Prepared(h.Name)}},
				Resources: resources(in.Cluster, h, image), Health: plan.Health{Ensures: proxyProbes(h)}})
		}
		if runsExporter(in.Cluster, h) {
			steps = append(steps, exporterStep(in.Cluster, h))
		}
	}
	return steps, nil
}

// resources returns the resources that run the metrics proxy on h: its image, login, unit and configuration and, on a
// control plane node, the list of scrape targets for Prometheus.
func resources(c *cluster.Cluster, h v1alpha1.Host, image files.HostImage) []resource.Resource {
	loginFile := login(c)
	unitFile := files.NewFile(facts.UnitDir+"/"+Unit, service(image))
	list := []resource.Resource{image, loginFile, unitFile}
	unit := systemd.Unit{Name: Unit, Active: true, Enabled: true,
		RestartOn: []resource.ID{image.ID(), loginFile.ID(), unitFile.ID()}}
	var targetsFile files.File
	// The list names every host, so only control plane nodes get it: adding a worker must not change other workers.
	if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		targetsFile = files.NewFile(targetsPath, targets(c))
		list = append(list, targetsFile)
		unit.ReloadOn = append(unit.ReloadOn, targetsFile.ID())
	}

	targetsSize := len(targetsFile.Content) // 0 without a list; HAProxy's buffer must hold the whole list
	config := files.NewFile(configPath, haproxyConfig(c, h, targetsSize))
	unit.ReloadOn = append(unit.ReloadOn, config.ID())
	return append(list, config, unit)
}

// login returns an environment file with the digest of the Authorization header that Prometheus sends. With a digest,
// the password needs no quoting and the timing of the comparison reveals nothing about it.
func login(c *cluster.Cluster) files.File {
	encoded := base64.StdEncoding.EncodeToString([]byte(c.Monitoring.Credentials.Username + ":" + c.MonitoringPassword))
	file := files.NewFile(loginPath, fmt.Sprintf("LOGIN=%X\n", sha256.Sum256([]byte("Basic "+encoded))))
	return file.AsSecret(c.Has(cluster.MonitoringLogin))
}
