package container

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// maxCRIMessage is how many bytes a runtime may say at once, as kubelets let it (maxMsgSize in k8s.io/cri-client).
	maxCRIMessage = 16 << 20
	// criRetry is how long after a failed attempt a runtime is connected to again: it may be starting, and to ask a
	// socket costs nothing.
	criRetry = 200 * time.Millisecond
)

// Local are the container runtimes of this machine. Each is connected to when it is first asked, once.
type Local struct {
	// InUse gives the endpoint for each question: a machine may change its runtime between two.
	InUse func() string

	mu    sync.Mutex
	conns map[string]*grpc.ClientConn // by endpoint
}

// Conn gives the connection to a runtime, which is made while it is waited for.
func (l *Local) Conn(endpoint string) (*grpc.ClientConn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.conns[endpoint]; c != nil {
		return c, nil
	}
	if !strings.HasPrefix(endpoint, "unix://") {
		return nil,
			fmt.Errorf("the container runtime at %q cannot be asked: only sockets of this machine can (unix://…)",
				endpoint)
	}
	c, err := grpc.NewClient(endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxCRIMessage)),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: criRetry, Multiplier: 1, MaxDelay: criRetry},
			// Unless it is said, an attempt gets no longer than the time between two: too short for a machine that has
			// much to do.
			MinConnectTimeout: resource.AnswerTime,
		}))
	if err != nil {
		return nil, fmt.Errorf("the container runtime at %s cannot be asked: %w", endpoint, err)
	}
	if l.conns == nil {
		l.conns = map[string]*grpc.ClientConn{}
	}
	l.conns[endpoint] = c
	return c, nil
}

// Close ends the connections.
func (l *Local) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.conns {
		_ = c.Close()
	}
	l.conns = nil
}

// askCRI asks a runtime one question.
func askCRI[Q, A any](ctx context.Context, l *Local, endpoint string, ask func(cri.RuntimeServiceClient,
	context.Context, Q, ...grpc.CallOption) (A, error), q Q) (A, error) {
	c, err := l.Conn(endpoint)
	if err != nil {
		var none A
		return none, err
	}
	a, err := ask(cri.NewRuntimeServiceClient(c), ctx, q)
	if err != nil {
		return a, CRIError{endpoint, err}
	}
	return a, nil
}

// EndpointInUse is that of the runtime that this machine uses now.
func EndpointInUse() string {
	return facts.RuntimeNamed(InUse(func(path string) []byte {
		config, _ := os.ReadFile(path) // a machine without it names none
		return config
	})).Endpoint()
}

// CRIError is why a runtime did not answer as it was asked.
type CRIError struct {
	Endpoint string
	Err      error
}

// Error leaves out what gRPC says around it.
func (e CRIError) Error() string {
	said := status.Convert(e.Err).Message()
	if _, dial, ok := strings.Cut(said, "Error while dialing: "); ok {
		said = strings.TrimSuffix(dial, `"`)
	}
	return fmt.Sprintf("the container runtime at %s: %s", e.Endpoint, said)
}

func (e CRIError) Unwrap() error { return e.Err }

// Version asks for what the kubelet asks for first.
func (l *Local) Version(ctx context.Context, endpoint string) (string, error) {
	v, err := askCRI(ctx, l, cmp.Or(endpoint, l.InUse()), cri.RuntimeServiceClient.Version,
		&cri.VersionRequest{})
	if err != nil {
		return "", err
	}
	return v.GetRuntimeName() + " " + v.GetRuntimeVersion(), nil
}

// Pods asks for all at once.
func (l *Local) Pods(ctx context.Context, labels map[string]string) ([]*cri.PodSandbox, error) {
	list, err := askCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.ListPodSandbox,
		&cri.ListPodSandboxRequest{Filter: &cri.PodSandboxFilter{LabelSelector: labels}})
	return list.GetItems(), err
}

// Network is in what runtimes add when they are asked for more: the specification of the Pod's sandbox (runtime-spec),
// as containerd and CRI-O name it.
func (l *Local) Network(ctx context.Context, pod string) (string, error) {
	s, err := askCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.PodSandboxStatus,
		&cri.PodSandboxStatusRequest{PodSandboxId: pod, Verbose: true})
	if err != nil {
		return "", err
	}
	if len(s.GetInfo()) == 0 && ownNetwork(s) {
		return l.networkOfProcess(ctx, pod)
	}
	return networkOf(s)
}

// networkOfProcess is for cri-dockerd, which adds nothing. But its sandboxes are containers, whose processes it names.
func (l *Local) networkOfProcess(ctx context.Context, pod string) (string, error) {
	s, err := askCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.ContainerStatus,
		&cri.ContainerStatusRequest{ContainerId: pod, Verbose: true})
	if err != nil {
		return "", err
	}
	var info struct{ PID int }
	if err := json.Unmarshal([]byte(s.GetInfo()["info"]), &info); err != nil {
		return "", fmt.Errorf("reading what the container runtime says of a Pod: %w", err)
	}
	if info.PID == 0 { // it has ended
		return "", nil
	}
	return fmt.Sprintf("/proc/%d/ns/net", info.PID), nil
}

func ownNetwork(s *cri.PodSandboxStatusResponse) bool {
	return s.GetStatus().GetLinux().GetNamespaces().GetOptions().GetNetwork() == cri.NamespaceMode_POD
}

func networkOf(s *cri.PodSandboxStatusResponse) (string, error) {
	if !ownNetwork(s) {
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
		return "", fmt.Errorf("reading what the container runtime says of a Pod: %w", err)
	}
	for _, n := range info.RuntimeSpec.Linux.Namespaces {
		if n.Type == "network" {
			return n.Path, nil
		}
	}
	return "", nil
}

// Containers asks for those of one Pod.
func (l *Local) Containers(ctx context.Context, pod string) ([]*cri.Container, error) {
	list, err := askCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.ListContainers,
		&cri.ListContainersRequest{Filter: &cri.ContainerFilter{PodSandboxId: pod}})
	return list.GetContainers(), err
}

// Container asks for one.
func (l *Local) Container(ctx context.Context, container string) (*cri.ContainerStatus, error) {
	s, err := askCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.ContainerStatus,
		&cri.ContainerStatusRequest{ContainerId: container})
	return s.GetStatus(), err
}

// StopContainer has the runtime ask it to end, and kill it after a time.
func (l *Local) StopContainer(ctx context.Context, container string, within time.Duration) error {
	_, err := askCRI(ctx, l, l.InUse(), cri.RuntimeServiceClient.StopContainer,
		&cri.StopContainerRequest{ContainerId: container, Timeout: int64(within.Seconds())})
	return err
}
