# Tests of the alerts in the manual: promtool test rules test/e2e/testdata/alerts-test.yml
# The clock starts at 0, and each value lasts for 5 minutes.
rule_files: [../../../docs/monitoring/alerts.yml]
evaluation_interval: 5m

tests:
- name: a new cluster with daily backups has no alert before its first backup
  interval: 5m
  input_series:
  - {series: 'up{job="kube-scheduler", instance="cp1"}', values: 1x48}
  - {series: 'kubewright_collector_success{instance="cp1", collector="renewal"}', values: 1x48}
  - {series: 'kubewright_certificate_expiration_timestamp_seconds{instance="cp1", ca="false", path="a.crt"}', values: 31536000x48}
  - {series: 'kubewright_certificate_lifetime_seconds{instance="cp1", ca="false", path="a.crt"}', values: 31536000x48}
  - {series: 'kubewright_renewal_failed{instance="cp1"}', values: 0x48}
  - {series: 'kubewright_renewal_last_success_timestamp_seconds{instance="cp1"}', values: 0+300x48}
  - {series: 'kubewright_installed_differences{instance="cp1", essential="true"}', values: 0x48}
  - {series: 'kubewright_installed_differences{instance="cp1", essential="false"}', values: 0x48}
  - {series: 'kubewright_rollout_unfinished{instance="cp1"}', values: 0x48}
  - {series: 'kubewright_rollout_stopped{instance="cp1"}', values: 0x48}
  - {series: 'kubewright_rollout_record_serial{instance="cp1"}', values: 0x48}
  - {series: 'kubewright_reboot_unfinished{instance="cp1"}', values: 0x48}
  - {series: 'kubewright_reboot_record_serial{instance="cp1"}', values: 0x48}
  - {series: 'kubewright_backup_enabled{instance="cp1"}', values: 1x48}
  - {series: 'kubewright_backup_enabled_timestamp_seconds{instance="cp1"}', values: 0x48}
  - {series: 'kubewright_backup_interval_seconds{instance="cp1"}', values: 86400x48}
  - {series: 'kubewright_backup_stores{instance="cp1"}', values: 1x48}
  - {series: 'kubewright_backup_failed{instance="cp1"}', values: 0x48}
  - {series: 'kubewright_backup_etcd_inconsistent{instance="cp1"}', values: 0x48}
  - {series: 'kubewright_backup_last_success_timestamp_seconds{instance="cp1"}', values: 0x48}
  - {series: 'kubewright_backup_test_failed{instance="cp1"}', values: 0x48}
  - {series: 'kubewright_backup_test_last_success_timestamp_seconds{instance="cp1"}', values: 0x48}
  - {series: 'kubewright_backup_upload_failed{instance="cp1", store="s3"}', values: 0x48}
  - {series: 'kubewright_backup_upload_last_success_timestamp_seconds{instance="cp1", store="s3"}', values: 0x48}
  promql_expr_test:
  - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    eval_time: 4h
    exp_samples: []

- name: without any metrics, all but those of uploads are missing
  interval: 5m
  input_series:
  promql_expr_test:
  - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    eval_time: 10m
    exp_samples:
    - {labels: '{alertname="MetricMissing"}', value: 20}
    - {labels: '{alertname="NoTargets"}', value: 1}

- name: disabled backups need no metrics
  interval: 5m
  input_series:
  - {series: 'kubewright_backup_enabled{instance="cp1"}', values: 0x4}
  promql_expr_test:
  - expr: count by (alertname, instance) (ALERTS{alertstate="firing", alertname=~"MetricMissing"})
    eval_time: 10m
    exp_samples:
    - {labels: '{alertname="MetricMissing"}', value: 11}

- name: a store needs the metrics of uploads
  interval: 5m
  input_series:
  - {series: 'kubewright_backup_stores{instance="cp1"}', values: 0x3 1x3}
  promql_expr_test:
  - expr: &firing count by (alertname, instance) (ALERTS{alertstate="firing", alertname=~"MetricMissing"})
    eval_time: 10m
    exp_samples:
    - {labels: '{alertname="MetricMissing"}', value: 19}
  - expr: *firing
    eval_time: 30m
    exp_samples:
    - {labels: '{alertname="MetricMissing"}', value: 21}

