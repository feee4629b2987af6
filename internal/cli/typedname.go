package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/ui/prompt"
)

// nameConfirmation confirms a destructive operation with the cluster name. Users type the name at a prompt, and scripts
// pass --yes and --cluster.
type nameConfirmation struct {
	yes  bool
	name string
}

// check returns a usage error if only one of --yes and --cluster is set, or if a prompt is needed but impossible.
// Commands call it before they do any work.
func (n nameConfirmation) check(c *cobra.Command, output string) error {
	if n.yes != (n.name != "") {
		return cmdline.Usagef("to skip the prompt, pass both --yes and --cluster NAME")
	}
	if n.yes {
		return nil
	}
	if !consoleOf(c).Interactive() || output == "json" {
		return cmdline.Usagef("%w: pass --yes and --cluster NAME", prompt.ErrNonInteractive)
	}
	return nil
}

// checkName returns a usage error if --cluster does not match the name in the cluster file.
func (n nameConfirmation) checkName(file, cluster string) error {
	if n.name != "" && n.name != cluster {
		return cmdline.Usagef("%s describes cluster %s, but --cluster is %s", file, cluster, n.name)
	}
	return nil
}

// ask prompts the user to type the cluster name, unless --yes has already confirmed the operation.
func (n nameConfirmation) ask(c *cobra.Command, cluster string) error {
	if n.yes {
		return nil
	}
	return consoleOf(c).Ask(c.Context(), fmt.Sprintf("To confirm, type the cluster name (%s): ", cluster),
		engine.ErrDeclined, func(a string) bool { return a == cluster })
}

// open validates the confirmation flags and opens a session for a destructive command. If --cluster does not match, it
// fails before anything is changed.
func (n nameConfirmation) open(c *cobra.Command, f *clusterFlags, file, doing string) (*clusterSession, error) {
	if err := n.check(c, f.output); err != nil {
		return nil, err
	}
	f.consent = n
	return f.openFile(c, []string{file}, doing)
}

// confirmName prompts for the cluster name, unless --yes is set or the user has already typed it.
func (s *clusterSession) confirmName(c *cobra.Command) error {
	if s.consent.yes {
		return nil
	}
	s.view.Pause()
	defer s.view.Resume()
	if err := s.consent.ask(c, s.cluster.Name); err != nil {
		return err
	}
	s.consent = nameConfirmation{yes: true, name: s.cluster.Name}
	return nil
}

// confirmRemovals obtains the cluster name for removals from a protected cluster. --yes alone is not enough.
func (s *clusterSession) confirmRemovals(c *cobra.Command, output string, protected *engine.ProtectedError) error {
	if s.consent.check(c, output) != nil {
		return fmt.Errorf("%w. Nothing was removed; to confirm, pass --yes --cluster %s", protected, s.cluster.Name)
	}
	return s.confirmName(c)
}

// confirmPreview shows the effects of a destructive command, as text or as a warning event, and asks for the cluster
// name.
func (s *clusterSession) confirmPreview(c *cobra.Command, output string, show func(io.Writer) error) error {
	var text strings.Builder
	if err := show(&text); err != nil {
		return err
	}
	if err := s.showPreview(c, output, strings.TrimSuffix(text.String(), "\n")); err != nil {
		return err
	}
	return s.confirmName(c)
}

// showPreview emits a warning event with the effects of a destructive command, and prints them if the output is text.
func (s *clusterSession) showPreview(c *cobra.Command, output, text string) error {
	s.event(event.Event{Kind: event.Warning, Message: strings.TrimSpace(text), Planned: true})
	if output != "text" {
		return nil
	}
	return s.printLine(c, text)
}
