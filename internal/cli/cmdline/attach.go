package cmdline

import (
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/redact"
)

// Attach gives a program that the user asked for, such as kubectl, the standard streams of a command. They are not
// filtered, because the program may need the terminal, or print binary data.
func Attach(program *exec.Cmd, c *cobra.Command) {
	program.Stdin = c.InOrStdin()
	program.Stdout = redact.Verbatim(c.OutOrStdout())
	program.Stderr = redact.Verbatim(c.ErrOrStderr())
}
