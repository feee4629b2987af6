package cli

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
)

// terminalInput returns standard input, and reports whether it is a terminal that can answer prompts.
func terminalInput(c *cobra.Command) (*os.File, bool) {
	in, ok := c.InOrStdin().(*os.File)
	return in, ok && term.IsTerminal(int(in.Fd()))
}

// requireInteractive returns a usage error if the command cannot prompt. Commands call it before they do any work.
func requireInteractive(c *cobra.Command, output string) error {
	if output == "json" {
		return cmdline.Usagef("cannot prompt with --output json: pass --yes")
	}
	if _, ok := terminalInput(c); !ok {
		return cmdline.Usagef("%w: pass --yes", errNonInteractive)
	}
	return nil
}

// errNonInteractive means that a prompt is needed in a non-interactive run.
var errNonInteractive = errors.New("cannot prompt in a non-interactive run")

// ask prompts with a yes/no question. For any answer other than yes, it returns the error passed as declined.
func ask(c *cobra.Command, question string, declined error) error {
	return askFor(c, question+" [y/N] ", declined, func(answer string) bool {
		a := strings.ToLower(answer)
		return a == "y" || a == "yes"
	})
}

// askFor prompts for one line of input. If the consent function rejects the answer, askFor returns the error passed as
// declined.
func askFor(c *cobra.Command, question string, declined error, consent func(answer string) bool) error {
	in, ok := terminalInput(c)
	if !ok {
		return errNonInteractive
	}
	fmt.Fprint(c.ErrOrStderr(), question)
	answers := make(chan string, 1)
	go func() { // This goroutine may run until the program exits, because a terminal read cannot be canceled.
		answer, err := bufio.NewReader(in).ReadString('\n')
		if err != nil {
			answer = ""
		}
		answers <- answer
	}()
	select {
	case <-c.Context().Done():
		fmt.Fprintln(c.ErrOrStderr())
		return c.Context().Err()
	case answer := <-answers:
		if !consent(strings.TrimSpace(answer)) {
			return declined
		}
		return nil
	}
}
