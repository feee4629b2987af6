package kernel

import (
	"context"
	"net/netip"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// SyncReport measures a disk's sync latency. Its result is a measure.Syncs.
type SyncReport struct {
	Dir string `json:"dir"` // a directory on the disk; it need not exist yet
	// Limit is the maximum duration of the measurement.
	Limit time.Duration `json:"limit"`
}

// ID identifies the report by its directory.
func (r SyncReport) ID() resource.ID { return resource.ID{Kind: "sync", Name: r.Dir} }

// Look runs the measurement, which writes to the disk.
func (r SyncReport) Look(ctx context.Context, env *resource.Env) (measure.Syncs, error) {
	return env.Measure.Sync(ctx, r.Dir, r.Limit)
}

// RoomReport reports the size and free space of file systems. Its result is a list of measure.Room.
type RoomReport struct {
	Dirs []string `json:"dirs"`
}

// ID returns the same ID on every host.
func (r RoomReport) ID() resource.ID { return resource.ID{Kind: "room", Name: "machine"} }

// Look queries the file systems that contain Dirs.
func (r RoomReport) Look(_ context.Context, env *resource.Env) ([]measure.Room, error) {
	return env.Measure.Rooms(r.Dirs...)
}

// ListenersReport lists the listening ports and their processes. Its result is a list of measure.Listener.
type ListenersReport struct{}

// ID returns the same ID on every host.
func (r ListenersReport) ID() resource.ID { return resource.ID{Kind: "listeners", Name: "machine"} }

// Look lists the listening sockets.
func (r ListenersReport) Look(_ context.Context, env *resource.Env) ([]measure.Listener, error) {
	return env.Measure.Listeners()
}

// NameServersReport checks that DNS servers respond. Its result is a list of measure.NameServer.
type NameServersReport struct {
	Servers []string `json:"servers"`
	// Name is the name to query. NXDOMAIN counts as a response.
	Name  string        `json:"name"`
	Limit time.Duration `json:"limit"`
}

// ID returns the same ID on every host.
func (r NameServersReport) ID() resource.ID {
	return resource.ID{Kind: "name-servers", Name: "machine"}
}

// Look queries the servers.
func (r NameServersReport) Look(ctx context.Context, env *resource.Env) ([]measure.NameServer, error) {
	return env.Measure.NameServers(ctx, r.Servers, r.Name, r.Limit), nil
}

// PathsReport probes the network paths to other machines. Its result is a list of measure.Path.
type PathsReport struct {
	To []netip.Addr `json:"to"`
}

// ID returns the same ID on every host.
func (r PathsReport) ID() resource.ID { return resource.ID{Kind: "paths", Name: "machine"} }

// Look sends the probes.
func (r PathsReport) Look(ctx context.Context, env *resource.Env) ([]measure.Path, error) {
	return env.Measure.Paths(ctx, r.To), nil
}

// ConflictsReport detects other machines that use this machine's addresses. Its result is a list of measure.Conflict.
type ConflictsReport struct {
	Own  []netip.Addr  `json:"own"`
	Wait time.Duration `json:"wait"`
}

// ID returns the same ID on every host.
func (r ConflictsReport) ID() resource.ID { return resource.ID{Kind: "conflicts", Name: "machine"} }

// Look probes for the addresses.
func (r ConflictsReport) Look(ctx context.Context, env *resource.Env) ([]measure.Conflict, error) {
	return env.Measure.Conflicts(ctx, r.Own, r.Wait), nil
}