- name: failures fire until the next success
  interval: 5m
  input_series:
  - {series: 'kubewright_backup_failed{instance="cp1"}', values: 1x2 0x2}
  - {series: 'kubewright_backup_etcd_inconsistent{instance="cp1"}', values: 1x2 0x2}
  - {series: 'kubewright_backup_test_failed{instance="cp1"}', values: 1x2 0x2}
  - {series: 'kubewright_backup_upload_failed{instance="cp1", store="s3"}', values: 1x2 0x2}
  - {series: 'kubewright_collector_success{instance="cp1", collector="backups"}', values: 0x2 1x2}
  - {series: 'up{job="kubewright", instance="e1"}', values: 0x2 1x2}
  promql_expr_test:
  - expr: &firing count by (alertname, instance) (ALERTS{alertstate="firing", alertname=~".*Failed|EtcdInconsistent|RecordUnreadable|ComponentDown"})
    eval_time: 10m
    exp_samples:
    - {labels: '{alertname="BackupFailed", instance="cp1"}', value: 1}
    - {labels: '{alertname="EtcdInconsistent", instance="cp1"}', value: 1}
    - {labels: '{alertname="RestoreTestFailed", instance="cp1"}', value: 1}
    - {labels: '{alertname="BackupUploadFailed", instance="cp1"}', value: 1}
    - {labels: '{alertname="RecordUnreadable", instance="cp1"}', value: 1}
    - {labels: '{alertname="ComponentDown", instance="e1"}', value: 1}
  - expr: *firing
    eval_time: 20m
    exp_samples: []

- name: differences from the records fire if they outlast a run, until they are repaired
  interval: 5m
  input_series:
  - {series: 'kubewright_installed_differences{instance="cp1", essential="true"}', values: 1x14 0x2}
  - {series: 'kubewright_installed_differences{instance="cp2", essential="false"}', values: 2x14 0x2}
  - {series: 'kubewright_installed_differences{instance="cp3", essential="true"}', values: 1x2 0x14}
  promql_expr_test:
  - expr: &firing count by (alertname, instance) (ALERTS{alertstate="firing", alertname=~"InstallationDamaged|ConfigurationDrift"})
    eval_time: 10m
    exp_samples: []
  - expr: *firing
    eval_time: 15m
    exp_samples:
    - {labels: '{alertname="InstallationDamaged", instance="cp1"}', value: 1}
  - expr: *firing
    eval_time: 1h
    exp_samples:
    - {labels: '{alertname="InstallationDamaged", instance="cp1"}', value: 1}
    - {labels: '{alertname="ConfigurationDrift", instance="cp2"}', value: 1}
  - expr: *firing
    eval_time: 80m
    exp_samples: []

- name: the newest backup of any host counts, and a new host does not restart the count
  interval: 5m
  input_series:
  - {series: 'kubewright_backup_interval_seconds{instance="cp1"}', values: 3600x72}
  - {series: 'kubewright_backup_enabled_timestamp_seconds{instance="cp1"}', values: 0x72}
  - {series: 'kubewright_backup_last_success_timestamp_seconds{instance="cp1"}', values: 60x72}
  - {series: 'kubewright_backup_last_success_timestamp_seconds{instance="cp2"}', values: 3600x72}
  - {series: 'kubewright_backup_last_success_timestamp_seconds{instance="cp3"}', values: 0x72}
  - {series: 'kubewright_backup_enabled_timestamp_seconds{instance="cp3"}', values: 0+300x72}
  promql_expr_test:
  - expr: &firing count by (alertname, instance) (ALERTS{alertstate="firing", alertname=~"BackupOverdue"})
    eval_time: 3h15m
    exp_samples: []
  - expr: *firing
    eval_time: 3h30m
    exp_samples:
    - {labels: '{alertname="BackupOverdue"}', value: 1}

- name: the first backup and the first test never happen
  interval: 5m
  input_series:
  - {series: 'kubewright_backup_interval_seconds{instance="cp1"}', values: 3600x72}
  - {series: 'kubewright_backup_enabled_timestamp_seconds{instance="cp1"}', values: 0x2400}
  - {series: 'kubewright_backup_last_success_timestamp_seconds{instance="cp1"}', values: 0x72}
  - {series: 'kubewright_backup_test_last_success_timestamp_seconds{instance="cp1"}', values: 0x2400}
  promql_expr_test:
  - expr: &firing count by (alertname, instance) (ALERTS{alertstate="firing", alertname=~"BackupOverdue|RestoreTestOverdue"})
    eval_time: 2h15m
    exp_samples: []
  - expr: *firing
    eval_time: 2h30m
    exp_samples:
    - {labels: '{alertname="BackupOverdue"}', value: 1}
  - expr: *firing
    eval_time: 8d
    exp_samples: []
  - expr: *firing
    eval_time: 8d15m
    exp_samples:
    - {labels: '{alertname="RestoreTestOverdue"}', value: 1}

- name: restore tests stop
  interval: 5m
  input_series:
  - {series: 'kubewright_backup_enabled_timestamp_seconds{instance="cp1"}', values: 0x2400}
  - {series: 'kubewright_backup_test_last_success_timestamp_seconds{instance="cp1"}', values: 7200x2400}
  promql_expr_test:
  - expr: &firing count by (alertname, instance) (ALERTS{alertstate="firing", alertname=~"RestoreTestOverdue"})
    eval_time: 8d2h
    exp_samples: []
  - expr: *firing
    eval_time: 8d2h15m
    exp_samples:
    - {labels: '{alertname="RestoreTestOverdue"}', value: 1}

