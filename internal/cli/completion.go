package cli

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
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
				"kubewright-policy", "crio", "docker", "cri-docker", "registry", "audit")}},
		{commands: []string{"node cordon", "node uncordon", "node drain", "node replace"},
			choices: []choices{hostChoices}},
		{commands: []string{"node remove", "reset"}, repeatLast: true,
			choices: []choices{hostChoices}},
		{commands: []string{"exec", "node reboot"}, repeatLast: true, choices: []choices{selectorChoices}},
		{commands: []string{"node load-image"}, repeatLast: true, choices: []choices{nil, selectorChoices}},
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
		"output":        fixedChoices("text", "json"),
		"role":          fixedChoices(roles...),
		"kubernetes":    versionChoices,
		"from":          fromChoices,
		"host":          hostChoices,
		"limit":         selectorChoices,
		"exclude":       selectorChoices,
		"pool":          poolChoices,
		"platform":      fixedChoices("linux/amd64", "linux/arm64"),
		"with":          optionalChoices,
		"without":       optionalChoices,
		"packages-from": storedVersionChoices,
		"to":            storedVersionChoices,
	}
	if c.Name() == "collect" { // in "bundle collect", --exclude names an image
		choicesByFlag["exclude"] = fixedChoices()
	}
	for name, candidates := range choicesByFlag {
		if c.Flag(name) != nil {
			// Registration fails harmlessly for an inherited flag, whose completion is already registered.
			_ = c.RegisterFlagCompletionFunc(name, offerFlagValues(candidates))
		}
	}
}

// completeFlag registers the fixed values of a command's own flag.
func completeFlag(c *cobra.Command, name string, values ...string) {
	_ = c.RegisterFlagCompletionFunc(name, offerFlagValues(fixedChoices(values...))) // fails only for an unknown flag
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
func hostChoices(c *cobra.Command) []string { return cluster.Names(specInFile(c).Hosts) }

// selectorChoices returns the terms for cluster.Select.
func selectorChoices(c *cobra.Command) []string { return cluster.SelectorTerms(specInFile(c).Hosts) }

// poolChoices returns the names of the pools in the cluster file, including those without hosts.
func poolChoices(c *cobra.Command) []string {
	return lists.Map(specInFile(c).Pools, func(p v1alpha1.Pool) string { return p.Name })
}

// specInFile returns the cluster in a command's cluster file, or an empty cluster if the file is missing or invalid.
func specInFile(c *cobra.Command) *v1alpha1.Cluster {
	name := clusterFile
	if f := c.Flag("file"); f != nil && f.Value.String() != "" {
		name = f.Value.String()
	}
	spec, err := readSpec(name)
	if err != nil {
		return &v1alpha1.Cluster{}
	}
	return spec
}

// optionalChoices returns the optional components of the newest supported version.
func optionalChoices(c *cobra.Command) []string {
	releases := supportedReleases(c)
	if len(releases) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(releases[0].Optional))
}

// supportedReleases returns the releases that a command can make a bundle of, newest first. It returns nil for commands
// that create no bundle.
func supportedReleases(c *cobra.Command) []build.Release {
	distro := c.Flag("distro")
	if distro == nil {
		return nil
	}
	releases, _ := build.Releases(distro.Value.String()) // completion cannot report errors
	return releases
}

// versionChoices returns the Kubernetes versions in the bundle store or, for commands that create a bundle, the
// supported versions.
func versionChoices(c *cobra.Command) []string {
	releases := supportedReleases(c)
	switch {
	case releases == nil:
		return storedVersionChoices(c)
	case c.Name() == "pull": // a release candidate can only be built
		return lists.Map(releases, build.Release.Published)
	}
	return lists.Map(releases, func(r build.Release) string { return r.Kubernetes })
}

// storedVersionChoices returns the Kubernetes versions in the bundle store.
func storedVersionChoices(c *cobra.Command) []string {
	dir := bundle.DefaultDir()
	if f := c.Flag("store"); f != nil {
		dir = f.Value.String()
	}
	store, err := bundle.Open(dir)
	if err != nil {
		return nil
	}
	bundles, _ := store.List(c.Context())
	var list []string
	for _, b := range bundles {
		list = append(list, b.Kubernetes)
	}
	return slices.Compact(list) // Remove duplicates, because the store lists a version once for each platform.
}
