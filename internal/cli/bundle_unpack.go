package cli

import (
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
)

func newBundleUnpack(f *bundleFlags) *cobra.Command {
	var platform string
	c := &cobra.Command{
		Use:   "unpack VERSION programs|packages DIR",
		Short: "Extract binaries or packages into a directory",
		Long: `Extracts a bundle's binaries (programs) or packages into DIR, which is treated as a host's root
directory. Packages are written as a repository that the package manager can use directly; see
DIR/var/lib/kubewright/packages/apt.conf.

Installing a cluster does not require this command. Use it to inspect a bundle, or for machines that Kubewright does
not manage. To extract images, use any tool that reads OCI image layouts.

If the store has the version for several platforms, it extracts linux/amd64 unless you pass --platform.`,
		Example: `  kubewright bundle unpack v1.37.3 programs /tmp/root
  /tmp/root/usr/local/bin/kubectl version --client
  kubewright bundle unpack v1.37.3 packages /`,
		Args: cobra.ExactArgs(3),
		RunE: func(c *cobra.Command, args []string) error {
			store, err := f.open(c)
			if err != nil {
				return err
			}
			kind := bundle.Kind(args[1])
			if kind != bundle.Programs && kind != bundle.Packages {
				return cmdline.Usagef("%q: expected programs or packages", args[1])
			}

			b, err := findBundle(c, store, args[0], platform)
			if err != nil {
				return err
			}
			return store.Unpack(c.Context(), b, kind, args[2])
		},
	}
	platformFlag(c, &platform)
	return c
}
