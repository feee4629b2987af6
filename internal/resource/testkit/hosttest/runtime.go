package hosttest

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// Runtime holds the responses of a fake container runtime. It must not be modified after SetRuntime.
type Runtime struct {
	Pods []*cri.PodSandbox
	// Networks maps the IDs of Pods that have their own network namespace to the path of that namespace.
	Networks map[string]string
	// Addresses maps the IDs of the same Pods to their IP addresses.
	Addresses map[string][]netip.Addr
	// Containers lists all containers. PodSandboxId assigns each to its Pod.
	Containers []*cri.Container
	// Ended maps container IDs to their status.
	Ended map[string]*cri.ContainerStatus
	// Images lists the names of the images.
	Images []string
	// Handlers lists the names of the runtime handlers.
	Handlers []string
	// Refuses, if not nil, is returned by every call.
	Refuses error
}

// SetRuntime installs a container runtime. A nil runtime removes it.
func (m *Machine) SetRuntime(r *Runtime) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.runtime = r
}

// runtimes implements resource.CRI with the runtime from SetRuntime, at any endpoint.
type runtimes struct{ m *Machine }

func (r runtimes) at(ctx context.Context) (*Runtime, error) {
	r.m.mu.Lock()
	defer r.m.mu.Unlock()
	at := r.m.runtime
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case at == nil:
		return nil, errors.New("the container runtime: no such file or directory")
	}
	return at, at.Refuses
}

func (r runtimes) Version(ctx context.Context, _ string) (string, error) {
	if _, err := r.at(ctx); err != nil {
		return "", err
	}
	return "fake v1", nil
}

func (r runtimes) Images(ctx context.Context) ([]string, error) {
	at, err := r.at(ctx)
	if err != nil {
		return nil, err
	}
	return at.Images, nil
}

func (r runtimes) Handlers(ctx context.Context) ([]string, error) {
	at, err := r.at(ctx)
	if err != nil {
		return nil, err
	}
	return at.Handlers, nil
}

func (runtimes) ImageDigests(context.Context) ([]string, error) { return nil, nil }

func (runtimes) Pull(context.Context, string) error { return errors.ErrUnsupported }

func (r runtimes) Pods(ctx context.Context, labels map[string]string) ([]*cri.PodSandbox, error) {
	at, err := r.at(ctx)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(at.Pods), func(p *cri.PodSandbox) bool {
		for name, value := range labels {
			if p.GetLabels()[name] != value {
				return true
			}
		}
		return false
	}), nil
}

func (r runtimes) Network(ctx context.Context, pod string) (string, error) {
	at, err := r.at(ctx)
	if err != nil {
		return "", err
	}
	return at.Networks[pod], nil
}

func (r runtimes) Addresses(ctx context.Context, pod string) ([]netip.Addr, error) {
	at, err := r.at(ctx)
	if err != nil {
		return nil, err
	}
	return at.Addresses[pod], nil
}

func (r runtimes) Containers(ctx context.Context, pod string) ([]*cri.Container, error) {
	at, err := r.at(ctx)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(at.Containers), func(c *cri.Container) bool {
		return c.GetPodSandboxId() != pod
	}), nil
}

func (r runtimes) Container(ctx context.Context, container string) (*cri.ContainerStatus, error) {
	at, err := r.at(ctx)
	if err != nil {
		return nil, err
	}
	if s := at.Ended[container]; s != nil {
		return s, nil
	}
	return nil, fmt.Errorf("the container runtime: container %s: not found", container)
}

func (r runtimes) StopContainer(ctx context.Context, container string, _ time.Duration) error {
	if _, err := r.at(ctx); err != nil {
		return err
	}
	return r.m.before("stop container %s", container)
}

func (r runtimes) StopPod(ctx context.Context, pod string) error {
	if _, err := r.at(ctx); err != nil {
		return err
	}
	return r.m.before("stop pod %s", pod)
}
