package plan

import (
	"github.com/kubewright/kubewright/internal/base/words"
)

// LoginWarnings announces the further logins of a run to a user who must confirm each of them. Only hosts that already
// belong to the cluster are tested with new logins.
func (p *Plan) LoginWarnings(belongs func(host string) bool) []Finding {
	var hosts []string
	seen := map[string]bool{}
	for i := range p.Steps {
		s := &p.Steps[i]
		_, reboots := s.Action.(Reboot)
		if host := s.TargetHost(); !seen[host] && s.HasWork() && (reboots || (s.mayTakeTurn() && belongs(host))) {
			seen[host] = true
			hosts = append(hosts, host)
		}
	}

	if len(hosts) == 0 {
		return nil
	}
	return []Finding{{Warning: true, Message: "your SSH key seems to need a touch or a confirmation, so stay at this " +
		"workstation: the run logs in again before and after it changes or reboots " + words.Join(hosts, maxNames)}}
}
