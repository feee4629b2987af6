package doctor

import (
	"context"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// Diagnosis lists the problems of a cluster and their causes. Its JSON fields are stable; new ones may be added.
type Diagnosis struct {
	// Cluster is the name of the cluster.
	Cluster string    `json:"cluster"`
	Time    time.Time `json:"time"`
	// Healthy is true if there are no errors. Warnings do not count.
	Healthy bool `json:"well"`
	// Causes lists the faults that are errors themselves, or that evidence links to a finding. The most fundamental
	// cause is first.
	Causes []Cause `json:"causes"`
	// Observations lists the faults that were measured, but that no evidence links to a finding.
	Observations []Cause `json:"observations"`
	// Unexplained lists the errors whose cause is unknown, and the warnings.
	Unexplained []plan.Finding `json:"unexplained"`
	// LastErrors quotes the logs of the components that fail for an unknown reason.
	LastErrors []LastErrors `json:"lastErrors,omitempty"`
	// Status and Checks hold all the data on which the diagnosis is based.
	Status status.Status `json:"status"`
	Checks Checks        `json:"checks"`
	// Drift lists the differences from the cluster file on hosts that already belong to the cluster.
	Drift []Drift `json:"drift"`
	// Plan holds the changes that apply would make. It is nil if planning was not possible.
	Plan *plan.Plan `json:"-"`
	// Unknown lists the checks that could not be completed.
	Unknown []Check `json:"unknown"`
	// Kernel holds the errors in the kernel log of each host.
	Kernel map[string][]kernel.Complaint `json:"kernel,omitempty"`
}

// Cause is a fault of a known type, with its evidence.
type Cause struct {
	// Name is a stable identifier, such as "clocks are off". Title, if set, is the term that users would search for,
	// such as "clock skew".
	Name  string `json:"name"`
	Title string `json:"title,omitempty"`
	// Hosts lists the affected hosts. It is empty if the cause concerns the whole cluster.
	Hosts []string `json:"hosts,omitempty"`
	// Evidence lists the observations that point to this cause. Cluster-wide observations have no host.
	Evidence []plan.Finding `json:"evidence"`
	// Remedy tells the user how to fix the cause.
	Remedy string `json:"remedy"`
	// Explains lists the findings that evidence links to this cause.
	Explains []plan.Finding `json:"explains,omitempty"`

	remedies  []string // the parts of Remedy that come from the evidence
	isOutcome bool     // see rule
}

// Drift is one difference between a host and the cluster file.
type Drift struct {
	Kind     condition.Kind   `json:"kind,omitempty"`
	Reason   condition.Reason `json:"reason"`
	Host     string           `json:"host"`
	Step     string           `json:"step"`
	Resource string           `json:"resource"`
	// Change describes the difference. Lines holds the changed lines, if any.
	Change string   `json:"change"`
	Lines  []string `json:"lines,omitempty"`

	// subject names the resource. For images, it names the missing one, and is empty if all are missing.
	subject string
}

// kernelHours is how many hours of the kernel log are searched.
const kernelHours = 6

// Diagnose collects the same data as the status and the preflight checks, plus the evidence in logs and firewall rules,
// and determines the causes. It takes no locks and changes nothing. It also plans the apply operation, unless noPlan
// gives a reason why that is impossible.
func Diagnose(ctx context.Context, s *engine.Session, apply engine.Operation, noPlan string) (Diagnosis, error) {
	health, err := status.Collect(ctx, s)
	if err != nil {
		return Diagnosis{}, err
	}
	v, err := survey(ctx, s, apply, noPlan, witnessReports(s, health))
	if err != nil {
		return Diagnosis{}, err
	}

	d := v.diagnosis(health)
	v.quoteLastErrors(ctx, s, &d)
	return d, ctx.Err()
}
