package machines

import (
	"time"

	"github.com/spf13/cobra"
)

func newRestart(f *setFlags) *cobra.Command {
	var patience time.Duration
	c := &cobra.Command{
		Use:     "restart NAME… | --all",
		Short:   "Shut machines down and start them again",
		Long:    `Equivalent to "kubewright machines stop" followed by "kubewright machines start".`,
		Example: "  kubewright machines restart m1",
		RunE: func(c *cobra.Command, names []string) error {
			return f.run(c, func(set Set) error { return set.Restart(c.Context(), patience, names...) })
		},
	}

	patienceFlag(c, &patience)
	namesOrAll(c)
	return c
}
