package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/resource"
)

// Pacing holds, by host, the user's limits on a rollout. They apply in addition to those of groups.
type Pacing map[string]Pace

// Pace states when a host may take its turn in a rollout, and what surrounds that turn.
type Pace struct {
	// Group names the host's primary disruption group.
	Group string
	// MaxInCluster limits the turns of all workers and all hosts with hooks together. It is 0 for other hosts.
	MaxInCluster int
	// MaxInPool limits the turns of the hosts of Pool, whatever their roles. It is 0 if they have no hooks.
	Pool      string
	MaxInPool int
	// Zone, if not empty, keeps the turn from overlapping with those in other zones.
	Zone string
	// Pause follows the turn of a canary.
	Pause                   time.Duration
	BeforeDrain, AfterReady Hook
	// Down is true if the host is out of service already, so that changing it needs no turn.
	Down bool
	// KeepsTurn is true if the host has an open turn that this run must not end. That turn counts against the host's
	// group, pool and zone, and holds up no other host.
	KeepsTurn bool
}

// Hook is a command of the user's that runs on the workstation. It does nothing if Command is empty.
type Hook struct {
	Name    string
	Command []string
	Timeout time.Duration
}

// IsSet reports whether the hook has a command.
func (h Hook) IsSet() bool { return len(h.Command) > 0 }

func (h Hook) String() string {
	return fmt.Sprintf("rollout.%s runs on this workstation for each host, for up to %s: %q", h.Name, h.Timeout,
		resource.Mask(strings.Join(h.Command, " ")))
}

// rules describes the settings that differ from the defaults.
func (p Pace) rules() (lines []string) {
	for _, h := range []Hook{p.BeforeDrain, p.AfterReady} {
		if h.IsSet() {
			lines = append(lines, h.String())
		}
	}
	if p.Pause > 0 {
		lines = append(lines, fmt.Sprintf("the rollout pauses for %s after each canary", p.Pause))
	}
	if p.Zone != "" {
		lines = append(lines, "the rollout changes one zone at a time")
	}
	return lines
}

// PacingWarnings returns a warning for each rollout setting (a hook, a pause or the order by zone) that will take
// effect, with the hosts that it applies to.
func (p *Plan) PacingWarnings() (warnings []Finding) {
	hostsByRule := map[string][]string{}
	listed := map[string]bool{}
	var rules []string
	for i := range p.Steps {
		s := &p.Steps[i]
		pace, paced := p.Pacing[s.TargetHost()]
		if !paced || listed[s.TargetHost()] || !s.mayTakeTurn() {
			continue
		}
		listed[s.TargetHost()] = true
		for _, rule := range pace.rules() {
			hostsByRule[rule] = append(hostsByRule[rule], s.TargetHost())
			if !slices.Contains(rules, rule) {
				rules = append(rules, rule)
			}
		}
	}

	for _, rule := range rules {
		warnings = append(warnings, Finding{Severity: Risky, Message: words.Join(hostsByRule[rule],
			maxNames) + ": " + rule})
	}
	return warnings
}

func (s *StepChange) mayTakeTurn() bool {
	return s.Rolls() || (s.Group != "" && s.Disturbs()) || s.Until != StepID{}
}
