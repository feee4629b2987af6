package resource

import (
	"context"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// RuntimeInUse stands for the endpoint that the machine's kubelet uses at the moment.
const RuntimeInUse = ""

// CRI is the container runtime that the machine's kubelet uses at the moment: the part of the CRI
// (k8s.io/cri-api/pkg/apis/runtime/v1) that resources use. What it says is not to be changed. One that does not answer
// is an error that says why.
type CRI interface {
	// Version is the name and version of the runtime at any endpoint ("unix://…"): "containerd v2.4.2".
	Version(ctx context.Context, endpoint string) (string, error)
	// Pods are those that bear all of some labels, whether they run or not.
	Pods(ctx context.Context, labels map[string]string) ([]*cri.PodSandbox, error)
	// Network is the path of the network namespace that a Pod has of its own; empty if it has the machine's, or none
	// any more.
	Network(ctx context.Context, pod string) (string, error)
	// Containers are those of a Pod, whether they run or not.
	Containers(ctx context.Context, pod string) ([]*cri.Container, error)
	// Container is how one is, or how it ended.
	Container(ctx context.Context, container string) (*cri.ContainerStatus, error)
	// StopContainer ends a container, by force if it takes longer than a time.
	StopContainer(ctx context.Context, container string, within time.Duration) error
}
