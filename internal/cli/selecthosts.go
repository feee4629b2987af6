package cli

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
)

// selectHosts returns the hosts that a command's arguments select, or a usage error. Each argument holds terms of
// cluster.Select, separated by commas. The result unnamed lists the hosts that only a pool, a role or "all" selects.
func selectHosts(hosts []v1alpha1.Host, args []string) (selected []v1alpha1.Host, unnamed []string, err error) {
	terms := strings.Split(strings.Join(args, ","), ",")
	selected, err = cluster.Select(hosts, terms)
	if err != nil {
		return nil, nil, cmdline.Usage(err)
	}

	for _, h := range selected {
		if !slices.Contains(terms, h.Name) && !slices.Contains(terms, "host="+h.Name) {
			unnamed = append(unnamed, h.Name)
		}
	}
	return selected, unnamed, nil
}
