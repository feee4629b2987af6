package status

import (
	"cmp"
	"fmt"
	"path"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/extraargs"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// quorumFirst is the remedy for an API outage that etcd causes.
const quorumFirst = "Restore the etcd quorum first: no API server becomes ready without it"

// addAPIFindings reports an unavailable API, and each control plane component that is not healthy.
func (c *checker) addAPIFindings() {
	if c.apiHost == "" {
		c.addNoAPIFinding()
	}
	for _, cp := range c.parts.ControlPlanes {
		if c.unreachable(cp.Host) != "" {
			continue // the unreachable host is already reported
		}
		c.addProgramFinding(cp.Host, "kube-apiserver", cp.APIServer)
		c.addProgramFinding(cp.Host, "kube-controller-manager", cp.ControllerManager)
		c.addProgramFinding(cp.Host, "kube-scheduler", cp.Scheduler)
	}
}

// addNoAPIFinding explains why no control plane could query the API.
func (c *checker) addNoAPIFinding() {
	servedHost := "" // a host whose load balancer reaches an API server
	for _, b := range c.parts.Endpoint.Balancers {
		if b.State == Healthy {
			servedHost = b.Host
		}
	}

	controlPlanes := c.cluster.With(v1alpha1.ControlPlane)
	unreachableCount := lists.Count(controlPlanes, func(h v1alpha1.Host) bool { return c.unreachable(h.Name) != "" })
	noAPI := condition.New(condition.APIUnavailable, "", c.noAPI)
	for _, h := range controlPlanes {
		noAPI = noAPI.WithPeers(h.Name)
	}

	switch {
	case servedHost != "":
		c.fail(condition.StateUnknown, "",
			"an API server responds to "+servedHost+", but nodes cannot be listed because no control plane "+
				"is reachable",
			"Bring the unreachable control planes back")
	case unreachableCount == len(controlPlanes):
		c.fail(condition.StateUnknown, "", "the state of the API servers is unknown: no control plane is reachable",
			"Bring the control planes back")
	case c.parts.Etcd.Quorum == Unhealthy:
		c.failWith("", noAPI, quorumFirst)
	default:
		c.failWith("", noAPI, "Fix the problems reported for the control planes")
	}
}

// addProgramFinding reports a program of the control plane that is unhealthy, or whose state is unknown.
func (c *checker) addProgramFinding(host, name string, p ProgramStatus) {
	etcdCausesOutage := c.apiHost == "" && c.parts.Etcd.Quorum == Unhealthy
	switch {
	case p.State == Unhealthy && etcdCausesOutage && !p.fault.Is(condition.NotFound, condition.Suspended):
		c.failWith(host, p.about(name, name+": "), quorumFirst)
	case p.State == Unhealthy:
		c.failWith(host, p.about(name, name+": "), c.podRemedy(host, name))
	case p.State == Unknown:
		unit := facts.RuntimeNamed(c.hosts[host].Kubernetes.Runtime).Unit
		c.fail(condition.RuntimeDown, host, "the state of "+name+" is unknown: "+p.Why,
			"Run \"journalctl -u "+unit+"\" on the host to see the log of the container runtime")
	}
}

// addControllerFindings reports essential controllers that are turned off. The cluster seems to work without them,
// until a Pod is replaced.
func (c *checker) addControllerFindings() {
	for _, h := range c.cluster.With(v1alpha1.ControlPlane) {
		for _, off := range extraargs.EssentialControllersOff(c.hosts[h.Name].Kubernetes.Settings[facts.Controllers]) {
			c.fail(condition.ControllerOff, h.Name, off.Name+" is turned off, so "+off.Without,
				"Remove it from controllerManager.extraArgs.controllers, and run \"kubewright apply\"")
		}
	}
}

// addManifestFindings reports stray files in the static Pod manifest directory.
func (c *checker) addManifestFindings() {
	for _, h := range c.cluster.CoreHosts() {
		for _, p := range c.staticPods(h.Name) {
			file := path.Join(staticpod.Dir, p.File)
			invalid := p.None // the file does not define a Pod
			switch {
			case p.Copy: // the file duplicates another manifest
				message := fmt.Sprintf("%s is a second manifest of %s, besides %s/%s.yaml: the kubelet reads every "+
					"file in that directory, regardless of its extension, and alternates between the two",
					file, p.Name, staticpod.Dir, p.Name)
				if p.Ours { // Kubewright wrote the original
					c.failWith(h.Name, condition.New(condition.DuplicateManifest, p.Name, message),
						"Run \"kubewright apply\" to move it out of that directory")
				} else {
					c.warn(condition.StrayManifest, h.Name, message, "Move it out of that directory")
				}
			case invalid && c.optionsOfManifest(h, p.File) != nil:
				// One of Kubewright's manifests is invalid. The component's own finding has the remedy, and moving the
				// file away would stop the component for good.
			case invalid:
				c.warn(condition.StrayManifest, h.Name,
					file+" is not a valid Pod manifest: the kubelet reads every file in that directory "+
						"and cannot parse this one",
					"Move it out of that directory unless it is needed there")
			}
		}
	}
}

// ControlPlaneStatus describes the state of the components on a control plane.
type ControlPlaneStatus struct {
	Host              string        `json:"host"`
	APIServer         ProgramStatus `json:"apiServer"`
	ControllerManager ProgramStatus `json:"controllerManager"`
	Scheduler         ProgramStatus `json:"scheduler"`
}

// ProgramStatus describes the state of one control plane component.
type ProgramStatus struct {
	Result
	Version string `json:"version,omitempty"` // the image tag
}

// program returns the status of a control plane component or etcd member on a host, based on its static Pod and its
// HTTP health probe.
func (v *statusData) program(host, name string) ProgramStatus {
	if why := v.unreachable(host); why != "" {
		return ProgramStatus{Result: unknownResult(why)}
	}
	var pods []staticpod.Found
	if why := v.found[host].Get(staticpod.Report{}, &pods); why != "" {
		return ProgramStatus{Result: unknownResult(why)}
	}

	for _, p := range pods {
		if p.Name != name || p.Copy { // the report does not check the health of a duplicate manifest
			continue
		}
		probeFault := v.unhealthy[host][systemd.HTTPAnswers{Name: name}.ID().String()]
		fault := cmp.Or(p.Unhealthy, probeFault)
		return ProgramStatus{Result: resultOf(fault), Version: upgrade.Tag(p.Image)}
	}
	return ProgramStatus{Result: unhealthyResult(condition.NotFound, "its manifest is missing from "+staticpod.Dir)}
}

// controlPlanes returns the state of the API server, controller manager and scheduler on each control plane.
func (v *statusData) controlPlanes() []ControlPlaneStatus {
	list := []ControlPlaneStatus{}
	for _, h := range v.cluster.With(v1alpha1.ControlPlane) {
		s := ControlPlaneStatus{
			Host:              h.Name,
			APIServer:         v.program(h.Name, "kube-apiserver"),
			ControllerManager: v.program(h.Name, "kube-controller-manager"),
			Scheduler:         v.program(h.Name, "kube-scheduler"),
		}

		ready := v.hosts[h.Name].Kubernetes.API
		switch {
		case s.APIServer.State == Healthy && !ready:
			s.APIServer.Result = unhealthyResult(condition.NotReady, "running but not ready (/readyz)")
		case s.APIServer.State == Unknown && ready && v.unreachable(h.Name) == "":
			// The API server is ready, even though the container runtime did not report its state.
			s.APIServer.Result = Result{State: Healthy}
		}
		list = append(list, s)
	}
	return list
}
