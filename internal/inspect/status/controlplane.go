package status

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/staticpod"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// quorumFirst is the remedy for an API outage that etcd causes.
const quorumFirst = "Restore the etcd quorum first: no API server becomes ready without it"

func (v *statusData) addAPIFindings(f *findingList, s Status) {
	if v.apiHost == "" {
		through := ""
		for _, b := range s.Endpoint.Balancers {
			if b.State == Healthy {
				through = b.Host
			}
		}
		planes := v.cluster.With(v1alpha1.ControlPlane)
		unreachable := count(planes, func(h v1alpha1.Host) bool { return v.unreachable(h.Name) != "" })
		switch {
		case through != "":
			f.fail("", "an API server responds to "+through+", but nodes cannot be listed because no control plane "+
				"is reachable",
				"Bring the unreachable control planes back")
		case unreachable == len(planes):
			f.fail("", "the state of the API servers is unknown: no control plane is reachable",
				"Bring the control planes back")
		case s.Etcd.Quorum == Unhealthy:
			f.fail("", v.noAPI, quorumFirst)
		default:
			f.fail("", v.noAPI, "Fix the problems reported for the control planes")
		}
	}
	for _, c := range s.ControlPlanes {
		if v.unreachable(c.Host) != "" {
			continue // the unreachable host is already reported
		}
		for _, p := range []struct {
			name string
			ProgramStatus
		}{
			{"kube-apiserver", c.APIServer}, {"kube-controller-manager", c.ControllerManager},
			{"kube-scheduler", c.Scheduler},
		} {
			switch {
			case p.State == Unhealthy && p.Why != noManifest &&
				!strings.HasSuffix(p.Why, resource.Suspension("").Message) &&
				v.apiHost == "" && s.Etcd.Quorum == Unhealthy:
				f.fail(c.Host, p.name+": "+p.Why, quorumFirst)
			case p.State == Unhealthy:
				f.fail(c.Host, p.name+": "+p.Why, v.podRemedy(c.Host, p.name))
			case p.State == Unknown:
				unit := facts.RuntimeNamed(v.hosts[c.Host].Kubernetes.Runtime).Unit
				f.fail(c.Host, "the state of "+p.name+" is unknown: "+p.Why,
					"Run \"journalctl -u "+unit+"\" on the host to see the log of the container runtime")
			}
		}
	}
}

// addManifestFindings reports stray files in the static Pod manifest directory.
func (v *statusData) addManifestFindings(f *findingList) {
	for _, h := range v.cluster.CoreHosts() {
		for _, p := range v.staticPods(h.Name) {
			file := path.Join(staticpod.Dir, p.File)
			switch {
			case p.Copy:
				message := fmt.Sprintf("%s is a second manifest of %s, besides %s/%s.yaml: the kubelet reads every "+
					"file in that directory, regardless of its extension, and alternates between the two",
					file, p.Name, staticpod.Dir, p.Name)
				if p.Ours {
					f.failWithKind(plan.KindManifest, h.Name, message,
						"Run \"kubewright apply\" to move it out of that directory")
				} else {
					f.warn(h.Name, message, "Move it out of that directory")
				}
			case p.None:
				f.warn(h.Name, file+" is not a valid Pod manifest: the kubelet reads every file in that directory "+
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
	State   Health `json:"state"`
	Why     string `json:"why,omitempty"`
	Version string `json:"version,omitempty"` // the image tag
}

// program returns the status of a control plane component, based on its static Pod.
func (v *statusData) program(host, name string) ProgramStatus {
	if why := v.unreachable(host); why != "" {
		return ProgramStatus{State: Unknown, Why: why}
	}
	var pods []staticpod.Found
	if why := v.found[host].Get(staticpod.Report{}.ID(), &pods); why != "" {
		return ProgramStatus{State: Unknown, Why: why}
	}
	for _, p := range pods {
		if p.Name != name || p.Copy {
			continue
		}
		s := ProgramStatus{State: Healthy, Version: upgrade.Tag(p.Image)}
		if why := cmp.Or(p.Unhealthy.Message,
			v.unhealthy[host][systemd.HTTPAnswers{Name: name}.ID().String()].Message); why != "" {
			s.State, s.Why = Unhealthy, why
		}
		return s
	}
	return ProgramStatus{State: Unhealthy, Why: noManifest}
}

const noManifest = "its manifest is missing from /etc/kubernetes/manifests"

func (v *statusData) controlPlanes() []ControlPlaneStatus {
	list := []ControlPlaneStatus{}
	for _, h := range v.cluster.With(v1alpha1.ControlPlane) {
		s := ControlPlaneStatus{
			Host: h.Name, APIServer: v.program(h.Name, "kube-apiserver"), ControllerManager: v.program(h.Name,
				"kube-controller-manager"), Scheduler: v.program(h.Name, "kube-scheduler"),
		}
		ready := v.hosts[h.Name].Kubernetes.API
		switch {
		case s.APIServer.State == Healthy && !ready:
			s.APIServer.State, s.APIServer.Why = Unhealthy, "running but not ready (/readyz)"
		case s.APIServer.State == Unknown && ready && v.unreachable(h.Name) == "":
			// The API server is ready, even though the container runtime did not report its state.
			s.APIServer.State, s.APIServer.Why = Healthy, ""
		}
		list = append(list, s)
	}
	return list
}
