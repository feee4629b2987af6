package etcdmember

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/resource"
)

// NoSpaceAlarmCleared disarms the NOSPACE alarm in the etcd cluster of the host's member. It never disarms any other
// alarm.
type NoSpaceAlarmCleared struct{ Report }

// ID is named after the alarm.
func (d NoSpaceAlarmCleared) ID() resource.ID {
	return resource.ID{Kind: "etcd-alarm", Name: etcdName(d.Client, etcd.NoSpace)}
}

// Observe records whether the alarm is "raised" (yes or no).
func (d NoSpaceAlarmCleared) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	s, err := Defragmented{Report: d.Report}.status(ctx, env)
	return resource.Observed{State: resource.Present,
		Values: map[string]string{"raised": resource.YesNo(slices.Contains(s.Alarms, etcd.NoSpace))}}, err
}

// Diff reports that the alarm is disarmed.
func (NoSpaceAlarmCleared) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("raised") == "yes", resource.Change{What: "alarm", Old: "raised", New: "disarmed",
		Why: fmt.Sprintf("once all members are below %d%% of the quota", fullPercent)})
}

// Apply disarms the NOSPACE alarm. It checks every member first, because a member that is still full would raise the
// alarm again on the next write.
func (d NoSpaceAlarmCleared) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	members, err := etcdServers{d.URL}.allHealthy(ctx, env, d.Client)
	if err != nil {
		return fmt.Errorf("cannot disarm the alarm: %w", err)
	}

	for _, name := range slices.Sorted(maps.Keys(members)) {
		if s := members[name]; full(s.Size, s.Quota) {
			return fmt.Errorf("cannot disarm the alarm: the database of %s takes %s, more than %d%% of its quota. "+
				"Apply again; if the member is not in the cluster file, run \"etcdctl defrag\" on it",
				name, formatUsage(s.Size, s.Quota), fullPercent)
		}
	}

	config, err := etcdCredentials(env, d.Client)
	if err != nil {
		return err
	}
	if err := etcd.DisarmNoSpace(ctx, config, d.URL); err != nil {
		return resource.TransientError{Err: fmt.Errorf("disarming the alarm: %w", err)}
	}
	return nil
}

// allHealthy waits until all voting members are healthy, and returns their status by name. It fails on the CORRUPT
// alarm, because the data of a corrupt cluster must not be rewritten.
func (s etcdServers) allHealthy(ctx context.Context, env *resource.Env, client string) (map[string]etcd.Status, error) {
	var members map[string]etcd.Status
	why, err := s.retry(ctx, env, client, etcdPatience,
		func(ctx context.Context, config *tls.Config, cluster membership) (string, error) {
			members = map[string]etcd.Status{}
			for _, m := range cluster.members {
				if m.Learner {
					continue
				}
				if len(m.ClientURLs) == 0 {
					return displayName(m) + " has not been started", nil
				}

				status, err := etcd.GetStatus(ctx, config, m.ClientURLs[0])
				switch {
				case slices.Contains(status.Alarms, etcd.Corrupt):
					return "", resource.BlockedError{
						Reason: "etcd has raised the CORRUPT alarm; see \"kubewright status\""}
				case err != nil:
					return fmt.Sprintf("member %s is unreachable: %v", m.Name, err), nil
				case status.Unhealthy != "":
					return fmt.Sprintf("member %s is unhealthy: %s", m.Name, status.Unhealthy), nil
				}
				members[m.Name] = status
			}
			return "", nil
		})
	if err == nil && why != "" {
		err = fmt.Errorf("%s. Restore the member, or remove its host from the cluster file, and apply again", why)
	}
	return members, err
}
