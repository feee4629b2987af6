package resource

import (
	"context"
	"net/netip"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// RuntimeInUse selects the endpoint that the host's kubelet currently uses.
const RuntimeInUse = ""

// CRI is the part of the Container Runtime Interface (k8s.io/cri-api/pkg/apis/runtime/v1) that resources use. It talks
// to the runtime that the host's kubelet currently uses. Callers must not modify returned values. If the runtime does
// not respond, the error explains why.
type CRI interface {
	// Version returns the name and version of the runtime at any endpoint ("unix://…"), such as "containerd v2.4.2".
	Version(ctx context.Context, endpoint string) (string, error)
	// Handlers returns the names of the runtime handlers that the runtime has loaded. Some runtimes report none.
	Handlers(ctx context.Context) ([]string, error)
	// Images returns the names of all tagged images.
	Images(ctx context.Context) ([]string, error)
	// ImageDigests returns the names that identify images by digest: "registry.example/app@sha256:…".
	ImageDigests(ctx context.Context) ([]string, error)
	// Pull pulls an image with the runtime's own credentials.
	Pull(ctx context.Context, image string) error
	// Pods returns the sandboxes, running or not, that have all the given labels.
	Pods(ctx context.Context, labels map[string]string) ([]*cri.PodSandbox, error)
	// Network returns the path of a Pod's network namespace. It is empty if the Pod uses the host network or its
	// namespace no longer exists.
	Network(ctx context.Context, pod string) (string, error)
	// Addresses returns a Pod's IP addresses. It returns none if the Pod uses the host network.
	Addresses(ctx context.Context, pod string) ([]netip.Addr, error)
	// Containers returns a Pod's containers, running or not.
	Containers(ctx context.Context, pod string) ([]*cri.Container, error)
	// Container returns the status of a running or exited container.
	Container(ctx context.Context, container string) (*cri.ContainerStatus, error)
	// StopContainer stops a container, and kills it if it has not exited within the given time.
	StopContainer(ctx context.Context, container string, within time.Duration) error
	// StopPod stops a sandbox, and kills any containers that still run in it.
	StopPod(ctx context.Context, pod string) error
}
