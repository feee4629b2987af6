package exporter

import (
	"context"
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

func backupsEnabled(enabled bool) gauge {
	return flag("backup_enabled", "Whether the cluster file enables backups.", enabled)
}

func readNoBackups(context.Context, *resource.Env) ([]gauge, error) {
	return []gauge{backupsEnabled(false)}, nil
}

func readBackups(ctx context.Context, env *resource.Env) ([]gauge, error) {
	gauges := []gauge{backupsEnabled(true)}
	found, err := etcdmember.BackupsReport{}.Look(ctx, env)
	if err != nil {
		return gauges, err
	}
	if found.Since.IsZero() {
		return gauges, errors.New(backup.SettingsPath + " is missing")
	}

	times := etcdmember.TimesOfBackups(found)
	gauges = append(gauges,
		timestamp("backup_enabled", "When backups were enabled on this host, or got their schedule.", found.Since),
		duration("backup_interval", "The longest time between two scheduled backups.", found.Every),
		gauge{name: "backup_stores", help: "The number of stores that receive copies.",
			value: float64(len(found.Stores))},
		timestamp("backup_last_success", "When the newest backup on this host was taken; 0 if there is none.",
			times.Newest),
		timestamp("backup_test_last_success", "When a backup on this host last passed a restore test; 0 if never.",
			times.LastTest))
	if found.RecordProblem != "" {
		return gauges, errors.New(found.RecordProblem)
	}
	return append(gauges, backupResults(found.Record)...), nil
}

func backupResults(r backup.Record) []gauge {
	gauges := []gauge{
		flag("backup_failed", "Whether this host's last backup failed.", r.Taken.Failed != ""),
		flag("backup_etcd_inconsistent", "Whether a backup on this host found that etcd members have different data.",
			r.Taken.Warning != ""),
		flag("backup_test_failed", "Whether this host's last restore test failed.", r.Tested.Failed != ""),
	}
	for name, run := range r.Stores {
		store := prometheus.Labels{"store": name}
		gauges = append(gauges,
			flag("backup_upload_failed", "Whether this host's last upload failed.", run.Failed != "").with(store),
			timestamp("backup_upload_last_success",
				"When this host last uploaded a backup, or found that of another host in the store; 0 if never.",
				run.LastSuccess()).with(store))
	}
	return gauges
}
