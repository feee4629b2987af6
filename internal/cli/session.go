package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui"
)

// clusterSession holds a command's connections to the hosts of a cluster, together with its bundle and its output.
type clusterSession struct {
	*engine.Session
	cluster *cluster.Cluster
	// spec is the parsed file, with the hosts that a limited session omits.
	spec *v1alpha1.Cluster
	// apply is the operation that makes the cluster match the file.
	apply operation.Apply
	// bundle is the reference bundle (see bundle.Set), or nil if the command needs no bundle.
	bundle *bundle.Bundle
	// noPlan is the reason why no plan can be made, for commands that can continue without one.
	noPlan string
	saved  plan.Saved // metadata to store with a saved plan
	view   ui.View
	runID  string
	dialer *ssh.Dialer
	// connect is set instead of Session for clusterFlags.connectsLater.
	connect fleet.Connect
	// consent holds the confirmation that the user has given so far.
	consent nameConfirmation
	action  runAction

	events event.Sink
	// journal records the events. It is nil unless the command changes hosts.
	journal *journal.Journal
	close   []func()
}

// record creates the run's record in the run history. If writing the record fails later, closing the session prints a
// message to warnings.
func (s *clusterSession) record(warnings io.Writer) error {
	dir, err := runsDir()
	if err != nil {
		return err
	}
	s.journal, err = journal.Create(dir, s.runID)
	if err != nil {
		return err
	}

	s.close = append(s.close, func() {
		if err := s.journal.Close(); err != nil {
			fmt.Fprintln(warnings, "Warning: the run record is incomplete:", err)
		}
	})
	return nil
}

// timingsHint returns the sentence that points to the run's record, with a leading space. It is empty if writing the
// record failed.
func (s *clusterSession) timingsHint() string {
	if s.journal != nil && s.journal.Failed() {
		return ""
	}
	return " For timings, run: kubewright runs show " + s.runID
}

// checkHostName returns a usage error if a host is not in the cluster file.
func (s *clusterSession) checkHostName(host string) error {
	if s.cluster.Host(host) != nil {
		return nil
	}
	names := cluster.Names(s.cluster.Hosts)
	return cmdline.Usagef("host %s is not in the cluster file; its hosts are %s", host, words.List(names, maxNames))
}

// limit restricts the session to one host and, optionally, the control plane nodes.
func (s *clusterSession) limit(host string, planes bool) error {
	if err := s.checkHostName(host); err != nil {
		return err
	}
	s.limitTo(slices.DeleteFunc(slices.Clone(s.cluster.Hosts), func(other v1alpha1.Host) bool {
		return other.Name != host && (!planes || !slices.Contains(other.Roles, v1alpha1.ControlPlane))
	}))
	return nil
}

// limitTo restricts the session to the given hosts.
func (s *clusterSession) limitTo(hosts []v1alpha1.Host) {
	spec := *s.cluster.Cluster
	spec.Hosts = hosts
	limited := *s.cluster
	limited.Cluster = &spec
	s.cluster = &limited
}

func (s *clusterSession) event(v event.Event) {
	v.Time = time.Now()
	s.events(v)
}

// end emits the events that record the outcome of the run.
func (s *clusterSession) end(err error) {
	switch {
	case errors.Is(err, engine.ErrDeclined):
		s.event(event.Event{Kind: event.RunDeclined})
	case errors.Is(err, context.Canceled): // The user interrupted the command before the run started.
		s.event(event.Event{Kind: event.RunInterrupted, Message: "nothing was changed"})
	}

	runDone := event.Event{Kind: event.RunDone}
	if s.Session != nil { // nil if the command failed before it connected
		runDone.Skipped = s.Fleet().Skipped()
	}
	if err != nil {
		runDone.Error = err.Error()
	}
	s.event(runDone)
}

// finish records the outcome of a run and closes the session. After a success, it prints the result as text.
func (f *clusterFlags) finish(c *cobra.Command, session *clusterSession, result string, err error) error {
	const complete = true // these commands return an error for every failure
	session.endAction(c.Context(), actionResult(c.Context(), complete, err))
	session.end(err)
	session.Close()
	if err == nil && f.output == "text" {
		fmt.Fprintln(c.OutOrStdout(), strings.TrimSuffix(result, "\n"))
	}
	return err
}

// Close releases the session's resources in reverse order of acquisition. It can be called more than once.
func (s *clusterSession) Close() {
	for _, release := range slices.Backward(s.close) {
		release()
	}
	s.close = nil
}
