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

// command adds the flags and the run function to c, and returns c. The command reads the state of the selected keys
// from the control plane nodes, edits their settings in the cluster file, and then plans or applies the file.
func (k *keyEdit) command(deps dependencies, c *cobra.Command) *cobra.Command {
	editor := newNodeEdit(deps, c.Flags().StringP("file", "f", clusterFile, "cluster file"))
	editor.showsPlan = true
	editor.addFlags(c)
	selectedKeys := k.addKeySelectionFlags(c)
	c.Args = cobra.NoArgs
	c.RunE = func(c *cobra.Command, _ []string) error {
		names, err := selectedKeys()
		if err != nil {
			return cmdline.Usage(err)
		}

		return editor.edit(c, func(in input) ([]byte, error) {
			// Read the keys in a separate session, which needs only the control plane nodes and takes no locks.
			reader := clusterFlags{deps: deps, acceptNewHostKeys: editor.f.acceptNewHostKeys,
				sudoCommand: editor.f.sudoCommand, onlyControlPlanes: true}
			session, err := reader.open(c, in, "certificates")
			if err != nil {
				return nil, err
			}
			keys, err := status.KnownKeys(session.Session)
			session.Close()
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

// addKeySelectionFlags adds the flags that select keys: --ca NAME for the CAs, and a boolean flag for each other key.
// It returns a function that reads the selection once the flags are parsed.
func (k *keyEdit) addKeySelectionFlags(c *cobra.Command) func() ([]rotation.Name, error) {
	var offeredCAs, flagNames []string
	keyFlags := map[rotation.Name]*bool{}
	for _, name := range k.offered {
		flagNames = append(flagNames, name.Flag())
		if name.CA() != "" {
			offeredCAs = append(offeredCAs, string(name))
		} else {
			keyFlags[name] = c.Flags().Bool(string(name), false, name.Title())
		}
	}

	selectedCAs := c.Flags().StringSlice("ca", nil, "CA to select: "+strings.Join(offeredCAs, ", ")+"; may be repeated")
	// Registering the completion cannot fail, because the flag exists.
	completeFlag(c, "ca", offeredCAs...)
	return func() (names []rotation.Name, _ error) {
		for _, ca := range *selectedCAs {
			if !slices.Contains(offeredCAs, ca) {
				return nil, fmt.Errorf("--ca %q: expected one of %s", ca, strings.Join(offeredCAs, ", "))
			}
		}

		for _, name := range k.offered {
			ownFlagSet := keyFlags[name] != nil && *keyFlags[name] // a CA has no flag of its own
			if ownFlagSet || slices.Contains(*selectedCAs, string(name)) {
				names = append(names, name)
			}
		}

		if len(names) == 0 && !k.All {
			return nil, fmt.Errorf("select a key with one of: %s", strings.Join(flagNames, ", "))
		}
		return names, nil
	}
}