- name: each store needs a recent backup from any host
  interval: 5m
  input_series:
  - {series: 'kubewright_backup_interval_seconds{instance="cp1"}', values: 3600x72}
  - {series: 'kubewright_backup_enabled_timestamp_seconds{instance="cp1"}', values: 0x72}
  - {series: 'kubewright_backup_upload_last_success_timestamp_seconds{instance="cp1", store="good"}', values: 0x72}
  - {series: 'kubewright_backup_upload_last_success_timestamp_seconds{instance="cp2", store="good"}', values: 0+300x72}
  - {series: 'kubewright_backup_upload_last_success_timestamp_seconds{instance="cp1", store="bad"}', values: 3600x72}
  promql_expr_test:
  - expr: &firing count by (alertname, store) (ALERTS{alertstate="firing", alertname=~"BackupUploadOverdue"})
    eval_time: 4h
    exp_samples: []
  - expr: *firing
    eval_time: 4h30m
    exp_samples:
    - {labels: '{alertname="BackupUploadOverdue", store="bad"}', value: 1}

- name: expiry depends on the lifetime
  interval: 5m
  input_series:
  - {series: 'kubewright_certificate_expiration_timestamp_seconds{ca="false", path="year-29d"}', values: 2505600x2}
  - {series: 'kubewright_certificate_lifetime_seconds{ca="false", path="year-29d"}', values: 31536000x2}
  - {series: 'kubewright_certificate_expiration_timestamp_seconds{ca="false", path="year-31d"}', values: 2678400x2}
  - {series: 'kubewright_certificate_lifetime_seconds{ca="false", path="year-31d"}', values: 31536000x2}
  - {series: 'kubewright_certificate_expiration_timestamp_seconds{ca="false", path="day-2h"}', values: 7200x2}
  - {series: 'kubewright_certificate_lifetime_seconds{ca="false", path="day-2h"}', values: 86400x2}
  - {series: 'kubewright_certificate_expiration_timestamp_seconds{ca="false", path="day-7h"}', values: 25200x2}
  - {series: 'kubewright_certificate_lifetime_seconds{ca="false", path="day-7h"}', values: 86400x2}
  - {series: 'kubewright_certificate_expiration_timestamp_seconds{ca="false", path="expired"}', values: 0x2}
  - {series: 'kubewright_certificate_lifetime_seconds{ca="false", path="expired"}', values: 31536000x2}
  - {series: 'kubewright_certificate_expiration_timestamp_seconds{ca="true", path="ca-89d"}', values: 7689600x2}
  - {series: 'kubewright_certificate_lifetime_seconds{ca="true", path="ca-89d"}', values: 315360000x2}
  - {series: 'kubewright_certificate_expiration_timestamp_seconds{ca="true", path="ca-91d"}', values: 7862400x2}
  - {series: 'kubewright_certificate_lifetime_seconds{ca="true", path="ca-91d"}', values: 315360000x2}
  promql_expr_test:
  - expr: count by (alertname, path) (ALERTS{alertstate="firing", alertname=~".*Expiring"})
    eval_time: 10m
    exp_samples:
    - {labels: '{alertname="CertificateExpiring", path="year-29d"}', value: 1}
    - {labels: '{alertname="CertificateExpiring", path="day-2h"}', value: 1}
    - {labels: '{alertname="CertificateExpiring", path="expired"}', value: 1}
    - {labels: '{alertname="CAExpiring", path="ca-89d"}', value: 1}

- name: renewal fails once, keeps failing, or falls silent
  interval: 5m
  input_series:
  - {series: 'kubewright_renewal_failed{instance="once"}', values: 1x2 0x24}
  - {series: 'kubewright_renewal_failed{instance="failing"}', values: 1x24}
  - {series: 'kubewright_renewal_last_success_timestamp_seconds{instance="silent"}', values: 60x24}
  promql_expr_test:
  - expr: &firing count by (alertname, instance) (ALERTS{alertstate="firing", alertname=~"RenewalFailing"})
    eval_time: 15m
    exp_samples: []
  - expr: *firing
    eval_time: 30m
    exp_samples:
    - {labels: '{alertname="RenewalFailing", instance="failing"}', value: 1}
  - expr: *firing
    eval_time: 90m
    exp_samples:
    - {labels: '{alertname="RenewalFailing", instance="failing"}', value: 1}
    - {labels: '{alertname="RenewalFailing", instance="silent"}', value: 1}

