package cli

import (
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/config/clusterfile"
	"github.com/kubewright/kubewright/internal/config/draft"
	"github.com/kubewright/kubewright/internal/config/explain"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newExplain() *cobra.Command {
	var output, file string
	c := &cobra.Command{
		Use:   "explain [FIELD]",
		Short: "Describe the fields of the cluster file",
		Long: `Describes a field of the cluster file: its type, purpose, default value and nested fields. Without
FIELD, it lists the top-level fields. If the cluster file (default cluster.yaml) exists, it also shows the values
set there.`,
		Example: "  kubewright explain\n  kubewright explain hosts\n" +
			"  kubewright explain network.flannel.backend\n  kubewright explain etcd --output json",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completeField,
		RunE: func(c *cobra.Command, args []string) error {
			if err := cmdline.CheckOutput(output); err != nil {
				return err
			}
			schema, err := explain.ReadSchema()
			if err != nil {
				return err
			}

			path := ""
			if len(args) > 0 {
				path = args[0]
			}
			// The cluster file is optional, unless --file names it.
			if content, err := readClusterFile(c, file, v1alpha1.MaxFileSize); err == nil {
				merged := mergedText(file, content)
				hideSecretsOf(c, merged)
				schema.File, _ = clusterfile.Values(merged) // "kubewright validate" reports errors
			} else if c.Flags().Changed("file") {
				return cmdline.Usage(err)
			}

			field, err := schema.Find(path)
			if err != nil {
				return cmdline.Usage(err)
			}
			if output == "json" {
				return report.JSON(c.OutOrStdout(), field)
			}
			return report.Field(c.OutOrStdout(), field, file)
		},
	}

	c.Flags().StringVarP(&output, "output", "o", "text", "output format: text or json")
	c.Flags().StringVarP(&file, "file", "f", clusterFile, "cluster file whose values are shown")
	return c
}

func newSchema() *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON Schema of cluster files, for editors",
		Long: `Prints the JSON Schema (draft 2020-12) for cluster files. Editors that use yaml-language-server, such
as VS Code with the YAML extension, use it for completion and validation. Save the schema, and refer to it in the
first line of the cluster file:

  # yaml-language-server: $schema=cluster.schema.json

"kubewright validate" also checks rules that a schema cannot express.`,
		Example: "  kubewright schema >cluster.schema.json",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			_, err := c.OutOrStdout().Write(v1alpha1.Schema())
			return err
		},
	}
}

// completeField returns the shell completions for a partly typed field path, such as "network.fl": the fields of its
// parent that start with it.
func completeField(_ *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	schema, err := explain.ReadSchema()
	if err != nil || len(args) > 0 { // the command takes only one field
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	parentPath := "" // the top level
	if before, _, found := strings.CutLast(typed, "."); found {
		parentPath = before
	}
	parent, err := schema.Find(parentPath)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}

	var names []string
	for _, sub := range parent.Fields {
		if strings.HasPrefix(sub.Field, typed) {
			names = append(names, sub.Field)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
}

// mergedText returns the output of "validate --print" for a valid file with includes, and otherwise the file itself.
func mergedText(file string, content []byte) []byte {
	packed, err := cluster.ReadIncludes(file, content, filepath.Dir(file))
	if err != nil || len(v1alpha1.SplitParts(packed)) == 1 {
		return content
	}
	if spec, err := v1alpha1.Parse(file, packed); err == nil {
		if text, err := draft.Complete(spec); err == nil {
			return []byte(text)
		}
	}
	return content
}
