package machines

import "github.com/spf13/cobra"

func newKill(f *setFlags) *cobra.Command {
	c := &cobra.Command{
		Use:   "kill NAME… | --all",
		Short: "Power machines off without a shutdown",
		Long: `Simulates a power failure by disconnecting a machine and killing its processes. Unlike in a real
power failure, unsynced writes are not lost, because they remain in this computer's page cache.`,
		Example: "  kubewright machines kill m1\n  kubewright machines kill --all",
		RunE: func(c *cobra.Command, names []string) error {
			return f.run(c, func(set Set) error { return set.Kill(c.Context(), names...) })
		},
	}
	namesOrAll(c)
	return c
}
