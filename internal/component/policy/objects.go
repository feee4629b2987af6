package policy

import (
	_ "embed"
	"errors"
	"net"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Step is the name of the cluster-wide step, and owner is the value of the owner label on its objects.
const (
	Step  = "NetworkPolicies"
	owner = "network-policy"
)

//go:embed enforcer.yaml
var enforcerManifest string

//go:embed warning.yaml
var warningManifest string

// steps returns the step that makes the API objects match the decision, and those that remove the enforcer's rules.
func (d Decision) steps(in component.Context) ([]plan.Step, []plan.Finding) {
	if d.KeepsObjects {
		return nil, d.Findings
	}
	objects, err := d.objects(in)
	if err != nil {
		return nil, []plan.Finding{{Severity: plan.Error, Message: err.Error()}}
	}

	step := plan.Step{StepID: plan.StepID{Host: in.Executor, Name: Step}, Resources: in.OnlyObjects(owner, objects),
		Order: plan.Order{Needs: []plan.Goal{component.Access}}}
	if in.Cluster.Enforcer() != cluster.BuiltInEnforcer {
		return append(removalSteps(in, step.StepID), step), d.Findings
	}
	step.Needs = append(step.Needs, component.NodeImages)
	step.Provides = []plan.Goal{component.Networked} // a node without its enforcer blocks the Pods that move there
	step.Ensures = component.AsProbes(rollouts(in.Cluster, in.API))
	return []plan.Step{step}, d.Findings
}

// objects returns the admission warning and the built-in enforcer, as far as the cluster has them.
func (d Decision) objects(in component.Context) ([]kubeapi.Object, error) {
	enforcer := in.Cluster.Enforcer()
	if enforcer == cluster.CalicoEnforcer || enforcer == cluster.OwnPluginEnforcer {
		return nil, nil
	}
	enforced := enforcer == cluster.BuiltInEnforcer
	warning, err := kubeapi.ObjectsOf(in.API, owner, warningManifest,
		map[string]any{"enforced": strconv.FormatBool(enforced)})
	if !enforced {
		return warning, err
	}

	image, _ := in.Bundle.Image(name) // Decide has checked it
	objects, enforcerErr := kubeapi.ObjectsOf(in.API, owner, enforcerManifest, map[string]any{
		"image":          image.Name,
		"on":             nodeAffinity(d.OtherNodes),
		"arguments":      arguments(in.Cluster),
		"directory":      facts.PolicyDir,
		"healthPort":     healthPort,
		"seLinuxOptions": component.HostFilesAccess(in.Cluster),
		"endpoint":       in.Cluster.Endpoint.Name,
		"port":           strconv.Itoa(in.Cluster.Cluster.APIServer.Port),
	})
	return append(objects, warning...), errors.Join(err, enforcerErr)
}

// arguments returns the enforcer's flags.
func arguments(c *cluster.Cluster) []string {
	list := []string{"--node-name=$(NODE_NAME)", "--service-ranges=" + strings.Join(c.Network.ServiceRanges, ","),
		"--health-address=" + net.JoinHostPort("127.0.0.1", strconv.Itoa(healthPort))}
	if r, valid := c.NodePortRange(); valid {
		list = append(list, "--node-ports="+r.String())
	}
	if cache := c.DNSCacheAddress(); cache.IsValid() {
		list = append(list, "--dns-cache="+cache.String())
	}
	return list
}

// nodeAffinity selects all Linux nodes but the given ones, which lack the image. It does not list the cluster's own
// nodes, so that a new one gets its Pod at once, and no other Pod restarts for it.
func nodeAffinity(except []string) corev1.NodeAffinity {
	term := corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{
		{Key: corev1.LabelOSStable, Operator: corev1.NodeSelectorOpIn, Values: []string{"linux"}}}}
	for _, node := range except { // a requirement on a field takes only one value
		term.MatchFields = append(term.MatchFields, corev1.NodeSelectorRequirement{Key: metav1.ObjectNameField,
			Operator: corev1.NodeSelectorOpNotIn, Values: []string{node}})
	}
	return corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
		NodeSelectorTerms: []corev1.NodeSelectorTerm{term}}}
}
