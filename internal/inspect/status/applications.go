package status

import (
	"fmt"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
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
	// An application that no report lists has not been applied, unless the query failed.
	unlisted := application.State{Phase: application.NotApplied}
	for _, r := range v.all.Applications(v.cluster, kubeapi.API{}) {
		var states []application.State
		if why := v.entries.Get(r, &states); why != "" {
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
		list = append(list, ApplicationStatus{Kind: kind, State: application.State{Name: name, Phase: s.Phase,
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

	for _, app := range c.parts.Applications {
		warning := plan.Finding{Severity: plan.Warning, Application: app.Name,
			Cause: condition.CauseOf(app.Why)}
		switch app.Phase {
		case application.Ready:
			continue
		case application.NotApplied:
			warning.Reason = condition.NotApplied
			warning.Message = "is not applied yet"
			warning.Remedy = "Run \"kubewright apply\""
		case application.NotReady:
			warning.Reason = condition.NotReady
			warning.Message = "is not ready"
			warning.Remedy = "Inspect its Pods with kubectl. \"kubewright plan\" shows whether its objects were changed"
		case application.Failed:
			warning.Reason = condition.ApplyFailed
			warning.Message = "failed"
			warning.Remedy = "Correct the cause, then run \"kubewright apply\""
		default:
			warning.Reason = condition.NotChecked
			warning.Message = "could not be checked"
			warning.Remedy = "Run the command again"
		}

		warning.Remedy = resource.WorkloadAdvice(warning.Condition(), warning.Remedy)
		warning.Message = fmt.Sprintf("%s %s %s", app.Kind, app.Name, warning.Message)
		if app.Why != "" {
			warning.Message += ": " + app.Why
		}
		c.add(warning)
	}
}
