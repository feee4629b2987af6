package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation/keyedit"
)

// keyEdit implements the commands that edit key settings in the cluster file, based on the keys' current state in the
// cluster.
type keyEdit struct {
	// offered lists the keys that the user can select.
	offered []rotation.Name
	keyedit.Edit
}

// command adds the flags and the run function to c, and returns c.
func (k *keyEdit) command(deps dependencies, c *cobra.Command) *cobra.Command {
	e := newNodeEdit(deps, c.Flags().StringP("file", "f", clusterFile, "cluster file"))
	e.plans = true
	e.add(c)
	chosen := k.addChoice(c)
	c.Args = cobra.NoArgs
	c.RunE = func(c *cobra.Command, _ []string) error {
		names, err := chosen()
		if err != nil {
			return cmdline.Usage(err)
		}

		return e.edit(c, func(in input) ([]byte, error) {
			f := clusterFlags{deps: deps, acceptNewHostKeys: e.f.acceptNewHostKeys, sudoCommand: e.f.sudoCommand,
				onlyControlPlanes: true}
			w, err := f.open(c, in, "certificates")
			if err != nil {
				return nil, err
			}
			keys, err := status.KnownKeys(w.Session)
			w.Close()
			if err != nil {
				return nil, fmt.Errorf("%s was not changed: %w", in.name, err)
			}

			content, notes, err := k.Apply(in.name, in.content, names, keys)
			if err != nil {
				return nil, cmdline.Usage(err)
			}
			for _, note := range notes {
				fmt.Fprintln(c.ErrOrStderr(), "Note:", note)
			}
			return content, nil
		})
	}
	return c
}

// addChoice adds the flags that select keys, and returns a function that reads the selection.
func (k *keyEdit) addChoice(c *cobra.Command) func() ([]rotation.Name, error) {
	var cas, flags []string
	others := map[rotation.Name]*bool{}
	for _, name := range k.offered {
		flags = append(flags, name.Flag())
		if name.CA() != "" {
			cas = append(cas, string(name))
		} else {
			others[name] = c.Flags().Bool(string(name), false, name.Title())
		}
	}

	named := c.Flags().StringSlice("ca", nil, "CA to select: "+strings.Join(cas, ", ")+"; may be repeated")
	// Registering the completion cannot fail, because the flag exists.
	_ = c.RegisterFlagCompletionFunc("ca", offer(true, fixedChoices(cas...)))
	return func() (names []rotation.Name, _ error) {
		for _, ca := range *named {
			if !slices.Contains(cas, ca) {
				return nil, fmt.Errorf("--ca %q: expected one of %s", ca, strings.Join(cas, ", "))
			}
		}

		for _, name := range k.offered {
			if slices.Contains(*named, string(name)) || (others[name] != nil && *others[name]) {
				names = append(names, name)
			}
		}

		if len(names) == 0 && !k.All {
			return nil, fmt.Errorf("select a key with one of: %s", strings.Join(flags, ", "))
		}
		return names, nil
	}
}
