package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// addAllow adds --allow and --force.
func (f *clusterFlags) addAllow(c *cobra.Command) {
	f.addAllowFor(c, condition.Allowable()...)
	c.Flags().BoolVar(&f.allow.All, "force", false,
		"like --allow with every reason but AdoptionUnfinished, DormantPolicies, Downgrade, Regression and "+
			"Unencrypted, including the removal of most hosts; prefer --allow")
}

// addAllowFor adds --allow, which accepts the given reasons. They must include Interruption and Regression. The user
// can narrow those two to one subject, as in Regression=HOST.
func (f *clusterFlags) addAllowFor(c *cobra.Command, reasons ...condition.Reason) {
	names := lists.Map(reasons, func(r condition.Reason) string { return string(r) })
	valid := strings.Join(names, ", ") + ", Interruption=NAMESPACE/NAME for one workload, or Regression=HOST for one host"

	c.Flags().Func("allow", "override refusals with this `reason`; may be repeated: "+valid, func(list string) error {
		for item := range strings.SplitSeq(list, ",") {
			name, subject, narrowed := strings.Cut(item, "=")
			switch reason := condition.Reason(name); {
			case !narrowed && slices.Contains(reasons, reason):
				f.allow.Reasons = append(f.allow.Reasons, reason)
			case reason == condition.Regression && subject != "":
				f.allow.RegressionsOn = append(f.allow.RegressionsOn, subject)
			case reason == condition.Interruption && isNamespacedName(subject):
				f.allow.InterruptionsOf = append(f.allow.InterruptionsOf, subject)
			default:
				return fmt.Errorf("expected one of %s", valid)
			}
		}
		return nil
	})
	_ = c.RegisterFlagCompletionFunc("allow", offerFlagValues(fixedChoices(names...))) // the flag exists
}

func isNamespacedName(text string) bool {
	namespace, name, _ := strings.Cut(text, "/")
	return len(validation.IsDNS1123Label(namespace)) == 0 && len(validation.IsDNS1123Subdomain(name)) == 0
}

// allowFlags returns the flags that apply needs for a plan, each after a space.
func allowFlags(p *plan.Plan) string {
	flags := lists.Map(p.Overridden(), func(f plan.Finding) string { return " " + f.Reason.Flag() })
	slices.Sort(flags)
	return strings.Join(slices.Compact(flags), "")
}
