package kubeapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
)

// conflict names the other objects that hold an address or a port that want needs, and says what to do. It returns ""
// if there are none. A dry run does not detect these conflicts, because it allocates and schedules nothing.
func conflict(ctx context.Context, c *kube.Client, want *unstructured.Unstructured) (why string, err error) {
	switch want.GetKind() {
	case "Service":
		why, err = addressConflict(ctx, c, want)
	case "Deployment":
		why, err = hostPortConflict(ctx, c, want)
	}
	if err != nil {
		return "", MarkTransient(fmt.Errorf("checking %s for conflicts: %w", kube.RefOf(want), err))
	}
	return why, nil
}

// addressConflict describes another Service that has one of the fixed addresses of want, or returns "".
func addressConflict(ctx context.Context, c *kube.Client, want *unstructured.Unstructured) (why string, err error) {
	wanted := clusterIPs(want)
	if len(wanted) == 0 {
		return "", nil
	}

	err = c.Each(ctx, kube.Ref{APIVersion: "v1", Kind: "Service"}, func(other *unstructured.Unstructured) {
		for _, address := range clusterIPs(other) {
			if slices.Contains(wanted, address) && kube.NameOf(other) != kube.NameOf(want) {
				why = fmt.Sprintf("its address %s is already allocated to Service %s. Re-create that Service with "+
					"another clusterIP, or delete it: kubectl --namespace %s delete service %s", address,
					kube.NameOf(other), other.GetNamespace(), other.GetName())
			}
		}
	})
	return why, err
}

// clusterIPs returns the addresses of a Service. The primary address may be listed twice.
func clusterIPs(service *unstructured.Unstructured) []string {
	primary, _, _ := unstructured.NestedString(service.Object, "spec", "clusterIP")
	all, _, _ := unstructured.NestedStringSlice(service.Object, "spec", "clusterIPs")
	return slices.DeleteFunc(append(all, primary), func(a string) bool { return a == "" || a == corev1.ClusterIPNone })
}

// hostPortConflict returns the reason why a Deployment's Pods cannot be scheduled if other Pods hold its host ports on
// every node that it selects. It returns "" if any of those nodes has the ports free, or if it selects no node.
func hostPortConflict(ctx context.Context, c *kube.Client, want *unstructured.Unstructured) (string, error) {
	holders, err := HostPortHolders(ctx, c, want)
	if err != nil || len(holders) == 0 {
		return "", err
	}

	selector, _, _ := unstructured.NestedStringMap(want.Object, "spec", "template", "spec", "nodeSelector")
	var conflicts []string
	anyNodeFree := false
	err = c.EachNode(ctx, "", func(node *corev1.Node) {
		switch {
		case !labels.SelectorFromSet(selector).Matches(labels.Set(node.Labels)):
			// The Deployment's Pods cannot run on this node.
		case holders[node.Name] == "":
			anyNodeFree = true
		default:
			conflicts = append(conflicts, holders[node.Name])
		}
	})
	if err != nil || anyNodeFree || len(conflicts) == 0 {
		return "", err
	}
	return "no node has free host ports for its Pods: " + words.Join(conflicts, MaxNames) +
		". Move those Pods to other ports or nodes", nil
}

// HostPortHolders finds the Pods of other workloads that hold a host port of a workload's template. It returns one
// description per node: "Pod a/b holds port 4443/TCP on w1". It lists all Pods, unless the template has no host ports.
func HostPortHolders(ctx context.Context, c *kube.Client, workload *unstructured.Unstructured) (
	map[string]string, error,
) {
	var deployment appsv1.Deployment // other workloads have their templates in the same field
	valid := runtime.DefaultUnstructuredConverter.FromUnstructured(workload.Object, &deployment) == nil
	wanted := hostPorts(deployment.Spec.Template.Spec)
	if !valid || len(wanted) == 0 { // an invalid object is no error here, because the API server will reject it
		return nil, nil
	}

	ownPods := labels.SelectorFromSet(deployment.Spec.Template.Labels)
	holders := map[string]string{}
	err := c.EachPod(ctx, "spec.nodeName!=,status.phase!=Succeeded,status.phase!=Failed", func(pod *corev1.Pod) {
		if pod.DeletionTimestamp != nil ||
			(pod.Namespace == deployment.Namespace && ownPods.Matches(labels.Set(pod.Labels))) {
			return // the Pod is about to release its ports, or belongs to this workload
		}
		for _, port := range hostPorts(pod.Spec) {
			if slices.Contains(wanted, port) {
				holders[pod.Spec.NodeName] = fmt.Sprintf("Pod %s holds port %s on %s", kube.NameOf(pod), port,
					pod.Spec.NodeName)
			}
		}
	})
	return holders, err
}

// hostPorts returns the ports that the scheduler reserves for a Pod: "4443/TCP".
func hostPorts(spec corev1.PodSpec) []string {
	var ports []string
	for _, c := range spec.Containers {
		for _, p := range c.Ports {
			if spec.HostNetwork {
				p.HostPort = p.ContainerPort // as the API server defaults it in a Pod
			}
			if p.HostPort != 0 {
				ports = append(ports, fmt.Sprintf("%d/%s", p.HostPort, cmp.Or(p.Protocol, corev1.ProtocolTCP)))
			}
		}
	}
	return ports
}
