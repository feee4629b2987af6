package status

import (
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

const (
	controllerManager = "kube-controller-manager"
	scheduler         = "kube-scheduler"
)

// defaultLeaseDuration is the default of --leader-elect-lease-duration.
const defaultLeaseDuration = 15 * time.Second

// election describes the leader election of a control plane component.
type election struct {
	kubehealth.Election
	component string
	// effect states what stops without a leader.
	effect string
	// runsOn is a host on which the component is healthy, if there is one.
	runsOn string
	// leaseNameGuessed is set if a configuration file may name another Lease.
	leaseNameGuessed bool
}

// elections returns the elections of the controller manager and the scheduler. The cluster file cannot disable them,
// but its flags can rename their Leases and change their durations.
func (v *statusData) elections() []election {
	return []election{
		v.election(controllerManager, v.cluster.ControllerManager.ExtraArgs, "workloads get no new Pods"),
		v.election(scheduler, v.cluster.Scheduler.ExtraArgs, "no Pods are scheduled"),
	}
}

func (v *statusData) leasesReport(api kubeapi.API) kubehealth.LeasesReport {
	r := kubehealth.LeasesReport{API: api}
	for _, e := range v.elections() {
		r.Elections = append(r.Elections, e.Election)
	}
	return r
}

// election returns the Lease that a component with the given flags competes for, and how long to watch it if it appears
// stale. effect describes, for messages, what stops without a leader.
func (v *statusData) election(component string, flags map[string]string, effect string) election {
	e := election{component: component, effect: effect, Election: kubehealth.ElectionOf(component, flags)}
	e.Duration = defaultLeaseDuration
	e.Wait = kubehealth.RenewalWait
	if flags["config"] != "" { // a configuration file, which is not read here, may set the Lease's duration and name
		e.Duration = 0 // trust the duration in the Lease
		e.leaseNameGuessed = flags["leader-elect-resource-name"] == ""
	}
	if d, err := time.ParseDuration(flags["leader-elect-lease-duration"]); err == nil {
		e.Duration = d
	}

	for _, h := range v.cluster.With(v1alpha1.ControlPlane) {
		state := v.program(h.Name, component).State
		if state != Unhealthy { // this instance may be about to take over
			e.Wait = kubehealth.MaxLeaseWait
		}
		if state == Healthy && e.runsOn == "" {
			e.runsOn = h.Name
		}
	}
	return e
}

// LeaseStatus describes the leader election of the controller manager or the scheduler.
type LeaseStatus struct {
	Component string `json:"component"`
	// Lease is the namespace and name of the Lease.
	Lease string `json:"lease"`
	// Holder is the identity of the last leader: its host name, an underscore and a random suffix.
	Holder string `json:"holder,omitempty"`
	State  Health `json:"state"`
}

// leaseStatuses returns the leader of the controller manager and of the scheduler. The state is unknown if the Leases
// could not be read.
func (v *statusData) leaseStatuses() []LeaseStatus {
	var leases []kubehealth.Lease
	_ = v.checks.Get(kubehealth.LeasesReport{}, &leases) // the check of Leases reports the error
	var list []LeaseStatus
	for i, e := range v.elections() {
		s := LeaseStatus{Component: e.component, Lease: e.Namespace + "/" + e.Name, State: Unknown}
		if i < len(leases) { // the report has the order of the elections
			s.Holder = leases[i].Holder
			s.State = Unhealthy
			if leases[i].Fresh {
				s.State = Healthy
			}
		}
		list = append(list, s)
	}
	return list
}

// addLeaseFindings reports a controller manager or scheduler whose leader Lease is not being renewed.
func (c *checker) addLeaseFindings() {
	elections := c.elections()
	if len(c.leases) != len(elections) {
		c.incomplete = "the host's report is incomplete"
		return
	}

	for i, e := range elections {
		lease := c.leases[i]
		if lease.Fresh {
			continue
		}
		state := fmt.Sprintf("the Lease %s/%s %s", e.Namespace, e.Name, leaseProblem(lease))
		cause, remedy := c.leaseCause(e, lease)
		causeKnown := cause.Message != ""
		hasHealthyInstance := e.runsOn != ""
		if e.leaseNameGuessed && !causeKnown && hasHealthyInstance {
			// The component is healthy and nothing is known to block it, so it may be using another Lease.
			c.warn(condition.NoLeader, "", e.component+" may have no leader: "+state,
				"If its configuration file names another Lease, also set leader-elect-resource-name in its extraArgs. "+
					remedy)
			continue
		}
		c.failWith("", cause.Prefixed(e.component+" has no leader, so "+e.effect+": "+state), remedy)
	}
}

func leaseProblem(l kubehealth.Lease) string {
	switch {
	case !l.Exists:
		return "does not exist"
	case l.Holder == "":
		return "has no holder"
	case l.Age < 0:
		return "is stale (" + l.Holder + " no longer renews it)"
	}
	return fmt.Sprintf("is stale (last renewed %s ago by %s)", ageText(l.Age), l.Holder)
}

// leaseCause returns the likely cause of a stale Lease, and its remedy. The cause's message is a clause to append to
// the finding, or empty if no specific cause is known.
func (c *checker) leaseCause(e election, l kubehealth.Lease) (cause condition.Condition, remedy string) {
	// Rejection is set if a dry run of updating the Lease failed.
	if r := l.Rejection; r != nil && r.Reason != condition.NotChecked {
		if hooks := c.webhooksBehind(*r, kubehealth.RenewLeaderLeases); len(hooks) > 0 {
			message := "; updates are blocked by " + c.blame(hooks) + ": " + r.Message
			return blockedBy(hooks, condition.ElectionBlocked, e.component, message), webhookRemedy(hooks)
		}
		if r.Reason != condition.NoResponse { // the API has rejected the update, and no webhook explains it
			return condition.New(condition.ElectionBlocked, e.component, "; updates are rejected: "+r.Message),
				"Exempt the Lease from that admission policy, or delete its binding"
		}
	}

	// A webhook that cannot be called may block the component even if the dry run passed: the dry run is made as an
	// administrator, whom the webhook's match conditions may exempt.
	if hooks := c.deadWebhooks(kubehealth.RenewLeaderLeases); len(hooks) > 0 && e.runsOn != "" {
		message := "; updates may be blocked by " + c.blame(hooks)
		return blockedBy(hooks, condition.ElectionBlocked, e.component, message), webhookRemedy(hooks)
	}

	switch {
	case e.runsOn == "": // no instance of the component is healthy
		return condition.New(condition.NoLeader, e.component, ""),
			"Fix the problems reported for " + e.component + " on the control planes"
	case e.Duration > 0 && l.Duration > e.Duration: // the Lease lasts longer than is configured
		return condition.New(condition.ElectionBlocked, e.component,
				"; other candidates wait "+ageText(l.Duration)+" for its holder"),
			fmt.Sprintf("Run \"kubectl -n %s delete lease %s\" to start a new election", e.Namespace, e.Name)
	}
	return condition.New(condition.NoLeader, e.component, ""),
		fmt.Sprintf("\"kubewright logs %s %s\" shows why it does not acquire the Lease", e.runsOn, e.component)
}

// hasSettledLeader reports whether a component has had a leader for long enough to have caught up with its work. It
// returns true if the Lease is unknown.
func (c *checker) hasSettledLeader(component string) bool {
	for i, e := range c.elections() {
		if e.component == component && i < len(c.leases) && (c.leases[i].Fresh || !e.leaseNameGuessed) {
			return c.leases[i].Fresh && c.leases[i].HeldFor > time.Minute
		}
	}
	return true
}

// leaderLog returns the command that shows the log of a component's leader.
func (c *checker) leaderLog(component string) string {
	host := c.apiHost
	for _, l := range c.leaseStatuses() {
		if name, _, _ := strings.Cut(l.Holder, "_"); l.Component == component && c.cluster.Host(name) != nil {
			host = name
		}
	}
	return "\"kubewright logs " + host + " " + component + "\""
}
