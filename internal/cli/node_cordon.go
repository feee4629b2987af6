package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation"
)

// newNodeCordon returns the cordon command if cordoned is true, and the uncordon command otherwise.
func newNodeCordon(deps dependencies, file *string, cordoned bool) *cobra.Command {
	f := &clusterFlags{deps: deps, changes: true, checksClusterName: true}
	name := "cordon"
	is := "cordoned"
	c := &cobra.Command{
		Short: "Mark a node unschedulable",
		Long: `Marks a node unschedulable. Existing Pods keep running, and DaemonSet Pods can still be scheduled on
it. The node stays cordoned across reboots and "kubewright apply" until you uncordon it.`,
		Args: cobra.ExactArgs(1),
	}

	if !cordoned {
		name = "uncordon"
		is = "not cordoned"
		c.Short = "Mark a node schedulable"
		c.Long = "Marks a cordoned or drained node schedulable again. Pods that were evicted from it do not move back " +
			"automatically."
	}

	c.Use = name + " NAME"
	c.Example = "  kubewright node " + name + " worker07\n  kubewright node " + name +
		" worker07 --file prod.yaml"
	c.RunE = func(c *cobra.Command, args []string) error {
		w, err := f.openFile(c, []string{*file}, name+" "+args[0]+" of")
		if err != nil {
			return err
		}
		defer w.Close()

		already := ""
		err = unknownNode(operation.Cordon(args[0], cordoned).Run(c.Context(), w.Session, func(p *plan.Plan) error {
			if p.Empty() {
				already = " already"
			}
			return nil
		}))
		result := fmt.Sprintf("%s is %s%s.", args[0], is, already)
		return f.finish(c, w, result, err)
	}

	f.addOutput(c, "o")
	f.addHosts(c)
	f.addLockTimeout(c)
	return c
}
