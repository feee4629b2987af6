package plan

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// Rolls reports whether the step takes its turn in the group that Rollout names. Such a step stops no healthy cluster
// service, so it needs no minimum of healthy hosts. A step that does stop one obeys the stricter limits of Group.
func (s *StepChange) Rolls() bool {
	switch {
	case s.Rollout == "", s.changes(s.Together):
		return false
	case s.Repairs():
		// Replicas that are down may recover only together. The outage checks stop healthy ones one at a time.
		return s.KillsPods && s.Disturbs() && len(s.AllOutages()) == 0
	case s.Group != "" && s.Disturbs():
		return false
	}
	return slices.ContainsFunc(s.Changes, ResourceChange.affectsHost)
}

// Installs reports whether the step only puts something on its own host, and so waits for no other host.
func (s *StepChange) Installs() bool {
	return s.Target == "" && len(s.Probes()) == 0 &&
		!slices.ContainsFunc(s.Changes, func(c ResourceChange) bool { return ofCluster(c.Resource) })
}

// Settings returns the resources that the step changes and that describe a lasting state, unlike restarts and units.
func (s *StepChange) Settings() []resource.Resource {
	return lists.Filter(s.Resources, func(r resource.Resource) bool {
		_, lasting := r.(resource.Undoer)
		_, runs := r.(resource.Triggered)
		return lasting && !runs && s.changes(r.ID())
	})
}

// affectsHost reports whether a change could break Pods or logins. An orphan in Kubewright's own directory cannot,
// because only other resources refer to it.
func (r ResourceChange) affectsHost() bool {
	ownOrphan := r.Action == Remove && strings.HasPrefix(r.Resource.Name, resource.Dir+"/")
	return !ownOrphan && !kinds.TraitsOf(r.Resource).Passive
}
