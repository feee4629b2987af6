// Package prompt asks the user for confirmations, host key decisions, passphrases and passwords. It prompts only on a
// terminal; scripts supply passwords through shell commands.
package prompt

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// Console is the standard input and standard error of a command.
type Console struct {
	In  io.Reader
	Err io.Writer
}

// terminal returns standard input, and reports whether it is a terminal that can answer prompts.
func (c Console) terminal() (*os.File, bool) {
	in, ok := c.In.(*os.File)
	return in, ok && term.IsTerminal(int(in.Fd()))
}

// Interactive reports whether a user can answer prompts.
func (c Console) Interactive() bool {
	_, ok := c.terminal()
	return ok
}

// Confirm prompts with a yes/no question. For any answer other than yes, it returns the error passed as declined.
func (c Console) Confirm(ctx context.Context, question string, declined error) error {
	return c.Ask(ctx, question+" [y/N] ", declined, func(answer string) bool {
		a := strings.ToLower(answer)
		return a == "y" || a == "yes"
	})
}

// ErrNonInteractive means that a prompt is needed in a non-interactive run.
var ErrNonInteractive = errors.New("cannot prompt in a non-interactive run")

// Ask prompts for one line of input. If the consent function rejects the answer, Ask returns the error passed as
// declined.
func (c Console) Ask(ctx context.Context, question string, declined error, consent func(answer string) bool) error {
	in, ok := c.terminal()
	if !ok {
		return ErrNonInteractive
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
