package machines

import (
	"time"

	"github.com/spf13/cobra"
)

func newStop(f *setFlags) *cobra.Command {
	var patience time.Duration
	c := &cobra.Command{
		Use:     "stop NAME… | --all",
		Short:   "Shut machines down",
		Long:    "Shuts machines down gracefully. A machine that takes longer than --patience is powered off.",
		Example: "  kubewright machines stop m1\n  kubewright machines stop --all",
		RunE: func(c *cobra.Command, names []string) error {
			return f.run(c, func(set Set) error { return set.Stop(c.Context(), patience, names...) })
		},
	}

	patienceFlag(c, &patience)
	namesOrAll(c)
	return c
}

func patienceFlag(c *cobra.Command, patience *time.Duration) {
	c.Flags().DurationVar(patience, "patience", 60*time.Second,
		"how long to wait for a shutdown before powering the machine off")
}
