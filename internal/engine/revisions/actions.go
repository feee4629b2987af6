package revisions

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Actions returns the union of the actions on the hosts that were read, and of those that were added.
func (s *Store) Actions() history.Actions {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.actions
}

// AddActions adds actions in memory, such as those of a backup.
func (s *Store) AddActions(actions history.Actions) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.actions = s.actions.Merge(actions)
}

// LacksActions reports whether a host had fewer or older actions than the store when it was read.
func (s *Store) LacksActions(host string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !slices.Equal(s.actionsOn[host], s.actions)
}

// readActions adds the actions in a host's copy of the history. It warns about a list that it cannot decode.
func (s *Store) readActions(host string, hostCopy protocol.ReadHistoryReply) {
	content, exists := hostCopy.Files[protocol.HistoryActions]
	if !exists {
		return
	}
	actions, err := history.ParseActions(content)
	if err != nil {
		s.warn(fmt.Sprintf("%s: ignoring %s: %v", host, protocol.HistoryActionsFile, err))
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.actionsOn[host] = actions
	s.actions = s.actions.Merge(actions)
}
