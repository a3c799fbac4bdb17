# Prometheus alert rules for RaftStore. docs/monitoring.md explains how to install them, and alerts.test.yml tests each one.
# A cluster is the set of targets with the same labels "namespace" and "job". Outside Kubernetes, "job" alone is enough.
groups:
  - name: raftstore
    rules:
      - alert: RaftStoreQuorumLost
        expr: max by (namespace, job) (raftstore_raft_has_leader) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "No member of {{ $labels.job }} has a leader. Writes and linearizable reads fail."
          runbook_url: docs/runbooks.md#raftstorequorumlost

      - alert: RaftStoreClusterDown
        expr: |
          count by (namespace, job) (last_over_time(raftstore_build_info[1d]))
            unless count by (namespace, job) (raftstore_build_info)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "No member of {{ $labels.job }} can be scraped."
          runbook_url: docs/runbooks.md#raftstoreclusterdown

      - alert: RaftStoreMembersDown
        expr: |
          max by (namespace, job) (raftstore_raft_members + raftstore_raft_learners)
            - count by (namespace, job) (raftstore_raft_members unless raftstore_read_replica == 1) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Some members of {{ $labels.job }} are down or cannot be scraped."
          runbook_url: docs/runbooks.md#raftstoremembersdown

      - alert: RaftStoreMemberIsolated
        expr: |
          raftstore_raft_has_leader == 0
            and on (namespace, job) max by (namespace, job) (raftstore_raft_has_leader) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has no leader, but other members do."
          runbook_url: docs/runbooks.md#raftstorememberisolated

      - alert: RaftStoreMemberNotServing
        expr: raftstore_formed == 0 or raftstore_loading == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is still joining the cluster or loading its data."
          runbook_url: docs/runbooks.md#raftstoremembernotserving

      - alert: RaftStoreMemberLagging
        expr: raftstore_raft_staleness_seconds > 30 and raftstore_raft_has_leader == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is more than 30 seconds behind its leader."
          runbook_url: docs/runbooks.md#raftstorememberlagging

      - alert: RaftStoreMemberQuarantined
        expr: raftstore_quarantined == 1
        labels:
          severity: critical
        annotations:
          summary: "The data of {{ $labels.instance }} differs from that of the other members."
          runbook_url: docs/runbooks.md#raftstorememberquarantined

      - alert: RaftStoreFrequentLeaderChanges
        expr: max by (namespace, job) (increase(raftstore_raft_leaders_seen_total[15m])) > 6
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The leader of {{ $labels.job }} changed more than 6 times in 15 minutes."
          runbook_url: docs/runbooks.md#raftstorefrequentleaderchanges

      - alert: RaftStoreMixedVersions
        expr: count by (namespace, job) (count by (namespace, job, version) (raftstore_build_info)) > 1
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: "The members of {{ $labels.job }} have run different versions for 6 hours."
          runbook_url: docs/runbooks.md#raftstoremixedversions

      - alert: RaftStoreRequestsFailing
        expr: |
          sum by (namespace, job, instance) (
            rate(raftstore_http_requests_total{status=~"5..", route!~"livez|readyz"}[5m])
            or rate(raftstore_grpc_requests_total{code=~"Unknown|Internal|Unavailable|DataLoss|DeadlineExceeded|ResourceExhausted"}[5m])
          ) / sum by (namespace, job, instance) (
            rate(raftstore_http_requests_total{route!~"livez|readyz|metrics"}[5m])
            or rate(raftstore_grpc_requests_total{code!=""}[5m])
          ) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "More than 5% of the requests to {{ $labels.instance }} fail."
          runbook_url: docs/runbooks.md#raftstorerequestsfailing

      - alert: RaftStoreRequestsSlow
        expr: |
          histogram_quantile(0.99, sum by (namespace, job, instance, le) (
            rate(raftstore_http_request_duration_seconds_bucket{route=~"key|txn"}[5m])
            or rate(raftstore_grpc_request_duration_seconds_bucket{method=~"etcdserverpb.KV/(Put|Range|Txn)"}[5m])
          )) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "More than 1% of the reads and writes on {{ $labels.instance }} take over 500 ms."
          runbook_url: docs/runbooks.md#raftstorerequestsslow

      - alert: RaftStoreDiskSlow
        expr: histogram_quantile(0.99, rate(raftstore_log_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "More than 1% of the log syncs on {{ $labels.instance }} take over 250 ms."
          runbook_url: docs/runbooks.md#raftstorediskslow

      - alert: RaftStoreDiskStuck
        expr: raftstore_disk_stuck == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The log writes of {{ $labels.instance }} do not complete."
          runbook_url: docs/runbooks.md#raftstorediskstuck

      - alert: RaftStorePeerSlow
        expr: histogram_quantile(0.99, rate(raftstore_peer_round_trip_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "More than 1% of the round trips from {{ $labels.instance }} to {{ $labels.peer }} take over 250 ms."
          runbook_url: docs/runbooks.md#raftstorepeerslow

      - alert: RaftStoreQuotaNearlyFull
        expr: max by (namespace, job) (raftstore_quota_alarm) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has used 90% of its quota, or is read-only."
          runbook_url: docs/runbooks.md#raftstorequotanearlyfull

      - alert: RaftStorePrefixQuotaNearlyFull
        expr: >
          max by (namespace, job, prefix) (
            raftstore_prefix_quota_used_bytes / raftstore_prefix_quota_limit_bytes >= 0.9
            or raftstore_prefix_quota_used_keys / raftstore_prefix_quota_limit_keys >= 0.9)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The prefix '{{ $labels.prefix }}' of {{ $labels.job }} has used 90% of its quota."
          runbook_url: docs/runbooks.md#raftstoreprefixquotanearlyfull

      - alert: RaftStoreDiskFull
        expr: raftstore_log_has_space == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} is full."
          runbook_url: docs/runbooks.md#raftstorediskfull

      - alert: RaftStoreMemoryLow
        expr: raftstore_has_memory == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is close to its memory budget."
          runbook_url: docs/runbooks.md#raftstorememorylow

      - alert: RaftStoreConnectionsNearLimit
        expr: raftstore_client_connections / raftstore_client_connections_limit > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has used 90% of its client connections."
          runbook_url: docs/runbooks.md#raftstoreconnectionsnearlimit

      - alert: RaftStoreCertificateExpiring
        expr: raftstore_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.instance }} for {{ $labels.for }} expires within 14 days."
          runbook_url: docs/runbooks.md#raftstorecertificateexpiring

      - alert: RaftStoreAuditLinesDropped
        expr: increase(raftstore_audit_lines_dropped_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit log."
          runbook_url: docs/runbooks.md#raftstoreauditlinesdropped

      - alert: RaftStoreBackupFailing
        expr: max by (namespace, job) (raftstore_backup_failing) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The backups of {{ $labels.job }} fail."
          runbook_url: docs/runbooks.md#raftstorebackupfailing

      - alert: RaftStoreBackupOverdue
        expr: |
          time() - max by (namespace, job) (raftstore_backup_last_success_timestamp_seconds)
            > 2 * max by (namespace, job) (raftstore_backup_interval_seconds)
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has had no backup for two intervals."
          runbook_url: docs/runbooks.md#raftstorebackupoverdue
