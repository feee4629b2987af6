package container_test

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
)

// criServer is a fake runtime that answers every request with one Pod and one container.
type criServer struct {
	cri.UnimplementedRuntimeServiceServer
}

func (criServer) Version(context.Context, *cri.VersionRequest) (*cri.VersionResponse, error) {
	return &cri.VersionResponse{RuntimeName: "containerd", RuntimeVersion: "v2.4.2"}, nil
}

func (criServer) ListPodSandbox(_ context.Context, q *cri.ListPodSandboxRequest) (*cri.ListPodSandboxResponse, error) {
	return &cri.ListPodSandboxResponse{Items: []*cri.PodSandbox{{Id: "p", Labels: q.GetFilter().GetLabelSelector()}}},
		nil
}

func (criServer) PodSandboxStatus(_ context.Context, q *cri.PodSandboxStatusRequest) (*cri.PodSandboxStatusResponse,
	error) {
	mode := cri.NamespaceMode_POD
	if q.GetPodSandboxId() == "on the host's" {
		mode = cri.NamespaceMode_NODE
	}
	return &cri.PodSandboxStatusResponse{
		Status: &cri.PodSandboxStatus{Linux: &cri.LinuxPodSandboxStatus{
			Namespaces: &cri.Namespace{Options: &cri.NamespaceOption{Network: mode}},
		}},
		// An excerpt of a response from containerd 2.4.
		Info: map[string]string{"info": `{"pid":7,"netNamespaceClosed":false,"runtimeSpec":
			{"linux":{"namespaces":[{"type":"pid"},{"type":"network","path":"/var/run/netns/cni-1"}]}}}`},
	}, nil
}

func (criServer) ListContainers(_ context.Context, q *cri.ListContainersRequest) (*cri.ListContainersResponse, error) {
	return &cri.ListContainersResponse{Containers: []*cri.Container{{Id: "c",
		PodSandboxId: q.GetFilter().GetPodSandboxId()}}}, nil
}

func (criServer) ContainerStatus(_ context.Context, q *cri.ContainerStatusRequest) (*cri.ContainerStatusResponse,
	error) {
	return &cri.ContainerStatusResponse{Status: &cri.ContainerStatus{Id: q.GetContainerId(), ExitCode: 3}}, nil
}

func (criServer) StopContainer(_ context.Context, q *cri.StopContainerRequest) (*cri.StopContainerResponse, error) {
	return nil, fmt.Errorf("%s has %d seconds", q.GetContainerId(), q.GetTimeout())
}

// serveCRI serves the fake runtime until the test ends.
func serveCRI(t *testing.T, listener net.Listener) {
	t.Helper()
	s := grpc.NewServer()
	cri.RegisterRuntimeServiceServer(s, criServer{})
	served := make(chan error, 1)
	go func() { served <- s.Serve(listener) }()
	t.Cleanup(func() {
		s.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}

func TestLocalCRI(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "cri.sock")
	endpoint := "unix://" + socket
	l := &container.Local{InUse: func() string { return endpoint }}
	defer l.Close()
	if _, err := l.Version(t.Context(), "tcp://10.0.0.1:1"); err == nil {
		t.Error("a TCP endpoint was accepted")
	}
	want := "the container runtime at " + endpoint + ": dial unix " + socket + ": connect: no such file or directory"
	if _, err := l.Version(t.Context(), endpoint); err == nil || err.Error() != want {
		t.Errorf("without a runtime: got %v; want %s", err, want)
	}

	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	serveCRI(t, listener)
	version, err := l.Version(t.Context(), endpoint)
	for err != nil && t.Context().Err() == nil { // the client reconnects on its own
		version, err = l.Version(t.Context(), endpoint)
	}

	if version != "containerd v2.4.2" {
		t.Errorf("got version %q", version)
	}
	if pods, err := l.Pods(t.Context(), map[string]string{"a": "b"}); err != nil || len(pods) != 1 ||
		pods[0].GetLabels()["a"] != "b" {
		t.Errorf("got Pods %v, %v", pods, err)
	}

	for pod, want := range map[string]string{"p": "/var/run/netns/cni-1", "on the host's": ""} {
		if got, err := l.Network(t.Context(), pod); err != nil || got != want {
			t.Errorf("network namespace of Pod %s: got %q, %v", pod, got, err)
		}
	}

	if list, err := l.Containers(t.Context(), "p"); err != nil || len(list) != 1 ||
		list[0].GetPodSandboxId() != "p" {
		t.Errorf("got containers %v, %v", list, err)
	}
	if c, err := l.Container(t.Context(), "c"); err != nil || c.GetId() != "c" || c.GetExitCode() != 3 {
		t.Errorf("got container %v, %v", c, err)
	}
	if err := l.StopContainer(t.Context(), "c", 30*time.Second); err == nil ||
		err.Error() != "the container runtime at "+endpoint+": c has 30 seconds" {
		t.Errorf("StopContainer returned %v", err)
	}
}

// slowListener simulates a runtime that is slow to complete the handshake.
type slowListener struct {
	net.Listener
	wait time.Duration
}

func (l slowListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	time.Sleep(l.wait)
	return c, err
}

// On a busy machine, a runtime's handshake can take longer than the reconnect delay.
func TestLocalCRIWaitsForASlowRuntime(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "cri.sock")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	serveCRI(t, slowListener{listener, 600 * time.Millisecond})
	l := &container.Local{InUse: func() string { return "unix://" + socket }}
	defer l.Close()
	if _, err := l.Version(t.Context(), resource.RuntimeInUse); err != nil {
		t.Error(err)
	}
}
