package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/ui/prompt"
)

// consoleOf returns the streams on which a command prompts.
func consoleOf(c *cobra.Command) prompt.Console {
	return prompt.Console{In: c.InOrStdin(), Err: redact.Interactive(c.ErrOrStderr())}
}

// requireInteractive returns a usage error if the command cannot prompt. Commands call it before they do any work.
func requireInteractive(c *cobra.Command, output string) error {
	if output == "json" {
		return cmdline.Usagef("cannot prompt with --output json: pass --yes")
	}
	if !consoleOf(c).Interactive() {
		return cmdline.Usagef("%w: pass --yes", prompt.ErrNonInteractive)
	}
	return nil
}

// ask prompts with a yes/no question. For any answer other than yes, it returns the error passed as declined.
func ask(c *cobra.Command, question string, declined error) error {
	return consoleOf(c).Confirm(c.Context(), question, declined)
}

// paused hides the progress display while a function uses the terminal.
func (s *clusterSession) paused(do func() error) error {
	s.view.Pause()
	defer s.view.Resume()
	return do()
}

// printLine prints text to standard output while the session is open.
func (s *clusterSession) printLine(c *cobra.Command, text string) error {
	return s.paused(func() error {
		_, err := fmt.Fprintln(c.OutOrStdout(), text)
		return err
	})
}
