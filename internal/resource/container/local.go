package container

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// maxCRIMessage is the size limit of a CRI response in bytes, the same as the kubelet's (maxMsgSize in
	// k8s.io/cri-client).
	maxCRIMessage = 16 << 20
	// criRetry is the delay before reconnecting to a runtime. It is short because the runtime may be starting and
	// connecting to a socket is cheap.
	criRetry = 200 * time.Millisecond
	// queryTime limits a request whose caller sets no deadline. Otherwise a runtime that hangs would block the plan
	// that restarts it.
	queryTime = 30 * time.Second
	// killTime is how long a runtime may take to kill a container after its grace period, the same as for the kubelet.
	killTime = 2 * time.Minute
)

// Local is a CRI client for this machine's container runtimes. It connects to each runtime once, on first use.
type Local struct {
	// InUse returns the current endpoint. It is called for every request, because the machine may switch runtimes
	// between requests.
	InUse func() string

	mu    sync.Mutex
	conns map[string]*grpc.ClientConn // keyed by endpoint
}

// Conn returns the connection to a runtime. The connection is established lazily, by the first call on it.
func (l *Local) Conn(endpoint string) (*grpc.ClientConn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.conns[endpoint]; c != nil {
		return c, nil
	}
	if !strings.HasPrefix(endpoint, "unix://") {
		return nil,
			fmt.Errorf("unsupported container runtime endpoint %q: expected a local socket (unix://…)",
				endpoint)
	}

	c, err := grpc.NewClient(endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxCRIMessage)),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: criRetry, Multiplier: 1, MaxDelay: criRetry},
			// Without this, a connection attempt times out after the retry delay, which is too short on a busy machine.
			MinConnectTimeout: resource.AnswerTime,
		}))
	if err != nil {
		return nil, fmt.Errorf("cannot connect to the container runtime at %s: %w", endpoint, err)
	}

	if l.conns == nil {
		l.conns = map[string]*grpc.ClientConn{}
	}
	l.conns[endpoint] = c
	return c, nil
}

// Close closes all connections.
func (l *Local) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.conns {
		_ = c.Close()
	}
	l.conns = nil
}

// callCRI calls a method of the runtime service at an endpoint. It adds a timeout if ctx has no deadline, and wraps the
// runtime's error in a CRIError.
func callCRI[Q, A any](ctx context.Context, l *Local, endpoint string, method func(cri.RuntimeServiceClient,
	context.Context, Q, ...grpc.CallOption) (A, error), request Q) (A, error) {
	c, err := l.Conn(endpoint)
	if err != nil {
		var zero A
		return zero, err
	}

	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, queryTime)
		defer cancel()
	}

	response, err := method(cri.NewRuntimeServiceClient(c), ctx, request)
	if err != nil {
		return response, CRIError{Endpoint: endpoint, Err: err}
	}
	return response, nil
}

// EndpointInUse returns the endpoint of this machine's current container runtime.
func EndpointInUse() string {
	read := func(path string) []byte {
		config, _ := limited.ReadFile(path, limited.Settings) // a missing file names no runtime
		return config
	}
	name := InUse(read)
	if name == "" {
		name = Foreign(read)
	}
	return facts.RuntimeNamed(name).Endpoint()
}

// CRIError is a failed request to a container runtime.
type CRIError struct {
	Endpoint string
	Err      error
}

// Error returns the message without gRPC's wrapping.
func (e CRIError) Error() string {
	said := status.Convert(e.Err).Message()
	if _, dial, ok := strings.Cut(said, "Error while dialing: "); ok {
		said = strings.TrimSuffix(dial, `"`)
	}
	return fmt.Sprintf("the container runtime at %s: %s", e.Endpoint, said)
}

func (e CRIError) Unwrap() error { return e.Err }

// Version returns the runtime's name and version. It makes the same request that the kubelet makes first.
func (l *Local) Version(ctx context.Context, endpoint string) (string, error) {
	v, err := callCRI(ctx, l, cmp.Or(endpoint, l.InUse()), cri.RuntimeServiceClient.Version,
		&cri.VersionRequest{})
	if err != nil {
		return "", err
	}
	return v.GetRuntimeName() + " " + v.GetRuntimeVersion(), nil
}

// Images returns the names of all tagged images.
func (l *Local) Images(ctx context.Context) ([]string, error) {
	return l.imageNames(ctx, (*cri.Image).GetRepoTags)
}

// ImageDigests returns the names that identify images by digest.
func (l *Local) ImageDigests(ctx context.Context) ([]string, error) {
	return l.imageNames(ctx, (*cri.Image).GetRepoDigests)
}

// Pull pulls an image with the runtime's own credentials.
func (l *Local) Pull(ctx context.Context, image string) error {
	endpoint := l.InUse()
	c, err := l.Conn(endpoint)
	if err != nil {
		return err
	}
	request := &cri.PullImageRequest{Image: &cri.ImageSpec{Image: image}}
	if _, err := cri.NewImageServiceClient(c).PullImage(ctx, request); err != nil {
		return CRIError{Endpoint: endpoint, Err: err}
	}
	return nil
}

