package registry

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// PasswordStep is the name of the step that stores the generated password of nodes.
const PasswordStep = "registry login"

// WithNodeLogin returns the cluster with a generated login for nodes, unless the cluster file has pullCredentials. It
// uses newPassword if no host has stored one.
//
// Nodes also get the login for a public registry. They then keep pulling while it becomes private, even if that run
// skips them.
func WithNodeLogin(in component.Context, newPassword string) *cluster.Cluster {
	c := in.Cluster
	if !generatesLogin(c) {
		return c
	}
	for _, h := range passwordHosts(c) {
		if stored := in.Hosts[h.Name].Registry.NodePassword; stored != "" {
			return c.WithNodePassword(stored, false /* isNew */)
		}
	}
	if in.Executor == "" { // an unreachable control plane host may have the password, so nodes must keep theirs
		return c.WithNodePassword("", false /* isNew */)
	}
	return c.WithNodePassword(newPassword, true /* isNew */)
}

func generatesLogin(c *cluster.Cluster) bool {
	return c.HasRegistry() && c.Registry.PullCredentials == nil
}

// passwordHosts returns the hosts that store the generated password, so that it outlives the hosts of either role.
// Control plane hosts come first, because a registry host may have missed the run that generated a new password.
func passwordHosts(c *cluster.Cluster) []v1alpha1.Host {
	return append(c.With(v1alpha1.ControlPlane), lists.Filter(c.With(v1alpha1.RegistryRole),
		func(h v1alpha1.Host) bool { return !slices.Contains(h.Roles, v1alpha1.ControlPlane) })...)
}

// passwordSteps returns the steps that store the generated password. They run before a host's other components.
func passwordSteps(in component.Context) (steps []plan.Step) {
	c := in.Cluster
	if !generatesLogin(c) {
		return nil
	}
	password := c.NodeLogin().Password
	file := files.NewFile(facts.RegistryPasswordFile, password+"\n").AsSecret(password != "")
	file.Random = c.NodePasswordIsNew

	for _, h := range in.Reachable(passwordHosts(c)) {
		steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: PasswordStep},
			Resources: []resource.Resource{file},
			Order:     plan.Order{Requires: in.First(h.Name), Provides: []plan.Goal{component.Prepared(h.Name)}}})
	}
	return steps
}
