package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/config/clusterfile"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// keyEdit implements the commands that edit key settings in the cluster file, based on the keys' current state in the
// cluster.
type keyEdit struct {
	// offered lists the keys that the user can select.
	offered []rotation.Name
	// want computes the minimum rotation settings (generation, distrust, forget) that the cluster file must have for a
	// key, and notes for the user.
	want func(file v1alpha1.Authority, has status.KeyStatus) (v1alpha1.Authority, []string, error)
	all  bool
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
			content, notes, err := k.change(in, names, keys)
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
		if flags = append(flags, name.Flag()); name.CA() != "" {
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
			if slices.Contains(*named, string(name)) || others[name] != nil && *others[name] {
				names = append(names, name)
			}
		}
		if len(names) == 0 && !k.all {
			return nil, fmt.Errorf("select a key with one of: %s", strings.Join(flags, ", "))
		}
		return names, nil
	}
}

// change returns the cluster file with updated rotation settings for the selected keys, and notes for the user. It
// never decreases a setting.
func (k *keyEdit) change(in input, names []rotation.Name, keys []status.KeyStatus) ([]byte, []string, error) {
	spec, err := v1alpha1.Parse(in.name, in.content)
	if err != nil {
		return nil, nil, err
	}
	var notes []string
	for _, name := range k.offered {
		has := status.KeyStatus{Name: name}
		if i := slices.IndexFunc(keys, func(k status.KeyStatus) bool { return k.Name == name }); i >= 0 {
			has = keys[i]
		}
		if !slices.Contains(names, name) && (!k.all || has.Generation == 0) {
			continue
		}
		if why := status.WithoutKey(spec, name); why != "" {
			return nil, nil, fmt.Errorf("%s: %s", name.Flag(), why)
		}
		was := keyInFile(spec, name)
		want, more, err := k.want(was, has)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", name.Flag(), err)
		}
		notes = append(notes, more...)
		for _, f := range []struct {
			field     string
			was, want int
		}{
			// Set the key's "generation" field first, because its "distrust" and "forget" fields must be lower.
			{".generation", was.Generation, want.Generation},
			{".distrust", was.Distrust, want.Distrust}, {".forget", was.Forget, want.Forget},
		} {
			if f.want <= f.was {
				continue
			}
			if in.content, err = clusterfile.Set(in.name, in.content, name.Field()+f.field, f.want); err != nil {
				return nil, nil, err
			}
		}
	}
	return in.content, notes, nil
}

// keyInFile returns a key's rotation settings from the cluster file. It uses the Authority type even for keys that are
// not CAs, because that type has all the fields.
func keyInFile(spec *v1alpha1.Cluster, name rotation.Name) v1alpha1.Authority {
	cas, accounts := spec.Certificates.Authorities, spec.Certificates.ServiceAccounts
	return map[rotation.Name]v1alpha1.Authority{
		rotation.Kubernetes: cas.Kubernetes, rotation.Etcd: cas.Etcd, rotation.FrontProxy: cas.FrontProxy,
		rotation.Kubelet: cas.Kubelet, rotation.Encryption: {Generation: spec.Encryption.Generation},
		rotation.ServiceAccounts: {Generation: accounts.Generation, Distrust: accounts.Distrust},
	}[name]
}

// checkRotated returns an error if the key has never been rotated.
func checkRotated(has status.KeyStatus) error {
	if has.Generation > 1 {
		return nil
	}
	return fmt.Errorf("%s has never been rotated; to rotate it, run \"kubewright certificates rotate %s --apply\"",
		has.Name.Title(), has.Name.Flag())
}
