groups:
- name: kubewright
  rules:
  - alert: ComponentDown
    expr: up{job=~"etcd|etcd-events|kube-controller-manager|kube-scheduler|kube-proxy|node-local-dns|kubewright"} == 0
    for: 1m
    labels: {severity: warning}
    annotations: {summary: "{{ $labels.job }} on {{ $labels.instance }} is down, or Prometheus cannot read it"}
  - alert: NoTargets
    expr: absent(up{job="kube-scheduler"})
    for: 5m
    labels: {severity: critical}
    annotations: {summary: "Prometheus gets no targets from any control plane"}
  - alert: EtcdNoLeader
    expr: etcd_server_has_leader == 0
    for: 1m
    labels: {severity: critical}
    annotations: {summary: "{{ $labels.job }} on {{ $labels.instance }} has no leader"}
  - alert: EtcdLeaderChanges
    expr: increase(etcd_server_leader_changes_seen_total[15m]) > 3
    for: 5m
    labels: {severity: warning}
    annotations: {summary: "{{ $labels.job }} on {{ $labels.instance }} saw more than 3 elections in 15 minutes"}
  - alert: EtcdNearQuota
    expr: etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0.8
    for: 10m
    labels: {severity: critical}
    annotations: {summary: "{{ $labels.job }} on {{ $labels.instance }} has filled 80% of etcd.quota"}
  - alert: EtcdSlowDisk
    expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.5
    for: 10m
    labels: {severity: warning}
    annotations: {summary: "{{ $labels.job }} on {{ $labels.instance }} waits more than 500 ms for its disk"}
  - alert: NoLeader
    expr: max by (job) (leader_election_master_status{job=~"kube-controller-manager|kube-scheduler"}) == 0
    for: 2m
    labels: {severity: critical}
    annotations: {summary: "No {{ $labels.job }} is the leader"}
  - alert: PodsUnschedulable
    expr: sum(scheduler_pending_pods{queue="unschedulable"}) > 0
    for: 15m
    labels: {severity: warning}
    annotations: {summary: "{{ $value }} Pods fit on no node"}
  - alert: ControllerBacklog
    expr: workqueue_depth{job="kube-controller-manager"} > 100
    for: 15m
    labels: {severity: warning}
    annotations: {summary: "{{ $labels.job }} on {{ $labels.instance }} falls behind with {{ $labels.name }}"}
  - alert: KubeProxyStale
    expr: kubeproxy_sync_proxy_rules_last_queued_timestamp_seconds - kubeproxy_sync_proxy_rules_last_timestamp_seconds > 60
    for: 5m
    labels: {severity: warning}
    annotations: {summary: "{{ $labels.job }} on {{ $labels.instance }} does not apply changes of Services"}

