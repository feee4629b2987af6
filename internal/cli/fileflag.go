package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
)

// addFileFlag adds --file to a command that takes the cluster file as its last argument, so that all commands accept
// the flag.
func addFileFlag(c *cobra.Command) {
	if !strings.Contains(c.Use, "[FILE]") || c.Flag("file") != nil {
		return
	}

	file := c.Flags().StringP("file", "f", clusterFile, "cluster file")
	checkArgs := c.Args
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if !c.Flags().Changed("file") {
			return run(c, args)
		}
		args = append(args, *file)
		if checkArgs(c, args) != nil { // args was valid before, so it already had a cluster file
			return cmdline.Usagef("two cluster files given (%s and --file %s); specify only one", args[len(args)-2],
				*file)
		}
		return run(c, args)
	}
}

// recordedValue records the distinct values that a flag is given.
type recordedValue struct {
	pflag.Value
	values []string
}

func (v *recordedValue) Set(value string) error {
	v.values = lists.AppendNew(v.values, value)
	return v.Value.Set(value)
}

// rejectRepeatedFile makes a command refuse --file with several values, which users of Helm expect to be merged.
func rejectRepeatedFile(c *cobra.Command) {
	flag := c.Flag("file")
	if flag == nil {
		return
	}
	files, inherited := flag.Value.(*recordedValue)
	if !inherited {
		files = &recordedValue{Value: flag.Value}
		flag.Value = files
	}

	addCheck(c, func() error {
		if len(files.values) < 2 {
			return nil
		}
		return cmdline.Usagef("--file is repeated (%s); specify only one. To merge files, list them under include "+
			"in the cluster file", strings.Join(files.values, ", "))
	})
}

// addCheck makes a command call check after it has validated its arguments, and before it does any work.
func addCheck(c *cobra.Command, check func() error) {
	checkArgs := c.Args
	if checkArgs == nil {
		checkArgs = cobra.ArbitraryArgs
	}
	c.Args = cobra.MatchAll(checkArgs, func(*cobra.Command, []string) error { return check() })
}
