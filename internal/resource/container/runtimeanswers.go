package container

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/resource"
)

// RuntimeAnswers checks that the container runtime responds to CRI requests, as the kubelet would send them.
type RuntimeAnswers struct {
	// Name is the runtime's name: "containerd".
	Name string `json:"name"`
	// Socket is the runtime's endpoint: "unix:///run/containerd/containerd.sock".
	Socket string `json:"socket"`
}

// ID identifies the check by the runtime's name.
func (p RuntimeAnswers) ID() resource.ID { return resource.ID{Kind: "runtime-answers", Name: p.Name} }

// Check requests the runtime's version and waits at most 5 s. The runtime may be starting, so no failure is treated as
// permanent.
func (p RuntimeAnswers) Check(ctx context.Context, env *resource.Env) (string, error) {
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	_, err := env.CRI.Version(limited, p.Socket)
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case limited.Err() != nil:
		return fmt.Sprintf("%s did not respond within %v", p.Name, resource.AnswerTime), nil
	case err != nil:
		return err.Error(), nil
	}
	return "", nil
}
