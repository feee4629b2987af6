package machines

import (
	"context"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
)

// Set lists the methods of machines.Set that commands call. That type exists only on Linux, but the commands exist on
// every workstation.
type Set interface {
	Name() string
	SSHConfig() string
	KnownHosts() string
	IdentityFile() string
	List() ([]machines.Status, error)
	Up(ctx context.Context, o machines.UpOptions) error
	Start(ctx context.Context, names ...string) error
	Stop(ctx context.Context, patience time.Duration, names ...string) error
	Restart(ctx context.Context, patience time.Duration, names ...string) error
	Kill(ctx context.Context, names ...string) error
	Reset(ctx context.Context, names ...string) error
	Down(ctx context.Context, names ...string) error
	Cut(ctx context.Context, name string, others ...string) error
	Heal(ctx context.Context, name string, others ...string) error
	Limit(ctx context.Context, rate int64, names ...string) error
	Supervise(ctx context.Context, name string) error
	Close()
}
