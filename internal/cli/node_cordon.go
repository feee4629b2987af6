package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation"
)

// newNodeCordon returns the cordon command if cordoned is true, and the uncordon command otherwise.
func newNodeCordon(deps dependencies, file *string, cordoned bool) *cobra.Command {
	f := &clusterFlags{deps: deps, changes: true, checksClusterName: true}
	verb := "cordon"
	state := "cordoned"
	c := &cobra.Command{
		Short: "Mark a node unschedulable",
		Long: `Marks a node unschedulable. Existing Pods keep running, and DaemonSet Pods can still be scheduled on
it. The node stays cordoned across reboots and "kubewright apply" until you uncordon it.`,
		Args: cobra.ExactArgs(1),
	}

	if !cordoned {
		verb = "uncordon"
		state = "not cordoned"
		c.Short = "Mark a node schedulable"
		c.Long = "Marks a cordoned or drained node schedulable again. Pods that were evicted from it do not move back " +
			"automatically."
	}

	c.Use = verb + " NAME"
	c.Example = "  kubewright node " + verb + " worker07\n  kubewright node " + verb +
		" worker07 --file prod.yaml"
	c.RunE = func(c *cobra.Command, args []string) error {
		name := args[0]
		doing := verb + " " + name + " of" // the cluster's name follows in the description of the run
		session, err := f.openFile(c, []string{*file}, doing)
		if err != nil {
			return err
		}
		defer session.Close()

		session.declareAction(c, history.Maintenance, "node "+verb+" "+name)
		already := ""
		err = operation.Cordon(name, cordoned).Run(c.Context(), session.Session, func(p *plan.Plan) error {
			if p.Empty() {
				already = " already"
			}
			return nil
		})
		result := fmt.Sprintf("%s is %s%s.", name, state, already)
		return f.finish(c, session, result, unknownNode(err))
	}

	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	f.addLockTimeout(c)
	return c
}
