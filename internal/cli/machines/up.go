package machines

import (
	"fmt"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/internal/ui"
)

func newUp(f *setFlags) *cobra.Command {
	o := machines.UpOptions{Hardware: machines.DefaultHardware()}
	memory := bytesValue(o.Memory)
	disk := bytesValue(o.Disk)
	var family string
	c := &cobra.Command{
		Use:   "up",
		Short: "Create machines, and start stopped ones",
		Long: `Creates missing machines, starts stopped ones, and waits until all of them accept SSH connections.
Existing machines keep their data. If you pass --cpus or --memory, the new limits also apply to existing machines
immediately.

On first use, it builds a root file system from Debian's packages. On Debian, they come from this computer's package
sources, and elsewhere from ftp.debian.org.`,
		Example: "  kubewright machines up --count 5\n  kubewright machines up --count 3 --name-prefix cp --cpus 4 " +
			"--memory 8G",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			o.Memory = int64(memory)
			o.Disk = int64(disk)
			// Existing machines keep their limits unless the flag is given.
			o.SetCPUs = c.Flags().Changed("cpus")
			o.SetMemory = c.Flags().Changed("memory")
			if c.Flags().Changed("ip-family") {
				o.IPFamily = machines.IPFamily(family)
			}

			return f.run(c, func(set Set) error {
				if err := set.Up(c.Context(), o); err != nil {
					return err
				}

				if f.output == "text" {
					if err := f.show(c, set); err != nil {
						return err
					}
					// "%[1]s1" is the name of the first machine: the prefix, followed by 1.
					fmt.Fprintf(c.OutOrStdout(),
						"\nShell:     kubewright machines ssh %[1]s1%[3]s\nOr:        ssh -F %[2]s "+
							"%[1]s1\nRemove:    kubewright machines down --all%[3]s\n",
						o.NamePrefix, set.SSHConfig(), f.setFlag())
				}
				return nil
			})
		},
	}

	c.Flags().IntVar(&o.Count, "count", 3, "number of machines, 1 to 100")
	c.Flags().StringVar(&o.NamePrefix, "name-prefix", "m", "prefix of the machine names, which are numbered from 1")
	c.Flags().Float64Var(&o.CPUs, "cpus", o.CPUs, "CPU limit for each machine; 0 means no limit")
	c.Flags().Var(&memory, "memory", "memory limit for each machine; 0 means no limit")
	c.Flags().Var(&disk, "disk", "disk size of each new machine; space is allocated on demand")
	c.Flags().IntVar(&o.Debian, "debian", machines.DefaultDebian, "Debian version of new machines: 12 or 13")
	c.Flags().StringVar(&o.DebianMirror, "debian-mirror", "",
		"URL of a Debian mirror, with the directories debian and debian-security")
	c.Flags().StringVar(&family, "ip-family", string(machines.IPv4),
		"IP family of a new set: ipv4, dual or ipv6; an existing set keeps its family")
	return c
}

// bytesValue is a flag for a number of bytes, written as 4G or 512MiB (powers of 1,024).
type bytesValue int64

func (v *bytesValue) String() string { return ui.Bytes(int64(*v)) }

func (v *bytesValue) Set(s string) error {
	n, err := units.RAMInBytes(s)
	if err != nil || n < 0 {
		return fmt.Errorf("expected a size such as 512M or 4G")
	}
	*v = bytesValue(n)
	return nil
}

func (v *bytesValue) Type() string { return "size" }
