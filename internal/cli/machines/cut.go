package machines

import "github.com/spf13/cobra"

func newCut(f *setFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "cut NAME [OTHER…]",
		Short: "Disconnect a machine from the network or from other machines",
		Long: `Simulates a network partition by dropping all packets to and from a machine. With OTHER, it drops
only the packets between NAME and those machines. The link stays up, so the machine sees only timeouts. The
partition persists across restarts until you run "kubewright machines heal".`,
		Example: "  kubewright machines cut m1          # from everything, including this computer\n  kubewright " +
			"machines cut m1 m2 m3    # from m2 and m3, in both directions",
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, names []string) error {
			return f.run(c, func(set Set) error { return set.Cut(c.Context(), names[0], names[1:]...) })
		},
	}
}
