package cli

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/rollout"
)

func (f *clusterFlags) addLimit(c *cobra.Command) {
	c.Flags().StringSliceVar(&f.limit, "limit", nil,
		"change only these `hosts`, pools or roles, separated by commas, and remove nothing")
}

func (f *clusterFlags) addExclude(c *cobra.Command) {
	c.Flags().StringSliceVar(&f.exclude, "exclude", nil,
		"leave out these `workers` or pools, separated by commas, even if they are down")
}

// skippedHosts returns the workers that --exclude or a saved plan leaves out. It returns a usage error if one of them
// has another role too.
func (f *clusterFlags) skippedHosts(in input, hosts []v1alpha1.Host) (facts.Skipped, error) {
	var skipped facts.Skipped
	switch {
	case f.skipped != nil: // a rollback leaves out the same workers as the failed apply
		skipped = f.skipped
	case in.saved != nil && f.exclude != nil:
		return nil, cmdline.Usagef("--exclude cannot be combined with a saved plan; pass it to \"kubewright plan\"")
	case in.saved != nil:
		skipped = in.saved.Skipped
	case len(f.exclude) > 0: // a script's list of sick workers can be empty
		selected, err := cluster.Select(hosts, f.exclude)
		if err != nil {
			return nil, cmdline.Usagef("--exclude: %w", err)
		}
		for _, h := range selected {
			skipped = append(skipped, facts.Skip{Host: h.Name, Reason: facts.SkipExcluded})
		}
	}

	workers := cluster.Names(lists.Filter(hosts, rollout.IsPureWorker))
	for _, s := range skipped {
		if !slices.Contains(workers, s.Host) {
			return nil, cmdline.Usagef("cannot exclude %s: its only role must be worker", s.Host)
		}
	}
	return skipped, nil
}

// withSkipAdvice adds to an error how to go on without the sick workers of a plan. The session must be open.
func (s *clusterSession) withSkipAdvice(err error, p *plan.Plan) error {
	if err == nil {
		return nil
	}
	hosts, _ := s.FileHosts()
	return rollout.WithSkipAdvice(err, s.cluster, rollout.SickInPlan(s.cluster, hosts, p))
}

// skippedLine returns the line that reminds the user of the skipped workers after a run, or "".
func (s *clusterSession) skippedLine() string {
	if skipped := s.Fleet().Skipped(); len(skipped) > 0 {
		return "This run skipped " + skipped.String() + ".\n"
	}
	return ""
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
