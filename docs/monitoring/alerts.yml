groups:
- name: kubewright
  rules:
  - alert: ComponentDown
    expr: up{job=~"etcd|etcd-events|kube-controller-manager|kube-scheduler|kube-proxy|node-local-dns"} == 0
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
