package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// addAllow adds --allow and --force.
func (f *clusterFlags) addAllow(c *cobra.Command) {
	f.addAllowFor(c, condition.Allowable()...)
	c.Flags().BoolVar(&f.allow.All, "force", false,
		"like --allow with every reason but AdoptionUnfinished and Regression, including the removal of most "+
			"hosts; prefer --allow")
}

// addAllowFor adds --allow, which accepts the given reasons. They must include Regression.
func (f *clusterFlags) addAllowFor(c *cobra.Command, reasons ...condition.Reason) {
	names := lists.Map(reasons, func(r condition.Reason) string { return string(r) })
	oneHost := string(condition.Regression) + "="
	valid := strings.Join(names, ", ") + ", or " + oneHost + "HOST for one host"
	c.Flags().Func("allow", "override refusals with this `reason`; may be repeated: "+valid, func(list string) error {
		for name := range strings.SplitSeq(list, ",") {
			if host, found := strings.CutPrefix(name, oneHost); found && host != "" {
				f.allow.RegressionsOn = append(f.allow.RegressionsOn, host)
				continue
			}
			if !slices.Contains(names, name) {
				return fmt.Errorf("expected one of %s", valid)
			}
			f.allow.Reasons = append(f.allow.Reasons, condition.Reason(name))
		}
		return nil
	})
	_ = c.RegisterFlagCompletionFunc("allow", offer(true, fixedChoices(names...))) // the flag exists
}

// allowFlags returns the flags that apply needs for a plan, each after a space.
func allowFlags(p *plan.Plan) string {
	flags := lists.Map(p.Overridden(), func(f plan.Finding) string { return " " + f.Reason.Flag() })
	slices.Sort(flags)
	return strings.Join(slices.Compact(flags), "")
}
