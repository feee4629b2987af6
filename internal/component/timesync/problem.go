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
	ours, ourProblem := workstationSkewed(in)
	if ours {
		list = append(list, ourProblem)
	}

	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered {
			continue
		}
		skew := "clock skew: the host's clock is " + offset(f.ClockOffset) + " this workstation's"
		wrong := skewed(f) && !ours
		t := in.Cluster.TimeSync

		follows := in.runs(f)
		if follows && !hostimage.Available(in.BundleOf(h)) && !f.Chrony && in.Provided != nil && !in.Provided(h.Name) {
			list = append(list, plan.Finding{Host: h.Name, Blocks: true,
				Message: "chrony is required but not installed, and the bundle has no packages for this host",
				Remedy: "Create the bundle again with " + in.BundleOf(h).Request().String() +
					", which adds chrony for all hosts, or set timeSync.mode: leave"})
			continue
		}

		switch {
		case wrong && follows && len(t.Servers) > 0:
			list = append(list, plan.Finding{Reason: condition.ClockSkew, Host: h.Name,
				Message: skew + "; chrony will correct it"})
		case wrong && follows && serves(servers, h):
			list = append(list, plan.Finding{Reason: condition.ClockSkew, Host: h.Name, Blocks: true,
				Message: skew + ", and the host would serve this time to the others",
				Remedy:  "Correct the host's clock first, or set timeSync.servers"})
		case wrong && follows && anyServerCorrect(in, servers):
			list = append(list, plan.Finding{Reason: condition.ClockSkew, Host: h.Name,
				Message: skew + "; chrony will correct it"})
		case wrong && follows:
			list = append(list, plan.Finding{Reason: condition.ClockSkew, Host: h.Name, Blocks: true,
				Message: skew + ", and no time server in the cluster is known to have the correct time",
				Remedy:  "Correct the clocks of the cluster's time servers first, or set timeSync.servers"})
		case wrong && !f.SetClock:
			list = append(list, plan.Finding{Reason: condition.ClockSkew, Host: h.Name, Blocks: true,
				Message: skew + ", and cannot be set from inside the host",
				Remedy:  "Correct the clock of the machine that runs this host"})
		case wrong && t.Mode == chrony:
			list = append(list, plan.Finding{Reason: condition.ClockSkew, Host: h.Name, Blocks: true,
				Message: skew + ", and there is no time server for the host",
				Remedy:  "Set timeSync.servers or timeSync.serverHosts, or correct the host's clock"})
		case wrong:
			list = append(list, plan.Finding{Reason: condition.ClockSkew, Host: h.Name, Blocks: true,
				Message: skew + ", and timeSync does not manage it",
				Remedy:  "Correct the host's clock, or set timeSync.servers"})
		case t.Mode == chrony && !f.SetClock:
			list = append(list, plan.Finding{Reason: condition.NoTimeSync, Host: h.Name,
				Message: "chrony is not installed, because the clock belongs to the machine that runs this host; the " +
					"time is correct"})
		case t.Mode == chrony && !follows:
			list = append(list, plan.Finding{Reason: condition.NoTimeSync, Host: h.Name,
				Message: "chrony is not installed, because there is no time server for the host; the time is " +
					"currently correct",
				Remedy: "Set timeSync.servers or timeSync.serverHosts"})
		case t.Mode != chrony && f.SetClock && len(f.Clocks) == 0:
			list = append(list, plan.Finding{Reason: condition.NoTimeSync, Host: h.Name,
				Message: "no time synchronization service is running, and timeSync does not manage the clock; the " +
					"time is currently correct",
				Remedy: "Set timeSync.servers, or set timeSync.mode: chrony to use the control plane nodes as " +
					"time servers"})
		}
	}
	return list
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
	var first, last, slack time.Duration
	n := 0
	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered {
			continue
		}
		if !skewed(f) {
			return false, plan.Finding{}
		}

		if n == 0 {
			first = f.ClockOffset
			last = f.ClockOffset
		}
		first = min(first, f.ClockOffset)
		last = max(last, f.ClockOffset)
		slack = max(slack, f.ClockError)
		n++
	}

	if n < 2 || last-first-slack > maxOffset {
		return false, plan.Finding{}
	}
	return true, plan.Finding{
		Reason: condition.ClockSkew,
		Message: fmt.Sprintf("clock skew: the clocks of all hosts agree with each other, but are %s this workstation's",
			offset(first)),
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
