package drain

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

// Report checks what would be lost by draining all nodes, and which webhooks the drains would interrupt. Its
// result is a list of sentences without final periods.
type Report struct {
	API kubeapi.API `json:"api"`
	// Nodes lists the nodes whose drains are checked for outages. Unreachable is as in Drain.
	Nodes       []string `json:"nodes,omitempty"`
	Unreachable []string `json:"unreachable,omitempty"`
}

// ID is the same on every host.
func (Report) ID() resource.ID { return resource.ID{Kind: "drains", Name: "cluster"} }

// Look returns warnings about Pods and data that drains would lose, Pods that cannot move to another node, and
// admission webhooks that drains would interrupt.
func (r Report) Look(ctx context.Context, env *resource.Env) ([]string, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	lost, err := lostPods(ctx, c)
	if err != nil {
		return nil, err
	}

	immovable, err := immovablePods(ctx, c)
	if err != nil {
		return nil, err
	}
	webhooks, err := kubehealth.EvictionRisks(ctx, c)
	if err != nil {
		return nil, kubeapi.MarkTransient(err)
	}
	return append(lost, slices.Concat(immovable, r.outageWarnings(ctx, c), webhooks)...), nil
}

// lostPods returns warnings about the Pods and data that are lost when nodes are drained.
func lostPods(ctx context.Context, c *kube.Client) ([]string, error) {
	var unmanaged, emptyDir []string
	err := c.EachPod(ctx, "", func(pod *corev1.Pod) {
		switch {
		case staysOnNode(pod): // not evicted
		case metav1.GetControllerOfNoCopy(pod) == nil:
			unmanaged = append(unmanaged, kube.NameOf(pod))
		case hasEmptyDir(pod):
			emptyDir = append(emptyDir, kube.NameOf(pod))
		}
	})
	if err != nil {
		return nil, kubeapi.MarkTransient(fmt.Errorf("reading Pods: %w", err))
	}

	warnings := []string{}
	if len(unmanaged) > 0 {
		warnings = append(warnings,
			"Pods without a controller are lost when their nodes are drained: "+words.Join(unmanaged, kubeapi.MaxNames))
	}
	if len(emptyDir) > 0 {
		warnings = append(warnings,
			"data in emptyDir volumes is lost when nodes are drained; affected Pods: "+words.Join(emptyDir, kubeapi.MaxNames))
	}
	return warnings, nil
}
