# Prometheus alerting rules. The chart adds a selector for its release to each metric, and a runbook_url to each alert.
# Any one archiver is enough, so the rules on the archive's state take the best value of all. `npm run docs` writes the
# thresholds of node/common/alerts.ts into this file.
groups:
  - name: etcdlike-archive
    rules:
      - alert: EtcdArchiveLagging
        expr: "min by (namespace, archive) (etcdlike_archive_lag_seconds) > 120"
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The etcd archive {{ $labels.namespace }}/{{ $labels.archive }} is falling behind"
          description: "No archiver has stored the last {{ $value | humanizeDuration }} of writes."
      - alert: EtcdArchiveGap
        expr: "time() - max by (namespace, archive) (etcdlike_archive_last_gap_timestamp_seconds) < 21600"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The etcd archive {{ $labels.namespace }}/{{ $labels.archive }} has a gap"
          description: "No archiver found the next entries in its member's WAL. The times in the gap cannot be restored."
      - alert: EtcdArchiveNotRestorable
        expr: "max by (namespace, archive) (etcdlike_archive_restorable) == 0"
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The etcd archive {{ $labels.namespace }}/{{ $labels.archive }} cannot be restored"
          description: "The first base snapshot is not stored yet, a file is missing or damaged, or the location belongs to another cluster."
      - alert: EtcdArchiveDamaged
        expr: "time() - max by (namespace, archive) (etcdlike_archive_last_damage_timestamp_seconds) < 21600"
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The etcd archive {{ $labels.namespace }}/{{ $labels.archive }} has lost files"
          description: "An archiver found missing or damaged files. The times that depend on them cannot be restored."
      - alert: EtcdArchiveUnknownEntry
        expr: "max by (namespace, archive) (etcdlike_archive_unknown_entry) == 1"
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The etcd archive {{ $labels.namespace }}/{{ $labels.archive }} has stopped at an unknown entry"
          description: "etcd has written an entry that this release of etcdlike does not understand. Later writes are not archived."
      - alert: EtcdArchiveOtherHistory
        expr: "max by (namespace, archive, node) (etcdlike_archive_foreign_cluster) == 1"
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The etcd member on {{ $labels.node }} does not continue its archive"
          description: "The member's timeline differs from the archived one, so its writes are not archived."
      - alert: EtcdArchiversDown
        expr: "absent(up == 1)"
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "No archiver of etcd is running"
          description: "Prometheus reaches no archiver. Writes are kept only as long as etcd's WAL has them."
      - alert: EtcdArchiverDown
        expr: "max by (namespace, archive, node) (up) == 0"
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The etcd archiver on {{ $labels.node }} is down"
          description: "Any one archiver is enough, but the archive tolerates fewer failures than it should."
      - alert: EtcdArchiverFailing
        expr: "max by (namespace, archive, node) (etcdlike_archive_failures) > 0"
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The etcd archiver on {{ $labels.node }} keeps failing"
          description: "It cannot reach its member or the storage, or store a base snapshot. The other archivers may hide that."
      - alert: EtcdArchiveRehearsalFailed
        expr: "kube_cronjob_status_last_schedule_time unless kube_cronjob_status_last_successful_time >= kube_cronjob_status_last_schedule_time unless kube_cronjob_status_active > 0"
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The etcd archive failed its rehearsal {{ $labels.namespace }}/{{ $labels.cronjob }}"
          description: "The last scheduled restore of the archive failed, or its KV hash differed from etcd's."
