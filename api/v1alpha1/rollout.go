package v1alpha1

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// PoolLabel is the label that names a node's pool.
const PoolLabel = "kubewright.dev/pool"

// ZoneLabel is the label that names a host's zone.
const ZoneLabel = "topology.kubernetes.io/zone"

// Rollout sets the pace at which changes, upgrades and reboots reach hosts.
type Rollout struct {
	// MaxUnavailable is how many workers are changed at a time after the canary: a number, or a percentage that is
	// rounded down to no less than one worker; 10% by default. Hosts with other roles are always changed one at a time.
	MaxUnavailable string `json:"maxUnavailable,omitempty"`
	// DrainTimeout limits the drain of a node, and the wait for its workloads afterwards, such as 1h. The default is
	// 10m, or 30m for a reboot.
	DrainTimeout string `json:"drainTimeout,omitempty"`
	// CanaryPause is the time to wait after the first host of each pool or role, such as 5m; none by default.
	CanaryPause string `json:"canaryPause,omitempty"`
	// OneZoneAtATime keeps hosts in different zones from being changed at the same time; off by default. Workers then
	// need the label topology.kubernetes.io/zone in this file.
	OneZoneAtATime bool `json:"oneZoneAtATime,omitempty"`
	// BeforeDrain is a program and its arguments. It runs on the workstation before a healthy host is drained or
	// changed: in the cluster file's directory, without a shell, and with the host's name in KUBEWRIGHT_HOST. If it
	// fails, the rollout stops.
	BeforeDrain []string `json:"beforeDrain,omitempty"`
	// AfterReady is like beforeDrain, but runs when the host is back in service. The next host waits for it.
	AfterReady []string `json:"afterReady,omitempty"`
	// CommandTimeout limits each run of beforeDrain and afterReady; 30m by default.
	CommandTimeout string `json:"commandTimeout,omitempty"`
	// MaxSkipped limits the unreachable or NotReady workers that a command skips: a number, or a percentage that is
	// rounded down; 0 by default. If more are down when the command starts, none is skipped. Pools cannot set it.
	MaxSkipped string `json:"maxSkipped,omitempty"`
}

const (
	maxUnavailableHosts = 5000
	maxRolloutWait      = 24 * time.Hour
	maxRolloutCommand   = 4096 // bytes
)

// RolloutOf returns the rollout settings of a host.
func (c *Cluster) RolloutOf(h Host) Rollout {
	if p := c.PoolOf(h); p != nil {
		return p.Rollout
	}
	return c.Rollout
}

// AtOnce returns how many of the given number of workers may be changed at a time.
func (r Rollout) AtOnce(workers int) int {
	switch n, percent := parseMaxUnavailable(r.MaxUnavailable); {
	case n == 0:
		return max(1, workers/10)
	case percent:
		return max(1, workers*n/100)
	default:
		return n
	}
}

// Skippable returns how many of the given number of workers may be skipped.
func (r Rollout) Skippable(workers int) int {
	n, percent := parseMaxUnavailable(r.MaxSkipped)
	if percent {
		return workers * n / 100
	}
	return n
}

// parseMaxUnavailable returns 0 if the text is empty or invalid.
func parseMaxUnavailable(text string) (n int, percent bool) {
	digits, percent := strings.CutSuffix(text, "%")
	n, err := strconv.Atoi(digits)
	if err != nil || n < 1 || n > maxUnavailableHosts || (percent && n > 100) {
		return 0, false
	}
	return n, percent
}

// isRolloutCommand reports whether a field is an argument of beforeDrain or afterReady.
func isRolloutCommand(field string) bool {
	list, _, _ := strings.Cut(withoutPool(field), "[")
	return list == "rollout.beforeDrain" || list == "rollout.afterReady"
}

// checkRollouts validates all rollout sections, and completes those of pools with the cluster's.
func (v *validation) checkRollouts(c *Cluster) {
	v.checkRollout("rollout", c.Rollout)
	// Of 100 workers, any valid number or percentage above zero lets at least one be skipped. For invalid text,
	// Skippable returns 0.
	text := c.Rollout.MaxSkipped
	meansZero := slices.Contains([]string{"", "0", "0%"}, text)
	if c.Rollout.Skippable(100) == 0 && !meansZero {
		v.wrongOrMissing("rollout.maxSkipped", text,
			fmt.Sprintf("a whole number from 0 to %d, or from 0%% to 100%% without a space", maxUnavailableHosts))
	}

	for i := range c.Pools {
		poolMaxSkipped := c.Pools[i].Rollout.MaxSkipped
		if poolMaxSkipped != "" && poolMaxSkipped != c.Rollout.MaxSkipped {
			v.reject(poolPrefix(i)+"rollout.maxSkipped", "it in the top-level rollout section",
				"it counts the workers of all pools together")
		}
		v.checkRollout(poolPrefix(i)+"rollout", c.Pools[i].Rollout)
		inherit(v.document, poolPrefix(i)+"rollout", &c.Pools[i].Rollout, c.Rollout)
	}

	for i, h := range v.hosts {
		pool := c.PoolOf(h)
		field := v.fields[i] + ".labels"
		hasZone := h.Labels[ZoneLabel] != "" || (pool != nil && pool.Labels[ZoneLabel] != "")
		if c.RolloutOf(h).OneZoneAtATime && !hasZone && slices.Contains(h.Roles, Worker) && !v.rejected[field] {
			v.reject(field, "the label "+ZoneLabel+" on the host or its pool",
				"%s has no zone, but rollout.oneZoneAtATime is set", h.Name)
		}
	}
}

// checkRollout validates the rollout section at field, of the cluster or of a pool. checkRollouts validates maxSkipped.
func (v *validation) checkRollout(field string, r Rollout) {
	if n, _ := parseMaxUnavailable(r.MaxUnavailable); n == 0 && r.MaxUnavailable != "" { // 0 stands for invalid text
		v.wrongOrMissing(field+".maxUnavailable", r.MaxUnavailable,
			fmt.Sprintf("a whole number from 1 to %d, or from 1%% to 100%% without a space", maxUnavailableHosts))
	}
	checkDuration := func(name, value string, shortest time.Duration) {
		if value != "" {
			v.duration(join(field, name), value, shortest, maxRolloutWait)
		}
	}

	checkDuration("drainTimeout", r.DrainTimeout, time.Second)
	checkDuration("canaryPause", r.CanaryPause, 0)
	checkDuration("commandTimeout", r.CommandTimeout, time.Second)
	v.checkRolloutCommand(field+".beforeDrain", r.BeforeDrain)
	v.checkRolloutCommand(field+".afterReady", r.AfterReady)
}

func (v *validation) checkRolloutCommand(field string, command []string) {
	if size := len(strings.Join(command, " ")); size > maxRolloutCommand {
		v.reject(field, fmt.Sprintf("at most %d bytes, or a script file", maxRolloutCommand), "it has %d bytes", size)
	} else if len(command) > 0 && command[0] == "" {
		v.wrongOrMissing(field+"[0]", "", "the name of a program")
	}
}
