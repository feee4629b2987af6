package resource

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// Measure runs active tests of the host's disks and network.
type Measure interface {
	Sync(ctx context.Context, dir string, limit time.Duration) (measure.Syncs, error)
	Rooms(dirs ...string) ([]measure.Room, error)
	NoExec(dir string) bool
	Listeners() ([]measure.Listener, error)
	Server(at netip.AddrPort) (measure.Server, error)
	Connections(port uint16) ([]measure.Connection, error)
	NameServers(ctx context.Context, servers []string, name string, limit time.Duration) []measure.NameServer
	Resolves(ctx context.Context, name string) (bool, error)
	Paths(ctx context.Context, to []netip.Addr) []measure.Path
	Conflicts(ctx context.Context, own []netip.Addr, wait time.Duration) []measure.Conflict
	Reach(ctx context.Context, namespace string, targets []measure.Target) ([]measure.Reached, error)
	ListenTCP(namespace string, at netip.AddrPort) (*net.TCPListener, error)
	ListenUDP(at netip.AddrPort) error
	SendUDP(text string, to []netip.AddrPort)
	AwaitUDP(texts []string, limit time.Duration) (missing []string, err error)
}
