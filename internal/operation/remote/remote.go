// Package remote gives users direct access to a cluster: it runs their commands on hosts, and finds a control plane
// node for their kubectl. It must not use an engine.Session, which waits for every host and keeps all of them
// connected. It takes no locks.
package remote

import (
	"context"
	"io"
	"io/fs"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/fleet"
)

// dial starts an agent that can obtain neither files nor keys.
func dial(ctx context.Context, connect fleet.Connect, h v1alpha1.Host) (*agent.Client, error) {
	stream, err := connect(ctx, h, func(string) {})
	if err != nil {
		return nil, err
	}
	return agent.Connect(ctx, h.Name, stream, noBlobs{}, nil)
}

type noBlobs struct{}

func (noBlobs) Open(string) (io.ReadCloser, error) { return nil, fs.ErrNotExist }

// describe returns the text of an error without the host's name in front.
func describe(h v1alpha1.Host, err error) string { return ssh.WhyUnreachable(h.Name, err).Cause() }
