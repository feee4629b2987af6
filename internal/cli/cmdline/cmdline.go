// Package cmdline holds what the commands of cli and its subpackages share: the errors that select an exit code, and
// the check of --output.
package cmdline

import "fmt"

// ExitError makes the program exit with a code and no message, because the command has already reported the cause.
type ExitError struct{ Code int }

func (e ExitError) Error() string { return fmt.Sprintf("exit code %d", e.Code) }

// UsageError is an invalid command line.
type UsageError struct{ error }

func (e UsageError) Unwrap() error { return e.error }

// Usage marks an error as a UsageError.
func Usage(err error) error { return UsageError{err} }

// Usagef returns a UsageError with a message in the format of fmt.Errorf.
func Usagef(format string, args ...any) error { return UsageError{fmt.Errorf(format, args...)} }

// CheckOutput returns a UsageError unless the value of --output is text or json.
func CheckOutput(format string) error {
	if format != "text" && format != "json" {
		return Usagef("--output %q: expected text or json", format)
	}
	return nil
}
