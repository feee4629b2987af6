package cli

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/api/v1alpha1/schema"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/config/clusterfile"
	"github.com/kubewright/kubewright/internal/config/draft"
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
			s, err := clusterSchema()
			if err != nil {
				return err
			}
			path := ""
			if len(args) > 0 {
				path = args[0]
			}
			if content, err := readClusterFile(c, file, v1alpha1.MaxFileSize); err == nil {
				s.file, _ = clusterfile.Values(content) // reporting errors is left to "kubewright validate"
			} else if c.Flags().Changed("file") {
				return cmdline.Usage(err)
			}
			f, err := s.find(path)
			if err != nil {
				return cmdline.Usage(err)
			}
			if output == "json" {
				return report.JSON(c.OutOrStdout(), f)
			}
			return f.Show(c.OutOrStdout(), file)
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

// fileSchema is the schema of cluster files.
type fileSchema struct {
	*schema.Node
	file map[string]any // file is the user's parsed cluster file, or nil if there is none.
}

func clusterSchema() (fileSchema, error) {
	n, err := schema.Read(v1alpha1.Schema())
	return fileSchema{Node: n}, err
}

// valueInFile returns the value that the user's cluster file sets for a field. It returns nil if the field is unset or
// is inside a list, where each item has its own value.
func (s fileSchema) valueInFile(path string) any {
	var at any = s.file
	for name := range strings.SplitSeq(path, ".") {
		fields, _ := at.(map[string]any)
		at = fields[name]
	}
	return at
}

// listIndex matches a list index in a field path. Lookups ignore it.
var listIndex = regexp.MustCompile(`\[[0-9]*\]`)

// find returns the description of the field at a dotted path.
func (s fileSchema) find(path string) (report.Field, error) {
	at, done := s.Node, ""
	f := s.explain("", at, true)
	if path == "" {
		return f, nil
	}
	for _, name := range strings.Split(listIndex.ReplaceAllString(path, ""), ".") {
		inside := s.objectNode(at)
		next := inside.Properties[name]
		if next == nil {
			what, where := "the cluster file", "its fields are"
			if done != "" {
				what, where = done, "its fields are"
			}
			if len(inside.Properties) == 0 {
				return f,
					fmt.Errorf(
						"%s has no documented nested fields; see \"kubewright explain %s\"",
						what, done)
			}
			return f, fmt.Errorf("%s has no field %s; %s %s", what, name, where,
				strings.Join(slices.Sorted(maps.Keys(inside.Properties)), ", "))
		}
		done = strings.TrimPrefix(done+"."+name, ".")
		f = s.explain(done, next, slices.Contains(inside.Required, name))
		at = next
	}
	return f, nil
}

// objectNode returns the schema node that lists a field's nested fields. For a list, that is the node of the item type.
func (s fileSchema) objectNode(n *schema.Node) *schema.Node {
	for n.Items != nil {
		n = n.Items
	}
	return s.Follow(n)
}

// explain describes a field and its direct children.
func (s fileSchema) explain(path string, n *schema.Node, required bool) report.Field {
	f := s.brief(path, n, required)
	inside := s.objectNode(n)
	for _, name := range slices.Sorted(maps.Keys(inside.Properties)) {
		f.Fields = append(f.Fields, s.brief(strings.TrimPrefix(path+"."+name, "."), inside.Properties[name],
			slices.Contains(inside.Required, name)))
	}
	slices.SortStableFunc(f.Fields, func(a, b report.Field) int { // Sort required fields first.
		switch {
		case a.Required == b.Required:
			return 0
		case a.Required:
			return -1
		}
		return 1
	})
	return f
}

func (s fileSchema) brief(path string, n *schema.Node, required bool) report.Field {
	f := report.Field{Field: path, Type: typeName(n), Holds: s.holds(n, false), Required: required,
		What: n.Description, Values: s.objectNode(n).Enum, Default: n.Default()}
	if n.Const != "" {
		f.Values = []string{n.Const}
	} else if len(s.objectNode(n).Properties) == 0 {
		f.Said = s.valueInFile(path)
	}
	// Remove the default value from the description, where it is meant for editors, because explain shows it
	// separately.
	if f.Default != nil {
		text := draft.InLine(f.Default)
		f.What = strings.NewReplacer("; "+text+" by default.", ".", "; "+strings.Trim(text, "[]")+" by default.", ".",
			" (default)", "").Replace(f.What)
	}
	return f
}

// typeName returns the name of a field's type for help and the field reference.
func typeName(n *schema.Node) string {
	switch values, isMap := n.Additional.(map[string]any); {
	case n.Type == "array":
		return "list of " + typeName(n.Items) + "s"
	case isMap:
		if types, several := values["type"].([]any); several {
			return fmt.Sprintf("map of %ss", types[0])
		}
		return fmt.Sprintf("map of %ss", values["type"])
	case n.Additional == true:
		return "free-form object"
	case n.Type == "": // A schema node without a type is a reference to a struct type.
		return "object"
	}
	return n.Type
}

// holds returns the name of a field's type for the "holds" key of JSON output, such as "list of texts". Scripts may
// compare these names, so they must not change.
func (s fileSchema) holds(n *schema.Node, many bool) string {
	words := map[string][2]string{
		"string": {"text", "texts"}, "integer": {"number", "numbers"}, "boolean": {"true or false", "true or false"},
		"object": {"object", "objects"}, "": {"object", "objects"},
	}
	if n.Type == "array" {
		return "list of " + s.holds(n.Items, true)
	}
	if n.Type == "object" && n.Additional == true {
		return "object of anything"
	}
	if _, typed := n.Additional.(map[string]any); typed {
		return "texts by name"
	}
	if many {
		return words[n.Type][1]
	}
	return words[n.Type][0]
}

// completeField completes the name of a field in a shell.
func completeField(_ *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	s, err := clusterSchema()
	if err != nil || len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	f, err := s.find(strings.TrimSuffix(begun[:strings.LastIndex(begun, ".")+1], "."))
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	var names []string
	for _, sub := range f.Fields {
		if strings.HasPrefix(sub.Field, begun) {
			names = append(names, sub.Field)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
}
