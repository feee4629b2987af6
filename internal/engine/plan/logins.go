package plan

import (
	"github.com/kubewright/kubewright/internal/base/words"
)

// LoginWarnings returns a warning that the run will log in again, for a user who must confirm each use of an SSH key.
// That happens after a reboot, and to test a change on a host that already belongs to the cluster.
func (p *Plan) LoginWarnings(inCluster func(host string) bool) []Finding {
	var hosts []string
	listed := map[string]bool{}
	for i := range p.Steps {
		s := &p.Steps[i]
		_, reboots := s.Action.(Reboot)
		host := s.TargetHost()
		if !listed[host] && s.HasWork() && (reboots || (s.mayTakeTurn() && inCluster(host))) {
			listed[host] = true
			hosts = append(hosts, host)
		}
	}

	if len(hosts) == 0 {
		return nil
	}
	return []Finding{{Severity: Risky,
		Message: "your SSH key seems to need a touch or a confirmation, so stay at this " +
			"workstation: the run logs in again before and after it changes or reboots " + words.Join(hosts, maxNames)}}
}
