package timesync

import (
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// maxOffset is the maximum tolerated clock skew.
const maxOffset = 2 * time.Second

// skewed reports whether a host's clock differs from the workstation's by more than maxOffset, even allowing for
// measurement error.
func skewed(f facts.Host) bool { return f.ClockOffset.Abs()-f.ClockError/2 > maxOffset }

// Problems returns findings about clock skew and missing time synchronization.
func Problems(in Input) []plan.Finding {
	servers := Servers(in)
	var list []plan.Finding
	workstationIsSkewed, workstationFinding := workstationSkewed(in)
	if workstationIsSkewed {
		list = append(list, workstationFinding)
	}

	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered {
			continue
		}

		timeSync := in.Cluster.TimeSync
		runsChrony := in.runs(f)
		// chrony must come from the bundle's image, be installed already, or be installable as a package.
		chronyUnavailable := func() bool {
			return !hostimage.Available(in.BundleOf(h)) && !f.Chrony && in.Provided != nil && !in.Provided(h.Name)
		}
		if runsChrony && chronyUnavailable() {
			list = append(list, plan.Finding{Host: h.Name, Severity: plan.Error,
				Message: "chrony is required but not installed, and the bundle has no packages for this host",
				Remedy: "Create the bundle again with " + in.BundleOf(h).Request().String() +
					", which adds chrony for all hosts, or set timeSync.mode: leave"})
			continue
		}

		// f.SetClock is true if the host may set its clock, which a container may not. f.Clocks lists its time daemons.
		switch {
		case skewed(f) && !workstationIsSkewed:
			list = append(list, skewFinding(in, h, servers))
		case timeSync.Mode == chrony && !f.SetClock:
			list = append(list, plan.Finding{Reason: condition.NoTimeSync, Host: h.Name, Standing: plan.StandingNew,
				Message: "chrony is not installed, because the clock belongs to the machine that runs this host; the " +
					"time is correct"})
		case timeSync.Mode == chrony && !runsChrony:
			list = append(list, plan.Finding{Reason: condition.NoTimeSync, Host: h.Name, Standing: plan.StandingNew,
				Message: "chrony is not installed, because there is no time server for the host; the time is " +
					"currently correct",
				Remedy: "Set timeSync.servers or timeSync.serverHosts"})
		case timeSync.Mode != chrony && f.SetClock && len(f.Clocks) == 0:
			list = append(list, plan.Finding{Reason: condition.NoTimeSync, Host: h.Name, Standing: plan.StandingNew,
				Message: "no time synchronization service is running, and timeSync does not manage the clock; the " +
					"time is currently correct",
				Remedy: "Set timeSync.servers, or set timeSync.mode: chrony to use the control plane nodes as " +
					"time servers"})
		}
	}
	return list
}

// skewFinding returns the finding for a host whose clock is wrong. It blocks the host unless chrony will correct it.
func skewFinding(in Input, h v1alpha1.Host, servers []v1alpha1.Host) plan.Finding {
	f := in.Hosts[h.Name]
	skew := "clock skew: the host's clock is " + offset(f.ClockOffset) + " this workstation's"
	corrected := plan.Finding{Reason: condition.ClockSkew, Host: h.Name, Message: skew + "; chrony will correct it"}
	blocked := func(why, remedy string) plan.Finding {
		return plan.Finding{Reason: condition.ClockSkew, Host: h.Name, Severity: plan.Error,
			Message: skew + ", and " + why, Remedy: remedy}
	}

	runsChrony := in.runs(f)
	switch {
	case runsChrony && len(in.Cluster.TimeSync.Servers) > 0:
		return corrected
	case runsChrony && serves(servers, h):
		return blocked("the host would serve this time to the others",
			"Correct the host's clock first, or set timeSync.servers")
	case runsChrony && anyServerCorrect(in, servers):
		return corrected
	case runsChrony:
		return blocked("no time server in the cluster is known to have the correct time",
			"Correct the clocks of the cluster's time servers first, or set timeSync.servers")
	case !f.SetClock:
		return blocked("cannot be set from inside the host", "Correct the clock of the machine that runs this host")
	case in.Cluster.TimeSync.Mode == chrony:
		return blocked("there is no time server for the host",
			"Set timeSync.servers or timeSync.serverHosts, or correct the host's clock")
	default:
		return blocked("timeSync does not manage it", "Correct the host's clock, or set timeSync.servers")
	}
}

// serves reports whether h is one of the time servers.
func serves(servers []v1alpha1.Host, h v1alpha1.Host) bool {
	return slices.ContainsFunc(servers, func(s v1alpha1.Host) bool { return s.Name == h.Name })
}

// anyServerCorrect reports whether any reachable time server agrees with the workstation's clock.
func anyServerCorrect(in Input, servers []v1alpha1.Host) bool {
	return slices.ContainsFunc(servers, func(s v1alpha1.Host) bool {
		f, answered := in.Hosts[s.Name]
		return answered && !skewed(f)
	})
}

// workstationSkewed reports whether the workstation's clock is the wrong one: several hosts agree with each other, and
// none agrees with the workstation. If so, it also returns a finding.
func workstationSkewed(in Input) (bool, plan.Finding) {
	var lowest, highest, measurementError time.Duration
	skewedHosts := 0
	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered {
			continue
		}
		if !skewed(f) {
			return false, plan.Finding{}
		}

		if skewedHosts == 0 {
			lowest = f.ClockOffset
			highest = f.ClockOffset
		}
		lowest = min(lowest, f.ClockOffset)
		highest = max(highest, f.ClockOffset)
		measurementError = max(measurementError, f.ClockError)
		skewedHosts++
	}

	if skewedHosts < 2 || highest-lowest-measurementError > maxOffset {
		return false, plan.Finding{}
	}
	return true, plan.Finding{
		Reason: condition.ClockSkew,
		Message: fmt.Sprintf("clock skew: the clocks of all hosts agree with each other, but are %s this workstation's",
			offset(lowest)),
		Remedy: "Correct the clock of this workstation",
	}
}

// offset formats a clock offset for a message, such as "3s behind".
func offset(d time.Duration) string {
	if d < 0 {
		return d.Abs().Round(time.Millisecond).String() + " behind"
	}
	return d.Round(time.Millisecond).String() + " ahead of"
}