// imageNames lists the images of the runtime in use, and returns the names that namesOf selects from each.
func (l *Local) imageNames(ctx context.Context, namesOf func(*cri.Image) []string) (names []string, err error) {
	endpoint := l.InUse()
	c, err := l.Conn(endpoint)
	if err != nil {
		return nil, err
	}
	list, err := cri.NewImageServiceClient(c).ListImages(ctx, &cri.ListImagesRequest{})
	if err != nil {
		return nil, CRIError{Endpoint: endpoint, Err: err}
	}

	for _, image := range list.GetImages() {
		names = append(names, namesOf(image)...)
	}
	return names, nil
}

// Handlers returns the names of the handlers in the runtime's status.
func (l *Local) Handlers(ctx context.Context) ([]string, error) {
	s, err := callCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.Status, &cri.StatusRequest{})
	return lists.Map(s.GetRuntimeHandlers(), (*cri.RuntimeHandler).GetName), err
}

// Pods lists the Pod sandboxes that have the given labels.
func (l *Local) Pods(ctx context.Context, labels map[string]string) ([]*cri.PodSandbox, error) {
	list, err := callCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.ListPodSandbox,
		&cri.ListPodSandboxRequest{Filter: &cri.PodSandboxFilter{LabelSelector: labels}})
	return list.GetItems(), err
}

// Network returns the path of a Pod's network namespace. It reads the sandbox's runtime-spec, which containerd and
// CRI-O include in the verbose status.
func (l *Local) Network(ctx context.Context, pod string) (string, error) {
	s, err := callCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.PodSandboxStatus,
		&cri.PodSandboxStatusRequest{PodSandboxId: pod, Verbose: true})
	if err != nil {
		return "", err
	}
	if len(s.GetInfo()) == 0 && hasPodNetwork(s) {
		return l.networkOfProcess(ctx, pod)
	}
	return networkNamespace(s)
}

// Addresses returns the IP addresses in a sandbox's status.
func (l *Local) Addresses(ctx context.Context, pod string) ([]netip.Addr, error) {
	s, err := callCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.PodSandboxStatus,
		&cri.PodSandboxStatusRequest{PodSandboxId: pod})
	if err != nil || !hasPodNetwork(s) {
		return nil, err
	}
	network := s.GetStatus().GetNetwork()
	var addresses []netip.Addr
	for _, ip := range append([]*cri.PodIP{{Ip: network.GetIp()}}, network.GetAdditionalIps()...) {
		if a, err := netip.ParseAddr(ip.GetIp()); err == nil {
			addresses = append(addresses, a)
		}
	}
	return addresses, nil
}

// networkOfProcess returns the network namespace of a sandbox's process. cri-dockerd has no verbose sandbox status, but
// its sandboxes are containers, and it reports their PIDs.
func (l *Local) networkOfProcess(ctx context.Context, pod string) (string, error) {
	s, err := callCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.ContainerStatus,
		&cri.ContainerStatusRequest{ContainerId: pod, Verbose: true})
	if err != nil {
		return "", err
	}

	var info struct{ PID int }
	if err := json.Unmarshal([]byte(s.GetInfo()["info"]), &info); err != nil {
		return "", fmt.Errorf("parsing the container runtime's Pod status: %w", err)
	}
	if info.PID == 0 { // the sandbox has exited
		return "", nil
	}
	return fmt.Sprintf("/proc/%d/ns/net", info.PID), nil
}

func hasPodNetwork(s *cri.PodSandboxStatusResponse) bool {
	return s.GetStatus().GetLinux().GetNamespaces().GetOptions().GetNetwork() == cri.NamespaceMode_POD
}

// networkNamespace returns the path of the network namespace in a sandbox's verbose status, or "" if the Pod has none
// of its own.
func networkNamespace(s *cri.PodSandboxStatusResponse) (string, error) {
	if !hasPodNetwork(s) {
		return "", nil
	}

	var info struct {
		RuntimeSpec struct {
			Linux struct {
				Namespaces []struct{ Type, Path string }
			}
		}
	}
	if err := json.Unmarshal([]byte(s.GetInfo()["info"]), &info); err != nil {
		return "", fmt.Errorf("parsing the container runtime's Pod status: %w", err)
	}

	for _, n := range info.RuntimeSpec.Linux.Namespaces {
		if n.Type == "network" {
			return n.Path, nil
		}
	}
	return "", nil
}

// Containers lists the containers of one Pod.
func (l *Local) Containers(ctx context.Context, pod string) ([]*cri.Container, error) {
	list, err := callCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.ListContainers,
		&cri.ListContainersRequest{Filter: &cri.ContainerFilter{PodSandboxId: pod}})
	return list.GetContainers(), err
}

// Container returns the status of one container.
func (l *Local) Container(ctx context.Context, container string) (*cri.ContainerStatus, error) {
	s, err := callCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.ContainerStatus,
		&cri.ContainerStatusRequest{ContainerId: container})
	return s.GetStatus(), err
}

// StopContainer stops a container. The runtime kills it if it has not exited within the grace period.
func (l *Local) StopContainer(ctx context.Context, container string, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within+killTime)
	defer cancel()
	_, err := callCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.StopContainer,
		&cri.StopContainerRequest{ContainerId: container, Timeout: int64(within.Seconds())})
	return err
}

// StopPod stops a sandbox. The runtime kills any containers that still run in it.
func (l *Local) StopPod(ctx context.Context, pod string) error {
	ctx, cancel := context.WithTimeout(ctx, killTime)
	defer cancel()
	_, err := callCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.StopPodSandbox,
		&cri.StopPodSandboxRequest{PodSandboxId: pod})
	return err
}
