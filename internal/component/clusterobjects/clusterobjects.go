// Package clusterobjects plans the API objects, other than workloads, that kubeadm would create: RBAC rules, the
// objects that kubelets need to join, and the ConfigMaps that kubeadm and its users read. It also plans the node
// inventory. It derives steps from the cluster model and the bundle and performs no I/O.
package clusterobjects

import (
	_ "embed"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// The names of the steps, in order, and the value of the owner label on their objects.
const (
	Roles   = "cluster roles"
	Join    = "joining"
	Records = "cluster records"
	owner   = "cluster"
)

// superAdmin is the kubeconfig that has full access without any RBAC objects.
const superAdmin = "/etc/kubernetes/super-admin.conf"

// Input holds the data from which the steps are built.
type Input struct {
	component.Context
	// KubeletConfig is the part of the KubeletConfiguration that all kubelets share, as YAML.
	KubeletConfig []byte
	// Programs holds the settings that go beyond kubeadm's defaults, by component name, such as "kube-apiserver".
	Programs map[string]Program
	// Removed lists the hosts that were removed from the cluster. Their kubelets must not join again.
	Removed []string
}

//go:embed cluster-admins.yaml
var clusterAdmins string

//go:embed roles.yaml
var roles string

//go:embed records.yaml
var records string

//go:embed left.yaml
var left string

// Steps returns three steps, or the findings that block them. Roles applies the RBAC objects. Join applies the
// policy against removed hosts, and creates a bootstrap token if a kubelet needs one, after which kubelets can join.
// Records applies the objects from which kubeadm reads the cluster's configuration.
func Steps(in Input) ([]plan.Step, []plan.Finding) {
	values, err := values(in)
	if err != nil {
		return nil, []plan.Finding{{Severity: plan.Error, Message: err.Error()}}
	}

	// Until the first step is done, only super-admin.conf is authorized to read the existing objects.
	privileged := in.API
	privileged.Kubeconfig = superAdmin

	var objects [4][]kubeapi.Object // of the manifests below, in order
	for i, source := range []struct {
		api      kubeapi.API
		manifest string
	}{
		{api: privileged, manifest: clusterAdmins},
		{api: privileged, manifest: roles},
		{api: in.API, manifest: left},
		{api: in.API, manifest: records},
	} {
		if objects[i], err = kubeapi.ObjectsOf(source.api, owner, source.manifest, values); err != nil {
			return nil, []plan.Finding{{Severity: plan.Error, Message: err.Error()}}
		}
	}

	roleObjects := slices.Concat(objects[0], objects[1])
	policyObjects := objects[2]
	recordObjects := objects[3]

	step := func(name string) plan.Step { return plan.Step{StepID: plan.StepID{Host: in.Executor, Name: name}} }
	rolesStep := step(Roles)
	rolesStep.Needs = []plan.Goal{component.APIReady}
	rolesStep.Provides = []plan.Goal{component.Access}
	rolesStep.Resources = component.AsResources(roleObjects)

	joinStep := step(Join)
	joinStep.Needs = []plan.Goal{component.Access}
	joinStep.Provides = []plan.Goal{component.CanJoin}
	joinStep.Resources = component.AsResources(policyObjects) // A host that is added again must first leave the policy.
	if joining(in.Context) {
		joinStep.Resources = append(joinStep.Resources, kubeapi.BootstrapToken{API: in.API})
	}

	recordsStep := step(Records)
	// kubeadm reads the cluster's version from these records, so they wait for an upgrade to finish.
	recordsStep.Needs = []plan.Goal{component.Access, component.Upgraded}
	// This step also records all objects as a set, and prunes those that the set no longer has. The roles are recorded
	// only here, to keep the first step short. No cluster file can turn them off.
	set := in.ObjectSet(owner, slices.Concat(objects[:]...))
	recordsStep.Resources = set.Around(in.API, component.AsResources(recordObjects)...)
	return []plan.Step{rolesStep, joinStep, recordsStep}, nil
}

// joining reports whether any kubelet needs to obtain its first certificate through TLS bootstrapping.
func joining(in component.Context) bool {
	return slices.ContainsFunc(in.Reachable(in.Cluster.Nodes()), func(h v1alpha1.Host) bool {
		return !in.Hosts[h.Name].Kubernetes.Joined && !in.Cluster.RunsStaticPods(h)
	})
}

// values returns the template values for the manifests.
func values(in Input) (map[string]any, error) {
	configuration, err := clusterConfiguration(in)
	if err != nil {
		return nil, err
	}

	inventory, err := inventory(in.Cluster)
	if err != nil {
		return nil, err
	}

	return map[string]any{
		"validations":          rejectRemoved(in.Removed),
		"clusterConfiguration": configuration,
		"kubeletConfiguration": string(in.KubeletConfig),
		"clusterInfo":          clusterInfo(in),
		"inventory":            inventory,
	}, nil
}
