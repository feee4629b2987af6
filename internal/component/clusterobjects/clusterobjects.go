// Package clusterobjects are the objects of the API that a cluster has besides what runs in it, as kubeadm leaves them:
// who may do what, how kubelets join, what kubeadm itself and its users read of the cluster; and which nodes there
// shall be. It decides by the model and the bundle, and does nothing itself.
package clusterobjects

import (
	_ "embed"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// The names of steps, in their order; owner labels the objects.
const (
	Roles   = "cluster roles"
	Join    = "joining"
	Records = "cluster records"
	owner   = "cluster"
)

// superAdmin is the kubeconfig that may do everything without anything in the API saying so.
const superAdmin = "/etc/kubernetes/super-admin.conf"

// Input is what steps are made of.
type Input struct {
	component.Context
	// KubeletConfig is the part of KubeletConfiguration that all kubelets have, in YAML.
	KubeletConfig []byte
	// Programs are what programs of the control plane have besides kubeadm's own, by name: "kube-apiserver".
	Programs map[string]Program
	// Left are the names of hosts that left the cluster without having been reset: they shall not come back by
	// themselves.
	Left []string
}

//go:embed cluster-admins.yaml
var clusterAdmins string

//go:embed roles.yaml
var roles string

//go:embed records.yaml
var records string

//go:embed left.yaml
var left string

// Steps are three steps, and what blocks them. Kubelets can join when the second is done.
func Steps(in Input) ([]plan.Step, []plan.Finding) {
	values, err := values(in)
	if err != nil {
		return nil, []plan.Finding{{Blocks: true, Message: err.Error()}}
	}
	// Until the first step is done, the API lets others see nothing, so that what is there could not be found out.
	privileged := in.API
	privileged.Kubeconfig = superAdmin
	last := records
	if len(in.Left) > 0 {
		last += "\n---\n" + left
	}
	var objects [3][]kubeapi.Object
	for i, of := range []struct {
		api      kubeapi.API
		manifest string
	}{{privileged, clusterAdmins}, {privileged, roles}, {in.API, last}} {
		if objects[i], err = kubeapi.ObjectsOf(of.api, owner, of.manifest, values); err != nil {
			return nil, []plan.Finding{{Blocks: true, Message: err.Error()}}
		}
	}
	step := func(name string) plan.Step { return plan.Step{StepID: plan.StepID{Host: in.Executor, Name: name}} }
	first := step(Roles)
	first.Needs, first.Provides = []plan.Goal{component.APIReady}, []plan.Goal{component.Access}
	for _, o := range slices.Concat(objects[0], objects[1]) {
		first.Resources = append(first.Resources, o)
	}
	second := step(Join)
	second.Needs, second.Provides = []plan.Goal{component.Access}, []plan.Goal{component.CanJoin}
	if joining(in.Context) {
		second.Resources = []resource.Resource{kubeapi.BootstrapToken{API: in.API}}
	}
	third := step(Records)
	// kubeadm reads there which version the cluster is of
	third.Needs = []plan.Goal{component.Access, component.Upgraded}
	for _, o := range objects[2] {
		third.Resources = append(third.Resources, o)
	}
	third.Resources = append(third.Resources, kubeapi.NewObjects(in.API, owner, slices.Concat(objects[:]...)))
	return []plan.Step{first, second, third}, nil
}

// joining says whether the kubelet of some host has to be given its first certificate by the API.
func joining(in component.Context) bool {
	return slices.ContainsFunc(in.Answered(in.Cluster.Nodes()), func(h v1alpha1.Host) bool {
		return !in.Hosts[h.Name].Kubernetes.Joined && !in.Cluster.Carries(h)
	})
}

// values are what records hold.
func values(in Input) (map[string]any, error) {
	configuration, err := clusterConfiguration(in)
	if err != nil {
		return nil, err
	}
	inventory, err := inventory(in.Cluster)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, name := range in.Left {
		names = append(names, "'"+name+"'") // names of hosts need no quoting in CEL
	}
	return map[string]any{
		"expression":           "!(object.metadata.name in [" + strings.Join(names, ", ") + "])",
		"clusterConfiguration": configuration,
		"kubeletConfiguration": string(in.KubeletConfig),
		"clusterInfo":          clusterInfo(in),
		"inventory":            inventory,
	}, nil
}
