// Package rollout applies the user's controls over a rollout: the rollout settings of the cluster file, their commands,
// and --limit. It schedules nothing itself; package run does.
package rollout

import (
	"cmp"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/proof"
)

const defaultCommandTimeout = 30 * time.Minute

// Pace adds the rollout settings to a round, with a warning for each turn that an earlier run left open. A turn is the
// time for which a host is out of service, from its beforeDrain hook to its afterReady hook. The round ends the open
// turns, except on the hosts for which keepsTurn reports true.
func Pace(r *engine.Round, v engine.Snapshot, keepsTurn func(host string) bool) {
	c := v.Cluster
	records := proof.Stored(v.Cluster, v.Hosts)
	workers := CountWorkers(r.Groups)
	workersInPool := map[string]int{}
	for _, h := range c.Hosts {
		if cluster.RoleGroupOf(h) == cluster.Workers {
			workersInPool[h.Pool]++
		}
	}

	notReady := NotReady(v.Nodes)
	// With a hook or an open turn, every host is paced: a failed hook also stops the hosts that have no settings.
	pacesAll := len(records.Turns) > 0 || hasHook(c.Rollout) ||
		slices.ContainsFunc(c.Pools, func(p v1alpha1.Pool) bool { return hasHook(p.Rollout) })
	r.Pacing = plan.Pacing{}
	for _, h := range c.Hosts {
		pace := paceOf(c, h)
		settings := c.RolloutOf(h)
		atOnce := settings.AtOnce(workersInPool[h.Pool])
		// A host with hooks counts against its pool's limit, whatever its roles.
		if hasHook(settings) {
			pace.MaxInPool = atOnce
		}
		if len(c.Pools) > 0 && (cluster.RoleGroupOf(h) == cluster.Workers || hasHook(settings)) {
			// Without a common limit, small pools could all be out of service at once.
			pace.MaxInCluster = max(c.Rollout.AtOnce(workers), atOnce)
		}

		// A host that is NotReady, or failed its test after a change, is already out of service and needs no turn.
		pace.Down = notReady[h.Name] || records.Pending[h.Name].Failure.Failed()
		if _, open := records.Turns[h.Name]; open {
			pace.KeepsTurn = keepsTurn(h.Name)
			r.Findings = append(r.Findings, openTurnWarning(h.Name, pace))
		}
		hasSettings := pace.MaxInCluster > 0 || pace.Zone != "" || pace.Pause > 0
		if hasSettings || pacesAll {
			r.Pacing[h.Name] = pace
		}
	}
}

func openTurnWarning(host string, p plan.Pace) plan.Finding {
	message := "an earlier rollout has not finished on " + host
	switch {
	case p.KeepsTurn:
		message += ". This run does not finish it, so " + host + " still counts as unavailable in its pool"
	case p.AfterReady.IsSet():
		message += ", and other hosts wait for it. " + p.AfterReady.String()
	default:
		message += ". The cluster file has no rollout.afterReady for it, so its turn ends without that command"
	}
	return plan.Finding{Severity: plan.Risky, Message: message}
}

// CountWorkers returns the number of hosts in the groups of workers, which are the groups that have a canary.
func CountWorkers(groups []plan.Group) (n int) {
	for _, g := range groups {
		if g.Canary {
			n += len(g.Members)
		}
	}
	return n
}

func hasHook(r v1alpha1.Rollout) bool { return len(r.BeforeDrain)+len(r.AfterReady) > 0 }

func paceOf(c *cluster.Cluster, h v1alpha1.Host) plan.Pace {
	settings := c.RolloutOf(h)
	timeout := cmp.Or(duration(settings.CommandTimeout), defaultCommandTimeout)
	p := plan.Pace{Group: cluster.GroupOf(h), Pool: h.Pool, Pause: duration(settings.CanaryPause),
		BeforeDrain: plan.Hook{Name: "beforeDrain", Command: settings.BeforeDrain, Timeout: timeout},
		AfterReady:  plan.Hook{Name: "afterReady", Command: settings.AfterReady, Timeout: timeout}}
	if settings.OneZoneAtATime {
		p.Zone = h.Labels[v1alpha1.ZoneLabel]
	}
	return p
}

func duration(text string) time.Duration {
	d, _ := time.ParseDuration(text) // validated, or empty
	return d
}