# Backups, certificates and unfinished runs. MetricMissing fires for every metric that one of these alerts lacks.
- name: kubewright-operations
  rules:
  - alert: BackupFailed
    expr: kubewright_backup_failed == 1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "The last backup on {{ $labels.instance }} failed"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/operate/backups.md#when-backups-fail
  # One backup may be missed. Until the first one, the age counts from when backups were enabled.
  - alert: BackupOverdue
    expr: |
      time() - (
        max without (instance) (kubewright_backup_last_success_timestamp_seconds > 0)
        or min without (instance) (kubewright_backup_enabled_timestamp_seconds)
      ) > 2 * max without (instance) (kubewright_backup_interval_seconds) + 900
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "The cluster has had no backup for {{ $value | humanizeDuration }}"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/operate/backups.md#when-backups-fail
  - alert: BackupUploadFailed
    expr: kubewright_backup_upload_failed == 1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} cannot upload backups to the store {{ $labels.store }}"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/operate/backups.md#when-backups-fail
  # The delay gives a new store time for its first hourly backup.
  - alert: BackupUploadOverdue
    expr: |
      time() - max without (instance) (kubewright_backup_upload_last_success_timestamp_seconds)
        > ignoring (store) group_left () (2 * max without (instance) (kubewright_backup_interval_seconds) + 900)
      and ignoring (store)
      time() - min without (instance) (kubewright_backup_enabled_timestamp_seconds)
        > 2 * max without (instance) (kubewright_backup_interval_seconds) + 900
    for: 1h
    labels: {severity: critical}
    annotations:
      summary: "The store {{ $labels.store }} has no recent backup"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/operate/backups.md#when-backups-fail
  - alert: EtcdInconsistent
    expr: kubewright_backup_etcd_inconsistent == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "A backup on {{ $labels.instance }} found that etcd members have different data"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/troubleshooting.md#etcd-members-have-different-data
  - alert: RestoreTestFailed
    expr: kubewright_backup_test_failed == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "A backup failed its restore test on {{ $labels.instance }}"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/operate/backups.md#when-backups-fail
  - alert: RestoreTestOverdue
    expr: |
      time() - (
        max without (instance) (kubewright_backup_test_last_success_timestamp_seconds > 0)
        or min without (instance) (kubewright_backup_enabled_timestamp_seconds)
      ) > 8 * 86400
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "No backup has passed a restore test for {{ $value | humanizeDuration }}"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/operate/backups.md#when-backups-fail
  # Hosts and kubelets renew certificates before the last tenth of their lifetime.
  - alert: CertificateExpiring
    expr: |
      kubewright_certificate_expiration_timestamp_seconds{ca="false"} - time()
        < clamp_max(kubewright_certificate_lifetime_seconds / 10, 30 * 86400)
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.path }} on {{ $labels.instance }} has {{ $value | humanizeDuration }} left"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/operate/renewal.md#when-renewal-fails
  - alert: CAExpiring
    expr: |
      kubewright_certificate_expiration_timestamp_seconds{ca="true"} - time()
        < clamp_max(kubewright_certificate_lifetime_seconds / 10, 90 * 86400)
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "The CA in {{ $labels.path }} on {{ $labels.instance }} has {{ $value | humanizeDuration }} left"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/operate/certificates.md#rotate-cas-and-keys
  # The timer runs at least every 15 minutes.
  - alert: RenewalFailing
    expr: kubewright_renewal_failed == 1 or time() - kubewright_renewal_last_success_timestamp_seconds > 3600
    for: 20m
    labels: {severity: warning}
    annotations:
      summary: "Certificate renewal on {{ $labels.instance }} fails, or does not run"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/operate/renewal.md#when-renewal-fails
  # Only the newest copy of a record counts, because a host can miss a write.
  - alert: RolloutStopped
    expr: |
      min without (instance) (
        kubewright_rollout_stopped and
        kubewright_rollout_record_serial == ignoring (instance) group_left ()
          max without (instance) (kubewright_rollout_record_serial)
      ) == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "A change failed its test, and its rollout has stopped"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/troubleshooting.md#the-rollout-stopped
  # A running rollout or reboot changes the serial with each host.
  - alert: RolloutUnfinished
    expr: |
      min without (instance) (
        kubewright_rollout_unfinished and
        kubewright_rollout_record_serial == ignoring (instance) group_left ()
          max without (instance) (kubewright_rollout_record_serial)
      ) == 1
      and max without (instance) (changes(kubewright_rollout_record_serial[1h])) == 0
      unless max without (instance) (kubewright_rollout_stopped) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "A rollout is unfinished, and has made no progress for an hour"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/operate/monitoring.md#an-unfinished-run
  - alert: RebootUnfinished
    expr: |
      min without (instance) (
        kubewright_reboot_unfinished and
        kubewright_reboot_record_serial == ignoring (instance) group_left ()
          max without (instance) (kubewright_reboot_record_serial)
      ) == 1
      and max without (instance) (changes(kubewright_rollout_record_serial[1h])) == 0
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: "A rolling reboot is unfinished, and makes no progress"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/operate/monitoring.md#an-unfinished-run
  # The delay is longer than an apply takes to change a host.
  - alert: InstallationDamaged
    expr: kubewright_installed_differences{essential="true"} > 0
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: "A file or program that Pods need on {{ $labels.instance }} is missing or was changed"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/reference/checks.md#what-kubewright-installed
  - alert: ConfigurationDrift
    expr: kubewright_installed_differences{essential="false"} > 0
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} differs from what Kubewright installed"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/reference/checks.md#what-kubewright-installed
  - alert: RecordUnreadable
    expr: kubewright_collector_success == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} cannot read the state of {{ $labels.collector }}"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/operate/monitoring.md#missing-metrics
  - alert: MetricMissing
    expr: |
      label_replace(absent(kubewright_collector_success), "metric", "collector_success", "", "")
      or label_replace(absent(kubewright_backup_enabled), "metric", "backup_enabled", "", "")
      or label_replace(absent(kubewright_certificate_expiration_timestamp_seconds),
        "metric", "certificate_expiration_timestamp_seconds", "", "")
      or label_replace(absent(kubewright_certificate_lifetime_seconds),
        "metric", "certificate_lifetime_seconds", "", "")
      or label_replace(absent(kubewright_renewal_failed), "metric", "renewal_failed", "", "")
      or label_replace(absent(kubewright_renewal_last_success_timestamp_seconds),
        "metric", "renewal_last_success_timestamp_seconds", "", "")
      or label_replace(absent(kubewright_installed_differences), "metric", "installed_differences", "", "")
      or label_replace(absent(kubewright_rollout_unfinished), "metric", "rollout_unfinished", "", "")
      or label_replace(absent(kubewright_rollout_stopped), "metric", "rollout_stopped", "", "")
      or label_replace(absent(kubewright_rollout_record_serial), "metric", "rollout_record_serial", "", "")
      or label_replace(absent(kubewright_reboot_unfinished), "metric", "reboot_unfinished", "", "")
      or label_replace(absent(kubewright_reboot_record_serial), "metric", "reboot_record_serial", "", "")
      or (
        label_replace(absent(kubewright_backup_enabled_timestamp_seconds),
          "metric", "backup_enabled_timestamp_seconds", "", "")
        or label_replace(absent(kubewright_backup_interval_seconds), "metric", "backup_interval_seconds", "", "")
        or label_replace(absent(kubewright_backup_stores), "metric", "backup_stores", "", "")
        or label_replace(absent(kubewright_backup_failed), "metric", "backup_failed", "", "")
        or label_replace(absent(kubewright_backup_etcd_inconsistent), "metric", "backup_etcd_inconsistent", "", "")
        or label_replace(absent(kubewright_backup_last_success_timestamp_seconds),
          "metric", "backup_last_success_timestamp_seconds", "", "")
        or label_replace(absent(kubewright_backup_test_failed), "metric", "backup_test_failed", "", "")
        or label_replace(absent(kubewright_backup_test_last_success_timestamp_seconds),
          "metric", "backup_test_last_success_timestamp_seconds", "", "")
      ) unless on () max(kubewright_backup_enabled) == 0
      or (
        label_replace(absent(kubewright_backup_upload_failed), "metric", "backup_upload_failed", "", "")
        or label_replace(absent(kubewright_backup_upload_last_success_timestamp_seconds),
          "metric", "backup_upload_last_success_timestamp_seconds", "", "")
      ) and on () max(kubewright_backup_stores) > 0
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "No host reports {{ $labels.metric }}, so the alerts that need it cannot fire"
      runbook_url: https://github.com/kubewright/kubewright/blob/main/docs/operate/monitoring.md#missing-metrics
