package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kubewright/kubewright/internal/base/durations"
)

// acceptDays lets the duration flags of a command take days, as the cluster file does.
func acceptDays(c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "duration" {
			f.Value = withDays{f.Value}
		}
	})
}

type withDays struct{ pflag.Value }

func (v withDays) Set(text string) error { return v.Value.Set(durations.DaysToHours(text)) }
