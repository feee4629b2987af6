package machines

import "github.com/spf13/cobra"

// newSupervise returns the internal command that "machines up" and "machines start" run to supervise each test
// machine.
func newSupervise(f *setFlags) *cobra.Command {
	return &cobra.Command{
		Use: "supervise NAME", Hidden: true, Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, names []string) error {
			return f.run(c, func(set Set) error { return set.Supervise(c.Context(), names[0]) })
		},
	}
}

// newBoot returns the internal command that runs as a test machine's PID 1 until it executes /sbin/init.
func newBoot() *cobra.Command {
	return &cobra.Command{
		Use: "boot", Hidden: true, Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return boot() },
	}
}
