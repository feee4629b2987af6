package cli

import (
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
)

func (f *clusterFlags) addLimit(c *cobra.Command) {
	c.Flags().StringSliceVar(&f.limit, "limit", nil,
		"change only these `hosts`, pools or roles, separated by commas, and remove nothing")
}

// limitedHosts returns the names of the hosts that --limit or a saved plan selects, or nil if there is no limit. An
// empty flag, as from an unset shell variable, is an error.
func (f *clusterFlags) limitedHosts(in input, hosts []v1alpha1.Host) ([]string, error) {
	switch {
	case in.saved != nil && f.limit != nil:
		return nil, cmdline.Usagef("--limit cannot be combined with a saved plan; pass it to \"kubewright plan\"")
	case in.saved != nil:
		return in.saved.Limit, nil
	case f.limit == nil:
		return nil, nil
	}
	selected, err := cluster.Select(hosts, f.limit)
	if err != nil {
		return nil, cmdline.Usagef("--limit: %w", err)
	}
	return cluster.Names(selected), nil
}
