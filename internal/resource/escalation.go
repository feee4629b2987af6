package resource

import (
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// Escalation is the response to a failing probe. Plans show it, apply runs it, and status derives its remedy from it.
// It takes one of three forms:
//
//   - Action and Fix: apply waits, and applies Fix if the probe still fails.
//   - Action alone: a resource of the probe's step observes the same fault, so an ordinary change repairs it.
//   - Advice alone: apply cannot repair the fault. A Routine Fix that stops nothing may accompany the advice, to
//     shorten the wait after another change has removed the cause.
type Escalation struct {
	// Action describes what apply does, as an imperative: "restart kubelet.service".
	Action string
	// Fix is applied when the probe has failed without interruption for the duration After. If Fix finds nothing to
	// change, it is tried again later. It changes the host at most once per step. It must not be destructive: a change
	// that loses data is an ordinary resource of the step.
	Fix   Resource
	After time.Duration
	// Routine marks a Fix that only completes the work of its step, and may therefore run in any step that has work.
	// Any other Fix counts as a disruption: it runs only if the plan that the user saw announced it for the failing
	// probe, and it obeys the limits of the step's groups and outages.
	Routine bool
	// Restarts identifies the resource, such as a unit, whose process Fix restarts. A plan that changes this resource
	// starts the process anyway, and omits the escalation.
	Restarts ID
	// Advice tells the user what to do, in a sentence without a final period. It never suggests apply. If Action is
	// set too, Advice only says where to find details, and starts in lower case or with a quoted command.
	Advice string
	// SeePlan marks advice for a failure whose cause may be a file that apply would restore.
	SeePlan bool
}

// Remedy returns what a user should do about the failure.
func (e Escalation) Remedy() string {
	if e.SeePlan {
		e.Advice += `; "kubewright plan" shows whether anything differs from the cluster file`
	}
	if e.Action == "" {
		return e.Advice
	}
	remedy := `Run "kubewright apply" to ` + e.Action
	if e.Advice != "" {
		remedy += "; " + e.Advice
	}
	return remedy
}

// WorkloadAdvice returns the advice for a user's workload that is not ready: the general advice, unless an image cannot
// be pulled.
func WorkloadAdvice(c condition.Condition, general string) string {
	if !c.Is(condition.ImagePullFailed, condition.ImageNotPullable) {
		return general
	}
	return "Check the image's name, and the mirrors and credentials under registries in the cluster file. If nodes " +
		`cannot reach the registry, "kubewright bundle collect" stores the images for them`
}
