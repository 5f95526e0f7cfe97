# Prometheus alerting rules. The chart adds a runbook_url to each alert. Other programs, such as the etcd of a control
# plane, export metrics with the same names, so the rules join on etcdlike_build_info (members) or
# etcdlike_operator_watch_silence_seconds (operator). `npm run docs` writes the thresholds and explanations of
# node/common/alerts.ts into this file.
groups:
  - name: etcdlike
    rules:
      - alert: EtcdlikeQuorumLost
        expr: "max by (namespace, cluster, reason) (etcdlike_cluster_condition{condition=\"Available\", reason=~\"QuorumLost\"}) == 0"
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.cluster }} has lost quorum"
          description: "Too few voting members respond. Writes and linearizable reads fail until a majority is back."
      - alert: EtcdlikeMemberWithoutLeader
        expr: "etcd_server_has_leader == 0 and on (namespace, pod) etcdlike_build_info"
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Member {{ $labels.namespace }}/{{ $labels.pod }} has no leader"
          description: "The member has had no leader for a minute. It is partitioned from its peers, or the cluster has lost quorum."
      - alert: EtcdlikeMembersMissing
        expr: "max by (namespace, cluster) (etcdlike_cluster_desired_members) > max by (namespace, cluster) (etcdlike_cluster_healthy_members) unless on (namespace, cluster) etcdlike_cluster_condition{condition=\"Progressing\", reason=\"MigrationPaused\"}"
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.cluster }} has too few healthy members"
          description: "Fewer members than spec.replicas have been healthy for 15 minutes. The cluster tolerates fewer failures than it should."
      - alert: EtcdlikeAlarm
        expr: "max by (namespace, cluster, reason) (etcdlike_cluster_condition{condition=\"Degraded\", reason=~\"Alarm.*\"}) == 1"
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.cluster }} has an active alarm"
          description: "The Degraded condition has the reason {{ $labels.reason }}."
      - alert: EtcdlikeDatabaseNearQuota
        expr: "etcd_mvcc_db_total_size_in_bytes / (etcd_server_quota_backend_bytes > 0) > 0.85 and on (namespace, pod) etcdlike_build_info unless on (namespace, pod) (etcdlike_near_quota_steps_total and on (namespace, pod) etcd_mvcc_db_total_size_in_use_in_bytes <= 0.85 * etcd_server_quota_backend_bytes)"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The database of member {{ $labels.namespace }}/{{ $labels.pod }} is near its quota"
          description: "The database uses {{ $value | humanizePercentage }} of its quota. At 100% the cluster rejects writes that add data."
      - alert: EtcdlikePrefixNearQuota
        expr: "max by (namespace, cluster, job, prefix, resource) (etcdlike_prefix_quota_used / (etcdlike_prefix_quota_limit > 0)) > 0.9"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The prefix {{ $labels.prefix }} of cluster {{ $labels.namespace }}/{{ $labels.cluster }} is near its quota"
          description: "It uses {{ $value | humanizePercentage }} of its {{ $labels.resource }}. At 100% the cluster rejects writes that would grow it."
      - alert: EtcdlikeSlowDisk
        expr: "histogram_quantile(0.99, sum by (namespace, cluster, pod, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m]))) > 0.5 and on (namespace, pod) etcdlike_build_info"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The disk of member {{ $labels.namespace }}/{{ $labels.pod }} is slow"
          description: "The p99 WAL fsync latency is {{ $value | humanizeDuration }}. Every write waits for an fsync."
      - alert: EtcdlikeWritesStalled
        expr: "max by (namespace, cluster, pod, stage) (etcdlike_write_stall_seconds) > 0"
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Writes are stalled on member {{ $labels.namespace }}/{{ $labels.pod }}"
          description: "They have waited in the stage {{ $labels.stage }} for {{ $value | humanizeDuration }}."
      - alert: EtcdlikeLeaderChanges
        expr: "increase(etcd_server_leader_changes_seen_total[15m]) > 4 and on (namespace, pod) etcdlike_build_info"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Member {{ $labels.namespace }}/{{ $labels.pod }} sees frequent leader changes"
          description: "The member saw {{ $value }} leader changes in 15 minutes. Writes pause during each election."
      - alert: EtcdlikeProposalsFail
        expr: "rate(etcd_server_proposals_failed_total[5m]) > 0.1 and on (namespace, pod) etcdlike_build_info"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Writes to member {{ $labels.namespace }}/{{ $labels.pod }} are failing"
          description: "{{ $value | humanize }} proposals per second are failing."
      - alert: EtcdlikeRequestsFail
        expr: "sum by (namespace, cluster, pod) (rate(grpc_server_handled_total{grpc_type=\"unary\", grpc_service=~\"etcdserverpb.(KV|Lease)\", grpc_code=~\"Unknown|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded\"}[5m])) / sum by (namespace, cluster, pod) (rate(grpc_server_handled_total{grpc_type=\"unary\", grpc_service=~\"etcdserverpb.(KV|Lease)\"}[5m])) > 0.05 and on (namespace, pod) etcdlike_build_info"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Requests to member {{ $labels.namespace }}/{{ $labels.pod }} are failing"
          description: "{{ $value | humanizePercentage }} of its key-value and lease requests fail."
      - alert: EtcdlikeRequestsSlow
        expr: "(histogram_quantile(0.99, sum by (namespace, cluster, pod, le) (rate(grpc_server_handling_seconds_bucket{grpc_type=\"unary\", grpc_service=~\"etcdserverpb.(KV|Lease)\", grpc_method!=\"Compact\"}[5m]))) > 0.5 or histogram_quantile(0.99, sum by (namespace, cluster, pod, le) (rate(etcd_server_range_duration_seconds_bucket[5m]))) > 0.5) and on (namespace, pod) etcdlike_build_info"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Requests to member {{ $labels.namespace }}/{{ $labels.pod }} are slow"
          description: "The p99 latency is {{ $value | humanizeDuration }}."
      - alert: EtcdlikeSettingsInvalid
        expr: "etcdlike_settings_files_valid == 0"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Member {{ $labels.namespace }}/{{ $labels.pod }} cannot load a settings file"
          description: "The member keeps its previous prefix quotas or leader priority."
      - alert: EtcdlikeAuditLinesDropped
        expr: "increase(etcdlike_audit_log_dropped_lines_total[10m]) > 0"
        labels:
          severity: warning
        annotations:
          summary: "Member {{ $labels.namespace }}/{{ $labels.pod }} has dropped audit log lines"
          description: "The destination of its audit log is too slow or has failed, or rejections exceed their limit."
      - alert: EtcdlikeOperationStuck
        expr: "max by (namespace, cluster, reason) (etcdlike_cluster_condition{condition=\"Progressing\", reason!~\"Idle|MigrationPaused\"}) == 0"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "An operation on cluster {{ $labels.namespace }}/{{ $labels.cluster }} is stuck"
          description: "The Progressing condition is False with the reason {{ $labels.reason }}. Its message gives the cause."
      - alert: EtcdlikeStorageNotReady
        expr: "max by (namespace, cluster, reason) (etcdlike_cluster_condition{condition=\"StorageReady\", reason=~\".*\"}) == 0 unless on (namespace, cluster) etcdlike_cluster_condition{condition=\"Progressing\", reason=\"MigrationPaused\"} unless on (namespace, cluster) etcdlike_cluster_desired_members == 0"
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The PVCs of cluster {{ $labels.namespace }}/{{ $labels.cluster }} do not match spec.storage"
          description: "The StorageReady condition has been False for 30 minutes with the reason {{ $labels.reason }}."
      - alert: EtcdlikeCertificateExpires
        expr: "min by (namespace, cluster, plane) (etcdlike_operator_certificate_expiry_timestamp_seconds) - time() < 432000"
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "A certificate of cluster {{ $labels.namespace }}/{{ $labels.cluster }} ({{ $labels.plane }}) expires soon"
          description: "The certificate expires in {{ $value | humanizeDuration }}. The operator normally renews the certificates that it issues much earlier."
      - alert: EtcdlikeOperatorDown
        expr: "group by (namespace) (last_over_time(etcdlike_operator_watch_silence_seconds[1h])) unless on (namespace) (leader_election_master_status == 1 and on (namespace, pod) etcdlike_operator_watch_silence_seconds) or on () absent(leader_election_master_status == 1 and on (namespace, pod) etcdlike_operator_watch_silence_seconds)"
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "No etcdlike operator{{ with $labels.namespace }} in namespace {{ . }}{{ end }} is the leader"
          description: "Clusters keep serving, but failed members are not replaced, clusters are not scaled and certificates are not renewed."
      - alert: EtcdlikeOperatorErrors
        expr: "sum by (namespace, pod) (increase(controller_runtime_reconcile_total{controller=\"etcdlikecluster\", result=\"error\"}[15m])) > 10"
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Reconciles of the etcdlike operator are failing"
          description: "{{ $value | humanize }} reconciles failed in 15 minutes."
      - alert: EtcdlikeOperatorBlind
        expr: "max by (namespace, pod, kind) (etcdlike_operator_watch_silence_seconds) > 300"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The etcdlike operator receives no watch events for {{ $labels.kind }}"
          description: "The API server has sent nothing on this watch for {{ $value | humanizeDuration }}. The operator restarts itself when it detects this."
      - alert: EtcdlikeSnapshotsMissing
        expr: "max by (namespace, schedule, cluster) (etcdlike_snapshot_schedule_last_run_timestamp_seconds) > max by (namespace, schedule, cluster) (etcdlike_snapshot_schedule_last_success_timestamp_seconds) unless on (namespace, cluster) etcdlike_cluster_desired_members == 0"
        for: 2h
        labels:
          severity: critical
        annotations:
          summary: "Schedule {{ $labels.namespace }}/{{ $labels.schedule }} is not storing snapshots"
          description: "A snapshot of cluster {{ $labels.cluster }} was due, and none has been stored for two hours."
      - alert: EtcdlikeSnapshotDamaged
        expr: "max by (namespace, snapshot, cluster) (etcdlike_snapshot_refuted) == 1"
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Snapshot {{ $labels.namespace }}/{{ $labels.snapshot }} is damaged"
          description: "This snapshot of cluster {{ $labels.cluster }} failed verification. The operator will not restore from it."
      - alert: EtcdlikeArchiveLagging
        expr: "max by (namespace, cluster) (etcdlike_cluster_archive_lag_seconds) > 120"
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The archive of {{ $labels.namespace }}/{{ $labels.cluster }} is falling behind"
          description: "The last {{ $value | humanizeDuration }} of writes could not be restored if the cluster lost its volumes."
      - alert: EtcdlikeArchiveGap
        expr: "time() - max by (namespace, cluster) (etcdlike_cluster_archive_last_gap_timestamp_seconds) < 21600"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The archive of {{ $labels.namespace }}/{{ $labels.cluster }} has a gap"
          description: "The archiver was interrupted for longer than the members' WALs reach back. The times in the gap cannot be restored."
      - alert: EtcdlikeArchiveNotRestorable
        expr: "min by (namespace, cluster) (etcdlike_cluster_archive_restorable) == 0"
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The archive of {{ $labels.namespace }}/{{ $labels.cluster }} cannot be restored"
          description: "A file is missing or damaged, the key does not fit, or the location belongs to another cluster. See the condition ArchiveReady."
      - alert: EtcdlikeArchiveDamaged
        expr: "time() - max by (namespace, cluster) (etcdlike_cluster_archive_last_damage_timestamp_seconds) < 21600"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The archive of {{ $labels.namespace }}/{{ $labels.cluster }} has lost files"
          description: "The archiver found missing or damaged files. The times that depend on them cannot be restored."
      - alert: EtcdlikeRehearsalFailed
        expr: "max by (namespace, cluster) (etcdlike_cluster_archive_rehearsal_failed) == 1"
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The archive of {{ $labels.namespace }}/{{ $labels.cluster }} failed its rehearsal"
          description: "The last scheduled restore of the archive failed, or its KV hash differed from the cluster's."
