package hostprep

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// selinux returns the resources that set the SELinux mode, and that make the policy label Kubewright's binaries and
// directories like those at the standard paths.
//
// The rules are path equivalences, as "semanage fcontext --equal" writes them. They survive policy updates and a full
// relabel, and need neither semanage nor a rebuild of the policy.
func selinux(in component.Context, h v1alpha1.Host, f facts.Host) []resource.Resource {
	mode := cmp.Or(in.Cluster.PreparationOf(h).SELinux, v1alpha1.Permissive)
	if f.SELinux == "" || mode == v1alpha1.Leave { // f.SELinux is empty if SELinux is disabled
		return nil
	}

	var list []resource.Resource
	var rules strings.Builder
	for _, p := range component.LabelledPaths(in, h) {
		if p.Path != p.Standard {
			fmt.Fprintln(&rules, p.Path, p.Standard)
		}
	}

	if rules.Len() > 0 && f.ContainerPolicy != "" {
		list = append(list, files.Block{Path: f.ContainerPolicy + ".subs", Name: "containers", Text: rules.String()})
	}
	return append(list, kernel.SELinux{Mode: string(mode)})
}

// checkSELinux blocks a new host that enforces SELinux until the cluster file says what to do, and any host that cannot
// run with hostPreparation.selinux: enforcing.
func checkSELinux(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	blocks := func(message, remedy string) []plan.Finding {
		return []plan.Finding{{Severity: plan.Error, Message: message, Remedy: remedy}}
	}
	isNew := f.Identity.Cluster == ""
	undecided := in.Cluster.PreparationOf(h).SELinux == ""
	restores := in.Restore != nil || in.Restored != nil // a stored cluster file is never refused

	switch r := in.Cluster.RuntimeOf(h); {
	case isNew && undecided && !restores && f.EnforcesSELinux():
		return blocks("the host enforces SELinux, and the cluster file does not say what to do with it",
			"Set \"hostPreparation: {selinux: permissive}\" to stop enforcing it for all of the host's services. To "+
				"keep it, set selinux to leave, or to enforcing, which also confines containers")
	case !component.EnforcesSELinux(in.Cluster, h):
		return nil
	case f.SELinux == "":
		return blocks("SELinux is disabled, but hostPreparation.selinux is enforcing",
			"Enable SELinux, relabel the file systems and reboot, or remove hostPreparation.selinux")
	case !cluster.RunsContainers(h):
		return nil // the remaining checks concern containers
	case r.Name == v1alpha1.Docker:
		return blocks("hostPreparation.selinux: enforcing is not supported with Docker",
			"Use containerd or CRI-O, or set hostPreparation.selinux to permissive or leave")
	case f.ContainerPolicy == "":
		remedy := "Install the package container-selinux on the host"
		if f.Packages == "apt" {
			remedy = "Install the package selinux-policy-default of Debian 13 or newer, and enable its container module"
		}
		return blocks("the SELinux policy has no rules for containers, but hostPreparation.selinux is enforcing",
			remedy)
	case strings.ContainsFunc(r.Root, unicode.IsSpace):
		return blocks(fmt.Sprintf("SELinux cannot label runtime.root %q, because it contains white space", r.Root),
			"Set runtime.root to a path without white space")
	}
	return nil
}
