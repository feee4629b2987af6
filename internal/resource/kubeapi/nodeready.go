package kubeapi

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// NodeReady checks that a node is Ready.
type NodeReady struct {
	API  API    `json:"api"`
	Name string `json:"name"`
}

// ID is named after the node.
func (p NodeReady) ID() resource.ID { return resource.ID{Kind: "node-ready", Name: p.Name} }

// Check reads the node. If it is not Ready, the reason is what its kubelet reported, or that the kubelet reports
// nothing.
func (p NodeReady) Check(ctx context.Context, env *resource.Env) (string, error) {
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	c, err := p.API.open(limited, env)
	if err != nil {
		return retryProbe(ctx, err)
	}
	node, err := c.Get(limited, nodeRef(p.Name))
	if kube.IsNotFound(err) {
		return fmt.Sprintf("the kubelet of %s has not registered its node", p.Name), nil
	}
	if err != nil {
		return retryProbe(ctx, err)
	}
	ready, why := nodeReady(node)
	if ready {
		return "", nil
	}
	return fmt.Sprintf("node %s is not ready: %s", p.Name, why), nil
}

// retryProbe turns a failed API request into a probe result that is retried. Any such failure may be transient, because
// an API server or credentials may still become available.
func retryProbe(ctx context.Context, err error) (string, error) {
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	return err.Error(), nil
}

// nodeReady reports whether a node is Ready, and if not, why.
func nodeReady(node *unstructured.Unstructured) (ready bool, why string) {
	status, reason, message := condition(node, "Ready")
	switch {
	case status == "True":
		return true, ""
	case status == "":
		return false, "its kubelet has not reported a status yet"
	case message == "":
		return false, reason
	}
	return false, reason + ": " + message
}

// unresponsiveReason returns the details of the Ready condition if the kubelet has stopped reporting. It is empty if
// the kubelet reports, whether or not the node is Ready.
func unresponsiveReason(node *unstructured.Unstructured) string {
	if status, reason, message := condition(node, "Ready"); status == "Unknown" {
		return resource.WithReason(reason, message)
	}
	return ""
}

// condition returns an object's condition of the given type. The status is empty if there is no such condition.
func condition(u *unstructured.Unstructured, kind string) (status, reason, message string) {
	list, _, _ := unstructured.NestedSlice(u.Object, "status", "conditions")
	for _, item := range list {
		c, _ := item.(map[string]any)
		if c["type"] == kind {
			status, _ = c["status"].(string)
			reason, _ = c["reason"].(string)
			message, _ = c["message"].(string)
			return status, reason, message
		}
	}
	return "", "", ""
}
