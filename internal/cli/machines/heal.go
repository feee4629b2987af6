package machines

import "github.com/spf13/cobra"

func newHeal(f *setFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "heal NAME [OTHER…]",
		Short: "Reconnect a machine that was cut off",
		Long: "Undoes \"kubewright machines cut\" for a machine. With OTHER, it reconnects NAME only to those " +
			"machines.",
		Example: "  kubewright machines heal m1\n  kubewright machines heal m1 m2",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, names []string) error {
			return f.run(c, func(set Set) error { return set.Heal(c.Context(), names[0], names[1:]...) })
		},
	}
}
