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
          runbook_url: docs/troubleshooting.md#raftstorequorumlost

      - alert: RaftStoreClusterDown
        expr: |
          count by (namespace, job) (last_over_time(raftstore_build_info[1d]))
            unless count by (namespace, job) (raftstore_build_info)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "No member of {{ $labels.job }} can be scraped."
          runbook_url: docs/troubleshooting.md#raftstoreclusterdown

      - alert: RaftStoreMembersDown
        expr: |
          max by (namespace, job) (raftstore_raft_members + raftstore_raft_learners)
            - count by (namespace, job) (raftstore_raft_members unless raftstore_read_replica == 1) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Some members of {{ $labels.job }} are down or cannot be scraped."
          runbook_url: docs/troubleshooting.md#raftstoremembersdown

      - alert: RaftStoreNodeOutOfService
        expr: raftstore_health_check_failing{impact="out-of-service"} == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is out of service, because its check {{ $labels.check }} fails."
          runbook_url: docs/troubleshooting.md#raftstorenodeoutofservice

      - alert: RaftStoreNodeDegraded
        expr: raftstore_health_check_failing{impact="degraded"} == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is degraded, because its check {{ $labels.check }} fails."
          runbook_url: docs/troubleshooting.md#raftstorenodedegraded

      - alert: RaftStoreNodeWarning
        expr: raftstore_health_check_failing{impact="warning"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} needs attention, because its check {{ $labels.check }} fails."
          runbook_url: docs/troubleshooting.md#raftstorenodewarning

      - alert: RaftStoreFrequentLeaderChanges
        expr: max by (namespace, job) (increase(raftstore_raft_leaders_seen_total[15m])) > 6
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The leader of {{ $labels.job }} changed more than 6 times in 15 minutes."
          runbook_url: docs/troubleshooting.md#raftstorefrequentleaderchanges

      - alert: RaftStoreMixedVersions
        expr: count by (namespace, job) (count by (namespace, job, version) (raftstore_build_info)) > 1
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: "The members of {{ $labels.job }} have run different versions for 6 hours."
          runbook_url: docs/troubleshooting.md#raftstoremixedversions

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
          runbook_url: docs/troubleshooting.md#raftstorerequestsfailing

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
          runbook_url: docs/troubleshooting.md#raftstorerequestsslow

      - alert: RaftStoreDiskSlow
        expr: histogram_quantile(0.99, rate(raftstore_log_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "More than 1% of the log syncs on {{ $labels.instance }} take over 250 ms."
          runbook_url: docs/troubleshooting.md#raftstorediskslow

      - alert: RaftStorePeerSlow
        expr: histogram_quantile(0.99, rate(raftstore_peer_round_trip_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "More than 1% of the round trips from {{ $labels.instance }} to {{ $labels.peer }} take over 250 ms."
          runbook_url: docs/troubleshooting.md#raftstorepeerslow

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
          runbook_url: docs/troubleshooting.md#raftstoreprefixquotanearlyfull

      - alert: RaftStoreConnectionsNearLimit
        expr: raftstore_client_connections / raftstore_client_connections_limit > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has used 90% of its client connections."
          runbook_url: docs/troubleshooting.md#raftstoreconnectionsnearlimit
