package etcdmember

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/docker/go-units"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/resource"
)

// Defragmented compacts and defragments the host's etcd member if the NOSPACE alarm is raised and the database is close
// to its quota. Without the alarm, it does nothing.
type Defragmented struct {
	Report
	// DataDir is the member's data directory.
	DataDir string `json:"dataDir"`
	// Quota is the member's quota in bytes at the time of Apply. If it is 0, the current quota is used.
	Quota int64 `json:"quota,omitempty"`
}

// fullPercent is the share of the quota that a database may use for the alarm to be disarmed. Above it, the alarm would
// return within a few compaction intervals.
const fullPercent = 90

func full(size, quota int64) bool { return size*100 > quota*fullPercent }

func formatUsage(size, quota int64) string {
	return units.BytesSize(float64(size)) + " of " + units.BytesSize(float64(quota))
}

// ID is the same on every host of one etcd cluster.
func (d Defragmented) ID() resource.ID {
	return resource.ID{Kind: "etcd-database", Name: etcdName(d.Client, "member")}
}

// status returns the member's status with the effective quota.
func (d Defragmented) status(ctx context.Context, env *resource.Env) (etcd.Status, error) {
	s, err := d.Look(ctx, env)
	if err == nil && s.ID == "" {
		err = resource.TransientError{Err: fmt.Errorf("querying etcd at %s: %s", d.URL, s.Unhealthy)}
	}
	s.Quota = cmp.Or(d.Quota, s.Quota)
	return s, err
}

// Observe records the database's usage as "full" if the alarm is raised and the usage is too high.
func (d Defragmented) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	s, err := d.status(ctx, env)
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	if slices.Contains(s.Alarms, etcd.NoSpace) && full(s.Size, s.Quota) {
		o.Values["full"] = formatUsage(s.Size, s.Quota)
	}
	return o, err
}

// Diff reports the compaction and defragmentation.
func (Defragmented) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("full") != "",
		resource.Change{What: "database", Old: o.Value("full"), New: "compacted and defragmented",
			Why: "the member is unavailable meanwhile", Disturbs: true})
}

// Apply compacts etcd's history and defragments the member. It requires all members to be healthy, and disk space for a
// copy of the database. It fails if the database is still nearly full afterwards.
func (d Defragmented) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	config, err := etcdCredentials(env, d.Client)
	if err != nil {
		return err
	}
	if _, err := (etcdServers{d.URL}).allHealthy(ctx, env, d.Client); err != nil {
		return fmt.Errorf("cannot defragment the member: %w", err)
	}

	env.ReportProgress("compacting")
	if err := etcd.Compact(ctx, config, d.URL); err != nil {
		return fmt.Errorf("compacting: %w; apply again", err)
	}

	status, err := d.status(ctx, env)
	if err != nil {
		return err
	}
	// Allow 10% extra, because the member keeps writing its log to the same disk.
	needed := status.InUse + status.InUse/10
	if err := resource.RequireDiskSpace(env, d.DataDir, needed, "defragmenting etcd"); err != nil {
		return err
	}

	// Check again, because compaction may have taken minutes.
	if _, err := (etcdServers{d.URL}).allHealthy(ctx, env, d.Client); err != nil {
		return fmt.Errorf("cannot defragment the member: %w", err)
	}
	env.ReportProgress("defragmenting")
	if err := etcd.Defragment(ctx, config, d.URL); err != nil {
		return fmt.Errorf("defragmenting: %w; the old database is intact. See the member's log, and apply again", err)
	}

	status, err = d.status(ctx, env)
	if err != nil {
		return err
	}
	if !full(status.Size, status.Quota) {
		return nil
	}
	return fmt.Errorf("etcd still rejects writes: live data alone takes %s, more than %d%% of the quota. Raise "+
		"etcd.quota (16Gi at most) or delete objects, which still works, and apply again. \"kubectl get --raw "+
		"/metrics | grep ^apiserver_resource_\" shows the number and size of objects by resource",
		formatUsage(status.Size, status.Quota), fullPercent)
}
