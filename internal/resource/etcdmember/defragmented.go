package etcdmember

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/docker/go-units"

	"github.com/kubewright/kubewright/internal/etcd"
	"github.com/kubewright/kubewright/internal/resource"
)

// Defragmented is that the member on the machine is well below its quota while the alarm NOSPACE stands. Without the
// alarm it is left alone.
type Defragmented struct {
	Report
	// DataDir is where the member has its database.
	DataDir string `json:"dataDir"`
	// Quota is the one that it has by the time this is applied, in bytes; 0 for the one that it has now.
	Quota int64 `json:"quota,omitempty"`
}

// fullPercent is how much of the quota a database may take for the alarm to be disarmed. Above it the alarm would be
// back within a few compaction intervals.
const fullPercent = 90

func full(size, quota int64) bool { return size*100 > quota*fullPercent }

func share(size, quota int64) string {
	return units.BytesSize(float64(size)) + " of " + units.BytesSize(float64(quota))
}

// ID is the same on all machines, of one cluster of etcd.
func (d Defragmented) ID() resource.ID {
	return resource.ID{Kind: "etcd-database", Name: etcdName(d.Client, "member")}
}

// ask is how the member is, with the quota that counts.
func (d Defragmented) ask(ctx context.Context, env *resource.Env) (etcd.Status, error) {
	found, err := d.Look(ctx, env)
	s, _ := found.(etcd.Status)
	if err == nil && s.ID == "" {
		err = resource.TransientError{Err: fmt.Errorf("asking etcd at %s: %s", d.URL, s.Unhealthy)}
	}
	s.Quota = cmp.Or(d.Quota, s.Quota)
	return s, err
}

// Observe finds how "full" the database is, if that is too much.
func (d Defragmented) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	s, err := d.ask(ctx, env)
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	if slices.Contains(s.Alarms, etcd.NoSpace) && full(s.Size, s.Quota) {
		o.Values["full"] = share(s.Size, s.Quota)
	}
	return o, err
}

// Diff says what is done.
func (Defragmented) Diff(o resource.Observed) []resource.Change {
	if o.Value("full") == "" {
		return nil
	}
	return []resource.Change{{What: "database", Old: o.Value("full"), New: "compacted and defragmented",
		Why: "the member does not answer meanwhile", Disturbs: true}}
}

// Apply compacts, and defragments if all members are healthy and the disk has space for a copy of the database.
func (d Defragmented) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	config, err := etcdCredentials(env, d.Client)
	if err != nil {
		return err
	}
	if _, err := (etcdServers{d.URL}).allHealthy(ctx, env, d.Client); err != nil {
		return fmt.Errorf("the member is not defragmented: %w", err)
	}
	env.Tell("compacting")
	if err := etcd.Compact(ctx, config, d.URL); err != nil {
		return fmt.Errorf("compacting: %w; apply again", err)
	}
	s, err := d.ask(ctx, env)
	if err != nil {
		return err
	}
	// A tenth more, since the member goes on writing its log to the same disk.
	if err := resource.NeedRoom(env, d.DataDir, s.InUse+s.InUse/10, "defragmenting etcd"); err != nil {
		return err
	}
	// Again: compacting may have taken minutes.
	if _, err := (etcdServers{d.URL}).allHealthy(ctx, env, d.Client); err != nil {
		return fmt.Errorf("the member is not defragmented: %w", err)
	}
	env.Tell("defragmenting")
	if err := etcd.Defragment(ctx, config, d.URL); err != nil {
		return fmt.Errorf("defragmenting: %w; the old database is intact. See the member's log, and apply again", err)
	}
	if s, err = d.ask(ctx, env); err != nil || !full(s.Size, s.Quota) {
		return err
	}
	return fmt.Errorf("live data alone take %s, more than %d%% of the quota, so etcd still rejects writes. Raise "+
		"etcd.quota (16Gi at most) or delete objects, which still works, and apply again. \"kubectl get --raw "+
		"/metrics | grep ^apiserver_resource_\" shows the number and size of objects by resource",
		share(s.Size, s.Quota), fullPercent)
}