- name: a rolling reboot makes progress for three hours, and is then interrupted
  interval: 5m
  input_series:
  - {series: 'kubewright_rollout_unfinished{instance="cp1"}', values: 1x72}
  - {series: 'kubewright_rollout_stopped{instance="cp1"}', values: 0x72}
  - {series: 'kubewright_rollout_record_serial{instance="cp1"}', values: 0+1x36 36x36}
  - {series: 'kubewright_reboot_unfinished{instance="cp1"}', values: 1x72}
  - {series: 'kubewright_reboot_record_serial{instance="cp1"}', values: 1x72}
  promql_expr_test:
  - expr: &firing count by (alertname, instance) (ALERTS{alertstate="firing", alertname=~"Rollout.*|Reboot.*"})
    eval_time: 4h
    exp_samples: []
  - expr: *firing
    eval_time: 4h30m
    exp_samples:
    - {labels: '{alertname="RolloutUnfinished"}', value: 1}
  - expr: *firing
    eval_time: 5h30m
    exp_samples:
    - {labels: '{alertname="RolloutUnfinished"}', value: 1}
    - {labels: '{alertname="RebootUnfinished"}', value: 1}

- name: a stopped rollout has one alert
  interval: 5m
  input_series:
  - {series: 'kubewright_rollout_unfinished{instance="cp1"}', values: 1x24}
  - {series: 'kubewright_rollout_stopped{instance="cp1"}', values: 1x24}
  - {series: 'kubewright_rollout_record_serial{instance="cp1"}', values: 5x24}
  promql_expr_test:
  - expr: &firing count by (alertname, instance) (ALERTS{alertstate="firing", alertname=~"Rollout.*|Reboot.*"})
    eval_time: 10m
    exp_samples:
    - {labels: '{alertname="RolloutStopped"}', value: 1}
  - expr: *firing
    eval_time: 2h
    exp_samples:
    - {labels: '{alertname="RolloutStopped"}', value: 1}

- name: a host has missed the end of a rollout and of a reboot
  interval: 5m
  input_series:
  - {series: 'kubewright_rollout_unfinished{instance="missed"}', values: 1x36}
  - {series: 'kubewright_rollout_stopped{instance="missed"}', values: 1x36}
  - {series: 'kubewright_reboot_unfinished{instance="missed"}', values: 1x36}
  - {series: 'kubewright_rollout_record_serial{instance="missed"}', values: 5x36}
  - {series: 'kubewright_reboot_record_serial{instance="missed"}', values: 2x36}
  - {series: 'kubewright_rollout_unfinished{instance="cp2"}', values: 0x36}
  - {series: 'kubewright_rollout_stopped{instance="cp2"}', values: 0x36}
  - {series: 'kubewright_reboot_unfinished{instance="cp2"}', values: 0x36}
  - {series: 'kubewright_rollout_record_serial{instance="cp2"}', values: 6x36}
  - {series: 'kubewright_reboot_record_serial{instance="cp2"}', values: 2x36}
  promql_expr_test:
  - expr: count by (alertname, instance) (ALERTS{alertstate="firing", alertname=~"Rollout.*|Reboot.*"})
    eval_time: 3h
    exp_samples: []

- name: the alerts of components
  interval: 5m
  input_series:
  - {series: 'up{job="kube-scheduler"}', values: 1x6}
  - {series: 'etcd_server_has_leader', values: 0x6}
  - {series: 'etcd_mvcc_db_total_size_in_bytes', values: 81x6}
  - {series: 'etcd_server_quota_backend_bytes', values: 100x6}
  - {series: 'etcd_server_leader_changes_seen_total', values: 0+2x6}
  - {series: 'leader_election_master_status{job="kube-scheduler"}', values: 0x6}
  - {series: 'scheduler_pending_pods{queue="unschedulable"}', values: 1x6}
  - {series: 'workqueue_depth{job="kube-controller-manager"}', values: 101x6}
  - {series: 'kubeproxy_sync_proxy_rules_last_queued_timestamp_seconds', values: 100x6}
  - {series: 'kubeproxy_sync_proxy_rules_last_timestamp_seconds', values: 0x6}
  - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{le="1"}', values: 0x6}
  - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"}', values: 0+100x6}
  promql_expr_test:
  - expr: count by (alertname, instance) (ALERTS{alertstate="firing", alertname=~"Etcd.*|No.*|Pods.*|Controller.*|KubeProxy.*"})
    eval_time: 30m
    exp_samples:
    - {labels: '{alertname="EtcdNoLeader"}', value: 1}
    - {labels: '{alertname="EtcdLeaderChanges"}', value: 1}
    - {labels: '{alertname="EtcdNearQuota"}', value: 1}
    - {labels: '{alertname="EtcdSlowDisk"}', value: 1}
    - {labels: '{alertname="NoLeader"}', value: 1}
    - {labels: '{alertname="PodsUnschedulable"}', value: 1}
    - {labels: '{alertname="ControllerBacklog"}', value: 1}
    - {labels: '{alertname="KubeProxyStale"}', value: 1}
