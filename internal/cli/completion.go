package cli

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
)

// choices are what may stand at a place of a command line.
type choices func(*cobra.Command) []string

// completed has shells complete the arguments of commands, and their flags, with what there is.
func completed(root *cobra.Command) {
	for _, of := range []struct {
		commands []string
		many     bool // the last of the choices may stand there again and again
		choices  []choices
	}{
		{[]string{"logs"}, false, []choices{hosts, only("kubelet", "containerd", "endpoint", "time", "kernel", "etcd",
			"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kube-flannel", "coredns",
			"crio", "docker", "cri-docker", "registry")}},
		{[]string{"node cordon", "node uncordon", "node drain", "node replace"}, false, []choices{hosts}},
		{[]string{"node remove", "reset"}, true, []choices{hosts}},
		{[]string{"bundle show"}, false, []choices{versions}},
		{[]string{"bundle export", "bundle prune"}, true, []choices{versions}},
		{[]string{"bundle unpack"}, false, []choices{versions, only("programs", "packages"), nil}},
	} {
		for _, command := range of.commands {
			c, _, _ := root.Find(strings.Fields(command)) // a test completes each
			c.ValidArgsFunction = offer(of.many, of.choices...)
		}
	}
	walk(root, completeFlags)
}

// completeFlags has the flags of a command completed by their names.
func completeFlags(c *cobra.Command) {
	var roles []string
	for _, r := range v1alpha1.Roles {
		roles = append(roles, string(r))
	}
	for name, of := range map[string]choices{"output": only("text", "json"), "role": only(roles...),
		"kubernetes": versions, "from": hosts, "host": hosts} {
		if c.Flag(name) != nil {
			// a flag that comes from the command above has it already
			_ = c.RegisterFlagCompletionFunc(name, offer(true, of))
		}
	}
}

// offer offers choices by place; where there are none for one, files. What is there already is not offered again.
func offer(many bool, of ...choices) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		place := len(args)
		if many {
			place = min(place, len(of)-1)
		}
		if place >= len(of) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		if of[place] == nil {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return slices.DeleteFunc(of[place](c), func(s string) bool { return slices.Contains(args, s) }),
			cobra.ShellCompDirectiveNoFileComp
	}
}

// only are choices that are always the same.
func only(values ...string) choices {
	return func(*cobra.Command) []string { return slices.Clone(values) }
}

// hosts are the hosts of the cluster file, if it is valid.
func hosts(c *cobra.Command) []string {
	name := clusterFile
	if f := c.Flag("file"); f != nil && f.Value.String() != "" {
		name = f.Value.String()
	}
	content, err := os.ReadFile(name)
	if err != nil {
		return nil
	}
	spec, err := v1alpha1.Parse(name, content)
	if err != nil {
		return nil
	}
	var names []string
	for _, h := range spec.Hosts {
		names = append(names, h.Name)
	}
	return names
}

// versions are those of Kubernetes that there are bundles of, or for who builds one, that can be built.
func versions(c *cobra.Command) []string {
	var list []string
	if distro := c.Flag("distro"); distro != nil {
		releases, _ := build.Releases(distro.Value.String())
		for _, r := range releases {
			list = append(list, r.Kubernetes)
		}
		return list
	}
	dir := defaultStore()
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
	return slices.Compact(list) // of several platforms
}
