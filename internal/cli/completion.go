package cli

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/operation"
)

// choices returns the completion candidates for one argument or flag.
type choices func(*cobra.Command) []string

// addCompletions registers shell completion for the arguments and flags of all commands.
func addCompletions(root *cobra.Command) {
	for _, entry := range []struct {
		commands   []string
		repeatLast bool      // true if the command's last argument can be repeated.
		choices    []choices // one for each argument; nil completes file names
	}{
		{commands: []string{"logs"},
			choices: []choices{hostChoices, fixedChoices("kubelet", "containerd", "endpoint", "time", "kernel", "etcd",
				"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kube-flannel", "coredns",
				"crio", "docker", "cri-docker", "registry")}},
		{commands: []string{"node cordon", "node uncordon", "node drain", "node replace"},
			choices: []choices{hostChoices}},
		{commands: []string{"node remove", "reset"}, repeatLast: true, choices: []choices{hostChoices}},
		{commands: []string{"exec"}, repeatLast: true, choices: []choices{selectorChoices}},
		{commands: []string{"bundle show", "bundle sbom", "bundle scan"}, choices: []choices{versionChoices}},
		{commands: []string{"bundle export", "bundle prune"}, repeatLast: true, choices: []choices{versionChoices}},
		{commands: []string{"bundle unpack"},
			choices: []choices{versionChoices, fixedChoices("programs", "packages"), nil}},
	} {
		for _, command := range entry.commands {
			// Ignore the error: a test checks that each listed command exists.
			c, _, _ := root.Find(strings.Fields(command))
			c.ValidArgsFunction = offer(entry.repeatLast, entry.choices...)
		}
	}

	walk(root, completeFlags)
}

// completeFlags registers completion for a command's flags, chosen by flag name.
func completeFlags(c *cobra.Command) {
	roles := lists.Map(v1alpha1.Roles, func(r v1alpha1.Role) string { return string(r) })
	fromChoices := hostChoices
	if c.HasParent() && c.Parent().Name() == "backup" { // in the backup commands, --from names a backup
		fromChoices = fixedChoices(operation.Newest)
	}

	choicesByFlag := map[string]choices{
		"output":     fixedChoices("text", "json"),
		"role":       fixedChoices(roles...),
		"kubernetes": versionChoices,
		"from":       fromChoices,
		"host":       hostChoices,
		"limit":      selectorChoices,
		"exclude":    selectorChoices,
	}
	for name, candidates := range choicesByFlag {
		if c.Flag(name) != nil {
			// Registration fails harmlessly for an inherited flag, whose completion is already registered.
			_ = c.RegisterFlagCompletionFunc(name, offerFlagValues(candidates))
		}
	}
}

// offerFlagValues returns a shell completion function for a flag's value. It offers the same candidates however many
// arguments precede the flag.
func offerFlagValues(candidates choices) cobra.CompletionFunc {
	const repeatLast = true
	return offer(repeatLast, candidates)
}

// offer returns a shell completion function that uses one list of candidates for each argument position. A nil list
// completes file names. Values that are already on the command line are not offered again. If repeatLast is true, the
// last list also completes all further arguments.
func offer(repeatLast bool, byPosition ...choices) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		position := len(args)
		if repeatLast {
			position = min(position, len(byPosition)-1)
		}
		if position >= len(byPosition) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		if byPosition[position] == nil {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return slices.DeleteFunc(byPosition[position](c), func(s string) bool { return slices.Contains(args, s) }),
			cobra.ShellCompDirectiveNoFileComp
	}
}

// fixedChoices returns a constant list of candidates.
func fixedChoices(values ...string) choices {
	return func(*cobra.Command) []string { return slices.Clone(values) }
}

// hostChoices returns the host names in the cluster file.
func hostChoices(c *cobra.Command) []string { return cluster.Names(hostsInFile(c)) }

// selectorChoices returns the terms for cluster.Select.
func selectorChoices(c *cobra.Command) []string { return cluster.SelectorTerms(hostsInFile(c)) }

// hostsInFile returns the hosts in the cluster file, or nil if the file is invalid.
func hostsInFile(c *cobra.Command) []v1alpha1.Host {
	name := clusterFile
	if f := c.Flag("file"); f != nil && f.Value.String() != "" {
		name = f.Value.String()
	}
	content, err := limited.ReadFile(name, v1alpha1.MaxFileSize)
	if err == nil {
		content, err = cluster.ReadIncludes(name, content, filepath.Dir(name))
	}
	if err != nil {
		return nil
	}

	spec, err := v1alpha1.Parse(name, content)
	if err != nil {
		return nil
	}
	return spec.Hosts
}

// versionChoices returns the Kubernetes versions in the bundle store or, for commands that create a bundle, the
// supported versions.
func versionChoices(c *cobra.Command) []string {
	var list []string
	if distro := c.Flag("distro"); distro != nil { // only the commands that create a bundle have this flag
		releases, _ := build.Releases(distro.Value.String())
		for _, r := range releases {
			list = append(list, r.Kubernetes)
		}
		return list
	}

	dir := bundle.DefaultDir()
	if f := c.Flag("store"); f != nil {
		dir = f.Value.String()
	}
	store, err := bundle.Open(dir)
	if err != nil {
		return nil
	}
	bundles, _ := store.List(c.Context())
	for _, b := range bundles {
		list = append(list, b.Kubernetes)
	}
	return slices.Compact(list) // Remove duplicates, because the store lists a version once for each platform.
}
