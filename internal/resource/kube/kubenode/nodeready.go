package kubenode

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Ready checks that a node is Ready.
type Ready struct {
	API  kubeapi.API `json:"api"`
	Name string      `json:"name"`
}

// ID is named after the node.
func (p Ready) ID() resource.ID { return resource.ID{Kind: "node-ready", Name: p.Name} }

// Check reads the node. If it is not Ready, the reason is what its kubelet reported, or that the kubelet reports
// nothing.
func (p Ready) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	c, err := p.API.Open(limited, env)
	if err != nil {
		return kubeapi.RetryProbe(ctx, err)
	}
	node, err := c.Node(limited, p.Name, kube.Current)
	if kube.IsNotFound(err) {
		return condition.Newf(condition.NodeUnregistered, p.Name,
			"the kubelet of %s has not registered its node", p.Name), nil
	}
	if err != nil {
		return kubeapi.RetryProbe(ctx, err)
	}

	ready, why := nodeReady(node)
	if ready {
		return condition.Condition{}, nil
	}
	why = fmt.Sprintf("node %s is not ready: %s", p.Name, why)
	return condition.New(condition.NotReady, p.Name,
		c.Explain(limited, why, env.Kernel.Now(), kube.NodeRef(p.Name))), nil
}

// nodeReady reports whether a node is Ready, and if not, why.
func nodeReady(node *corev1.Node) (ready bool, why string) {
	c := kube.NodeCondition(node, corev1.NodeReady)
	switch {
	case c.Status == corev1.ConditionTrue:
		return true, ""
	case c.Status == "":
		return false, "its kubelet has not reported a status yet"
	case c.Message == "":
		return false, c.Reason
	}
	return false, c.Reason + ": " + c.Message
}
