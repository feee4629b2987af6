package cli

import (
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/operation/remote"
)

// recordAction adds an action that has succeeded to the cluster's history. The description is free text, such as
// "kubeconfig for jane"; secrets in it are hidden. Call it before closing the session. It takes no locks and does not
// need the Kubernetes API. If no control plane node stores the action, it prints a warning.
func (s *clusterSession) recordAction(c *cobra.Command, kind history.Kind, description string) {
	action := s.newAction(c, kind, description)
	action.Result = history.Succeeded
	if s.Session == nil { // the command opens its own connections
		s.warnIfUnrecorded(remote.BeginRecording(c.Context(), s.cluster, s.connect, action).End(action.Result))
		return
	}
	s.warnIfUnrecorded(s.RecordAction(c.Context(), action))
}

// newAction returns an unfinished action of this run. Its description is stored for a long time, so everything that may
// be a secret is removed from it.
func (s *clusterSession) newAction(c *cobra.Command, kind history.Kind, description string) history.Action {
	description, _ = filterOf(c).Strict(description)
	holder := lockHolder(s.runID, description)
	run := history.Run{ID: holder.Run, User: holder.Who, Workstation: holder.From, Time: holder.Since.UTC(),
		Kubewright: versionFromBuildInfo(debug.ReadBuildInfo()).Version}
	return history.NewAction(run, kind, description)
}

// warnIfUnrecorded warns if storing an action has failed. The command still succeeds, because it may be a repair.
func (s *clusterSession) warnIfUnrecorded(err error) {
	if err != nil {
		s.event(event.Event{Kind: event.Warning,
			Message: "this command is missing from the history; no control plane node stored it: " + err.Error()})
	}
}
