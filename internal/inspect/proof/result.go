package proof

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// checks lists the checks so that a cause precedes its effects.
func checks() []facts.ProofCheck {
	return []facts.ProofCheck{facts.CheckLogin, facts.CheckNode, facts.CheckPressure, facts.CheckStart,
		facts.CheckPeerIPv4, facts.CheckPeerIPv6, facts.CheckInbound, facts.CheckService, facts.CheckDNS,
		facts.CheckNodePort, facts.CheckLog, facts.CheckReadyPods, facts.CheckPolicy}
}

// withoutPolicy returns a list of checks without that of NetworkPolicies.
func withoutPolicy(list []facts.ProofCheck) []facts.ProofCheck {
	return lists.Filter(list, func(check facts.ProofCheck) bool { return check != facts.CheckPolicy })
}

// Result holds the outcome of each check that was made. The zero condition means that it passed.
type Result map[facts.ProofCheck]condition.Condition

func (r Result) passed(check facts.ProofCheck) bool {
	c, made := r[check]
	return made && !c.Failed()
}

// Passed returns the checks that passed.
func (r Result) Passed() []facts.ProofCheck {
	return slices.DeleteFunc(checks(), func(check facts.ProofCheck) bool { return !r.passed(check) })
}

// Verdict returns the first failure of any check but that of NetworkPolicies, which is judged separately.
func (r Result) Verdict() Verdict { return judge(r, expectation{checks: withoutPolicy(checks())}) }

// addReached adds the results of a Pod's connection attempts. reached has one entry for each target, followed by those
// for the Pod's name servers. A check passes if any of its targets was reached, because the test Pod's network then
// works, and the other targets are at fault. Otherwise the check holds its first failure.
func (r Result) addReached(targets []target, reached []measure.Reached) {
	for i, attempt := range reached {
		check := facts.CheckDNS
		failure := condition.Newf(condition.LookupFailed, "", "a new Pod cannot resolve %s at %s: %s",
			strings.TrimSuffix(attempt.Name, "."), attempt.At.Addr(), attempt.Why)
		if i < len(targets) {
			to := targets[i]
			check = to.check
			failure = condition.Newf(to.reason, "", "a new Pod cannot reach %s (%s): %s", to.name, to.at, attempt.Why)
			if to.check != facts.CheckService { // kube-proxy's rules change the address of a Service
				failure.Message += attempt.Route.Suffix()
			}
		}

		_, hasResult := r[check]
		if attempt.Obstacle == "" {
			r[check] = condition.Condition{} // passed
		} else if !hasResult {
			r[check] = failure
		}
	}
}

// Verdict is the failure that decides a test. The zero value means that the test passed.
type Verdict struct {
	condition.Condition
	Check facts.ProofCheck
	// Inconclusive is true if the failure prevented the test, and says nothing about the host.
	Inconclusive bool
}

func (v Verdict) isConclusiveFailure() bool { return v.Failed() && !v.Inconclusive }

// expectation states which checks must pass, and which obstacles to a test a change on the host could have caused.
type expectation struct {
	checks []facts.ProofCheck
	// controlPlane is true if the host's own API server admits the Pod, and onlyAPI if there is no other.
	controlPlane, onlyAPI bool
	// shrunk is true if the node accepts fewer Pods than before.
	shrunk bool
}

// judge returns the first conclusive failure of an expected check, or else the first inconclusive one.
func judge(r Result, e expectation) (v Verdict) {
	for _, check := range e.checks {
		switch c := r[check]; {
		case !c.Failed(): // passed, or not made
		case e.blamesHost(check, c):
			return Verdict{Condition: c, Check: check}
		case !v.Failed(): // the first inconclusive failure
			v = Verdict{Condition: c, Check: check, Inconclusive: true}
		}
	}
	return v
}

// blamesHost reports whether a change on the host could have caused the failure of a check.
func (e expectation) blamesHost(check facts.ProofCheck, c condition.Condition) bool {
	switch c.Reason {
	case condition.NotChecked:
		return e.onlyAPI && check != facts.CheckLogin
	case condition.NodeFull:
		return e.shrunk || check != facts.CheckStart
	case condition.Denied, condition.PolicyBroken:
		return e.controlPlane
	case condition.OverQuota, condition.WebhookFailed, condition.DependencyMissing, condition.NoResponse:
		return false
	}
	return true
}
