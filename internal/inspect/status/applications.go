package status

import (
	"fmt"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// ApplicationStatus describes a manifest or chart of the cluster file.
type ApplicationStatus struct {
	// Kind is manifest or chart.
	Kind string `json:"kind"`
	application.State
}

// Health returns the state in the terms of the other parts of the cluster.
func (a ApplicationStatus) Health() Health {
	switch a.Phase {
	case application.Ready:
		return Healthy
	case application.Unknown:
		return Unknown
	}
	return Unhealthy
}

// Text returns the phase in words.
func (a ApplicationStatus) Text() string {
	switch a.Phase {
	case application.NotReady:
		return "not ready"
	case application.NotApplied:
		return "not applied yet"
	}
	return string(a.Phase)
}

// applications returns the state of each manifest and chart, in the order of the cluster file.
func (v *statusData) applications() (list []ApplicationStatus) {
	reported := map[string]application.State{}
	unlisted := application.State{Phase: application.NotApplied}
	for _, r := range v.all.Applications(v.cluster, kubeapi.API{}) {
		var states []application.State
		if why := v.entries.Get(r.ID(), &states); why != "" {
			unlisted = application.State{Phase: application.Unknown, Why: why}
		}
		for _, s := range states {
			reported[s.Name] = s
		}
	}

	if v.apiHost == "" {
		unlisted = application.State{Phase: application.Unknown, Why: "no API server is available"}
	}
	add := func(kind, name string) {
		s, listed := reported[name]
		if !listed {
			s = unlisted
		}
		list = append(list, ApplicationStatus{kind, application.State{Name: name, Phase: s.Phase,
			Why: kube.OneLine(s.Why)}})
	}

	for _, m := range v.cluster.Manifests {
		add("manifest", m.Name)
	}

	for _, c := range v.cluster.Charts {
		add("chart", c.Name)
	}
	return list
}

// addApplicationFindings warns about manifests and charts that are not ready. They never make the cluster unhealthy.
func (c *checker) addApplicationFindings() {
	if c.apiHost == "" { // addAPIFindings reports this
		return
	}

	for _, a := range c.parts.Applications {
		w := plan.Finding{Severity: plan.SeverityWarning, Application: a.Name, Cause: condition.CauseOf(a.Why)}
		switch a.Phase {
		case application.Ready:
			continue
		case application.NotApplied:
			w.Reason = condition.NotApplied
			w.Message = "is not applied yet"
			w.Remedy = "Run \"kubewright apply\""
		case application.NotReady:
			w.Reason = condition.NotReady
			w.Message = "is not ready"
			w.Remedy = "Inspect its Pods with kubectl. \"kubewright plan\" shows whether its objects were changed"
		case application.Failed:
			w.Reason = condition.ApplyFailed
			w.Message = "failed"
			w.Remedy = "Correct the cause, then run \"kubewright apply\""
		default:
			w.Reason = condition.NotChecked
			w.Message = "could not be checked"
			w.Remedy = "Run the command again"
		}

		w.Remedy = resource.WorkloadAdvice(w.Condition(), w.Remedy)
		w.Message = fmt.Sprintf("%s %s %s", a.Kind, a.Name, w.Message)
		if a.Why != "" {
			w.Message += ": " + a.Why
		}
		c.add(w)
	}
}
