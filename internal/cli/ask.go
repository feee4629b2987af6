package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
)

// console is the standard input and standard error of a command.
type console struct {
	In  io.Reader
	Err io.Writer
}

// terminal returns standard input, and reports whether it is a terminal that can answer prompts.
func (c console) terminal() (*os.File, bool) {
	in, ok := c.In.(*os.File)
	return in, ok && term.IsTerminal(int(in.Fd()))
}

// Interactive reports whether a user can answer prompts.
func (c console) Interactive() bool {
	_, ok := c.terminal()
	return ok
}

// Confirm prompts with a yes/no question. For any answer other than yes, it returns the error passed as declined.
func (c console) Confirm(ctx context.Context, question string, declined error) error {
	return c.Ask(ctx, question+" [y/N] ", declined, func(answer string) bool {
		a := strings.ToLower(answer)
		return a == "y" || a == "yes"
	})
}

// consoleOf returns the streams on which a command prompts.
func consoleOf(c *cobra.Command) console { return console{In: c.InOrStdin(), Err: c.ErrOrStderr()} }

// requireInteractive returns a usage error if the command cannot prompt. Commands call it before they do any work.
func requireInteractive(c *cobra.Command, output string) error {
	if output == "json" {
		return cmdline.Usagef("cannot prompt with --output json: pass --yes")
	}
	if !consoleOf(c).Interactive() {
		return cmdline.Usagef("%w: pass --yes", errNonInteractive)
	}
	return nil
}

// errNonInteractive means that a prompt is needed in a non-interactive run.
var errNonInteractive = errors.New("cannot prompt in a non-interactive run")

// ask prompts with a yes/no question. For any answer other than yes, it returns the error passed as declined.
func ask(c *cobra.Command, question string, declined error) error {
	return consoleOf(c).Confirm(c.Context(), question, declined)
}

// Ask prompts for one line of input. If the consent function rejects the answer, Ask returns the error passed as
// declined.
func (c console) Ask(ctx context.Context, question string, declined error, consent func(answer string) bool) error {
	in, ok := c.terminal()
	if !ok {
		return errNonInteractive
	}
	fmt.Fprint(c.Err, question)
	answers := make(chan string, 1)
	go func() { // This goroutine may run until the program exits, because a terminal read cannot be canceled.
		answer, err := bufio.NewReader(in).ReadString('\n')
		if err != nil {
			answer = ""
		}
		answers <- answer
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(c.Err)
		return ctx.Err()
	case answer := <-answers:
		if !consent(strings.TrimSpace(answer)) {
			return declined
		}
		return nil
	}
}
