package testpod

import (
	"context"
	"maps"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// Trial describes a copy of a workload's Pod with its own copy of a ConfigMap. The copy lacks the workload's labels, so
// no Service sends it requests.
type Trial struct {
	Spec corev1.PodSpec `json:"spec"`
	// Container names the container that must run.
	Container string `json:"container"`
	// ConfigMap names a ConfigMap in kube-system that the Pod mounts. Data replaces those of its keys that it has.
	ConfigMap string            `json:"configMap"`
	Data      map[string]string `json:"data,omitempty"`
}

// trialObjects returns the two objects of a trial: a copy of the live ConfigMap with the trial's data merged in, and
// the Pod that mounts the copy.
func (s Start) trialObjects(ctx context.Context, c *kube.Client) ([]*unstructured.Unstructured, error) {
	live, err := c.ConfigMap(ctx, metav1.NamespaceSystem, s.Trial.ConfigMap)
	if err != nil {
		return nil, err
	}

	data := map[string]string{}
	maps.Copy(data, live.Data)
	maps.Copy(data, s.Trial.Data)
	configMap := object(systemRef("v1", "ConfigMap", s.Name), nil)
	delete(configMap.Object, "spec") // a ConfigMap has none
	if err := unstructured.SetNestedStringMap(configMap.Object, data, "data"); err != nil {
		return nil, err
	}
	spec, err := runtime.DefaultUnstructuredConverter.ToUnstructured(s.trialSpec())
	return []*unstructured.Unstructured{configMap, object(podRef(s.Name), spec)}, err
}

// trialSpec adapts s.Trial.Spec for a test Pod on s.Node. It removes the scheduling constraints, the priority and the
// resource requests, so that the Pod fits on a busy node and displaces no other Pod.
func (s Start) trialSpec() *corev1.PodSpec {
	spec := s.Trial.Spec.DeepCopy()
	spec.NodeName = s.Node
	spec.NodeSelector = nil
	spec.Affinity = nil
	spec.TopologySpreadConstraints = nil
	spec.PriorityClassName = ""
	spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
	spec.RestartPolicy = corev1.RestartPolicyNever
	spec.TerminationGracePeriodSeconds = new(int64(1))

	for i := range spec.Containers {
		c := &spec.Containers[i]
		c.Resources = corev1.ResourceRequirements{}
		c.TerminationMessagePolicy = corev1.TerminationMessageFallbackToLogsOnError
		if c.Name == s.Trial.Container {
			c.Name = containerName // the name by which its status and log are read
		}
	}

	// Mount the trial's copy of the ConfigMap instead of the original.
	for _, v := range spec.Volumes {
		if v.ConfigMap != nil && v.ConfigMap.Name == s.Trial.ConfigMap {
			v.ConfigMap.Name = s.Name
		}
	}
	return spec
}
