# Run with: promtool test rules alerts.test.yml
# Each test checks that its alert is quiet at first, and later fires for the faulty member or cluster only. Samples are one minute apart.
rule_files: [alerts.yml]
tests:
  - name: RaftStoreQuorumLost
    interval: 1m
    input_series:
      - { series: 'raftstore_raft_has_leader{job="a", instance="n1"}', values: 1x4 0x40 }
      - { series: 'raftstore_raft_has_leader{job="a", instance="n2"}', values: 1x4 stale }
      - { series: 'raftstore_raft_has_leader{job="b", instance="n1"}', values: 0x45 }
      - { series: 'raftstore_raft_has_leader{job="b", instance="n2"}', values: 1x45 }
    alert_rule_test:
      - { alertname: RaftStoreQuorumLost, eval_time: 5m }
      - alertname: RaftStoreQuorumLost
        eval_time: 6m
        exp_alerts:
          - exp_labels: { job: a, severity: critical }
            exp_annotations:
              summary: No member of a has a leader. Writes and linearizable reads fail.
              runbook_url: docs/runbooks.md#raftstorequorumlost

  - name: RaftStoreClusterDown
    interval: 1m
    input_series:
      - { series: 'raftstore_build_info{job="a", instance="n1"}', values: 1x4 stale }
      - { series: 'raftstore_build_info{job="b", instance="n1"}', values: 1x4 stale }
      - { series: 'raftstore_build_info{job="b", instance="n2"}', values: 1x45 }
    alert_rule_test:
      - { alertname: RaftStoreClusterDown, eval_time: 6m }
      - alertname: RaftStoreClusterDown
        eval_time: 7m
        exp_alerts:
          - exp_labels: { job: a, severity: critical }
            exp_annotations:
              summary: No member of a can be scraped.
              runbook_url: docs/runbooks.md#raftstoreclusterdown

  - name: RaftStoreMembersDown
    interval: 1m
    input_series:
      - { series: 'raftstore_raft_members{job="a", instance="n1"}', values: 2x45 }
      - { series: 'raftstore_raft_learners{job="a", instance="n1"}', values: 0x45 }
      - { series: 'raftstore_raft_members{job="a", instance="n2"}', values: 2x9 stale }
      - { series: 'raftstore_raft_learners{job="a", instance="n2"}', values: 0x9 stale }
    alert_rule_test:
      - { alertname: RaftStoreMembersDown, eval_time: 14m }
      - alertname: RaftStoreMembersDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: a, severity: warning }
            exp_annotations:
              summary: Some members of a are down or cannot be scraped.
              runbook_url: docs/runbooks.md#raftstoremembersdown

  - name: RaftStoreMemberIsolated
    interval: 1m
    input_series:
      - { series: 'raftstore_raft_has_leader{job="a", instance="n1"}', values: 1x4 0x40 }
      - { series: 'raftstore_raft_has_leader{job="a", instance="n2"}', values: 1x45 }
      - { series: 'raftstore_raft_has_leader{job="b", instance="n1"}', values: 0x45 }
    alert_rule_test:
      - { alertname: RaftStoreMemberIsolated, eval_time: 6m }
      - alertname: RaftStoreMemberIsolated
        eval_time: 7m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, severity: warning }
            exp_annotations:
              summary: n1 has no leader, but other members do.
              runbook_url: docs/runbooks.md#raftstorememberisolated

  - name: RaftStoreMemberNotServing
    interval: 1m
    input_series:
      - { series: 'raftstore_formed{job="a", instance="n1"}', values: 1x4 0x40 }
      - { series: 'raftstore_formed{job="a", instance="n2"}', values: 1x45 }
      - { series: 'raftstore_loading{job="a", instance="n2"}', values: 0x45 }
      - { series: 'raftstore_loading{job="a", instance="n3"}', values: 0x4 1x40 }
    alert_rule_test:
      - { alertname: RaftStoreMemberNotServing, eval_time: 19m }
      - alertname: RaftStoreMemberNotServing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, severity: warning }
            exp_annotations:
              summary: n1 is still joining the cluster or loading its data.
              runbook_url: docs/runbooks.md#raftstoremembernotserving
          - exp_labels: { job: a, instance: n3, severity: warning }
            exp_annotations:
              summary: n3 is still joining the cluster or loading its data.
              runbook_url: docs/runbooks.md#raftstoremembernotserving

  - name: RaftStoreMemberLagging
    interval: 1m
    input_series:
      - { series: 'raftstore_raft_staleness_seconds{job="a", instance="n1"}', values: 0.2x4 60x40 }
      - { series: 'raftstore_raft_staleness_seconds{job="a", instance="n2"}', values: 0.2x45 }
      - { series: 'raftstore_raft_has_leader{job="a", instance="n1"}', values: 1x45 }
      - { series: 'raftstore_raft_has_leader{job="a", instance="n2"}', values: 1x45 }
    alert_rule_test:
      - { alertname: RaftStoreMemberLagging, eval_time: 9m }
      - alertname: RaftStoreMemberLagging
        eval_time: 10m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, severity: warning }
            exp_annotations:
              summary: n1 is more than 30 seconds behind its leader.
              runbook_url: docs/runbooks.md#raftstorememberlagging

  - name: RaftStoreMemberQuarantined
    interval: 1m
    input_series:
      - { series: 'raftstore_quarantined{job="a", instance="n1"}', values: 0x4 1x40 }
      - { series: 'raftstore_quarantined{job="a", instance="n2"}', values: 0x45 }
    alert_rule_test:
      - { alertname: RaftStoreMemberQuarantined, eval_time: 4m }
      - alertname: RaftStoreMemberQuarantined
        eval_time: 5m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, severity: critical }
            exp_annotations:
              summary: The data of n1 differs from that of the other members.
              runbook_url: docs/runbooks.md#raftstorememberquarantined

  - name: RaftStoreFrequentLeaderChanges
    interval: 1m
    input_series:
      - { series: 'raftstore_raft_leaders_seen_total{job="a", instance="n1"}', values: 1x20 2+1x25 }
      - { series: 'raftstore_raft_leaders_seen_total{job="b", instance="n1"}', values: 1x20 2+1x4 6x20 }
    alert_rule_test:
      - { alertname: RaftStoreFrequentLeaderChanges, eval_time: 28m }
      - alertname: RaftStoreFrequentLeaderChanges
        eval_time: 35m
        exp_alerts:
          - exp_labels: { job: a, severity: warning }
            exp_annotations:
              summary: The leader of a changed more than 6 times in 15 minutes.
              runbook_url: docs/runbooks.md#raftstorefrequentleaderchanges

  - name: RaftStoreMixedVersions
    interval: 1m
    input_series:
      - { series: 'raftstore_build_info{job="a", instance="n1", version="1"}', values: 1x400 }
      - { series: 'raftstore_build_info{job="a", instance="n2", version="2"}', values: 1x400 }
      - { series: 'raftstore_build_info{job="b", instance="n1", version="1"}', values: 1x400 }
      - { series: 'raftstore_build_info{job="b", instance="n2", version="1"}', values: 1x400 }
    alert_rule_test:
      - { alertname: RaftStoreMixedVersions, eval_time: 5h59m }
      - alertname: RaftStoreMixedVersions
        eval_time: 6h
        exp_alerts:
          - exp_labels: { job: a, severity: warning }
            exp_annotations:
              summary: The members of a have run different versions for 6 hours.
              runbook_url: docs/runbooks.md#raftstoremixedversions

  - name: RaftStoreRequestsFailing
    interval: 1m
    input_series:
      - { series: 'raftstore_http_requests_total{job="a", instance="n1", route="key", status="200"}', values: 0+90x40 }
      - { series: 'raftstore_http_requests_total{job="a", instance="n1", route="key", status="503"}', values: 0+10x40 }
      - { series: 'raftstore_http_requests_total{job="a", instance="n2", route="key", status="404"}', values: 0+90x40 }
      - { series: 'raftstore_http_requests_total{job="a", instance="n2", route="readyz", status="503"}', values: 0+90x40 }
      - { series: 'raftstore_grpc_requests_total{job="a", instance="n3", code="OK"}', values: 0+90x40 }
      - { series: 'raftstore_grpc_requests_total{job="a", instance="n3", code="Unavailable"}', values: 0+10x40 }
    alert_rule_test:
      - { alertname: RaftStoreRequestsFailing, eval_time: 9m }
      - alertname: RaftStoreRequestsFailing
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, severity: warning }
            exp_annotations:
              summary: More than 5% of the requests to n1 fail.
              runbook_url: docs/runbooks.md#raftstorerequestsfailing
          - exp_labels: { job: a, instance: n3, severity: warning }
            exp_annotations:
              summary: More than 5% of the requests to n3 fail.
              runbook_url: docs/runbooks.md#raftstorerequestsfailing

  - name: RaftStoreRequestsSlow
    interval: 1m
    input_series:
      - { series: 'raftstore_http_request_duration_seconds_bucket{job="a", instance="n1", route="key", le="0.1"}', values: 0+90x40 }
      - { series: 'raftstore_http_request_duration_seconds_bucket{job="a", instance="n1", route="key", le="2.5"}', values: 0+100x40 }
      - { series: 'raftstore_http_request_duration_seconds_bucket{job="a", instance="n1", route="key", le="+Inf"}', values: 0+100x40 }
      - { series: 'raftstore_http_request_duration_seconds_bucket{job="a", instance="n2", route="watch", le="0.1"}', values: 0+90x40 }
      - { series: 'raftstore_http_request_duration_seconds_bucket{job="a", instance="n2", route="watch", le="2.5"}', values: 0+100x40 }
      - { series: 'raftstore_http_request_duration_seconds_bucket{job="a", instance="n2", route="watch", le="+Inf"}', values: 0+100x40 }
      - { series: 'raftstore_grpc_request_duration_seconds_bucket{job="a", instance="n3", method="etcdserverpb.KV/Txn", le="0.1"}', values: 0+90x40 }
      - { series: 'raftstore_grpc_request_duration_seconds_bucket{job="a", instance="n3", method="etcdserverpb.KV/Txn", le="2.5"}', values: 0+100x40 }
      - { series: 'raftstore_grpc_request_duration_seconds_bucket{job="a", instance="n3", method="etcdserverpb.KV/Txn", le="+Inf"}', values: 0+100x40 }
    alert_rule_test:
      - { alertname: RaftStoreRequestsSlow, eval_time: 9m }
      - alertname: RaftStoreRequestsSlow
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, severity: warning }
            exp_annotations:
              summary: More than 1% of the reads and writes on n1 take over 500 ms.
              runbook_url: docs/runbooks.md#raftstorerequestsslow
          - exp_labels: { job: a, instance: n3, severity: warning }
            exp_annotations:
              summary: More than 1% of the reads and writes on n3 take over 500 ms.
              runbook_url: docs/runbooks.md#raftstorerequestsslow

  - name: RaftStoreDiskSlow
    interval: 1m
    input_series:
      - { series: 'raftstore_log_sync_duration_seconds_bucket{job="a", instance="n1", le="0.1"}', values: 0+90x40 }
      - { series: 'raftstore_log_sync_duration_seconds_bucket{job="a", instance="n1", le="2.5"}', values: 0+100x40 }
      - { series: 'raftstore_log_sync_duration_seconds_bucket{job="a", instance="n1", le="+Inf"}', values: 0+100x40 }
      - { series: 'raftstore_log_sync_duration_seconds_bucket{job="a", instance="n2", le="0.1"}', values: 0+100x40 }
      - { series: 'raftstore_log_sync_duration_seconds_bucket{job="a", instance="n2", le="2.5"}', values: 0+100x40 }
      - { series: 'raftstore_log_sync_duration_seconds_bucket{job="a", instance="n2", le="+Inf"}', values: 0+100x40 }
    alert_rule_test:
      - { alertname: RaftStoreDiskSlow, eval_time: 9m }
      - alertname: RaftStoreDiskSlow
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, severity: warning }
            exp_annotations:
              summary: More than 1% of the log syncs on n1 take over 250 ms.
              runbook_url: docs/runbooks.md#raftstorediskslow

  - name: RaftStoreDiskStuck
    interval: 1m
    input_series:
      - { series: 'raftstore_disk_stuck{job="a", instance="n1"}', values: 0x4 1x40 }
      - { series: 'raftstore_disk_stuck{job="a", instance="n2"}', values: 0x45 }
    alert_rule_test:
      - { alertname: RaftStoreDiskStuck, eval_time: 5m }
      - alertname: RaftStoreDiskStuck
        eval_time: 6m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, severity: critical }
            exp_annotations:
              summary: The log writes of n1 do not complete.
              runbook_url: docs/runbooks.md#raftstorediskstuck

  - name: RaftStorePeerSlow
    interval: 1m
    input_series:
      - { series: 'raftstore_peer_round_trip_duration_seconds_bucket{job="a", instance="n1", peer="n2", le="0.1"}', values: 0+90x40 }
      - { series: 'raftstore_peer_round_trip_duration_seconds_bucket{job="a", instance="n1", peer="n2", le="2.5"}', values: 0+100x40 }
      - { series: 'raftstore_peer_round_trip_duration_seconds_bucket{job="a", instance="n1", peer="n2", le="+Inf"}', values: 0+100x40 }
      - { series: 'raftstore_peer_round_trip_duration_seconds_bucket{job="a", instance="n1", peer="n3", le="0.1"}', values: 0+100x40 }
      - { series: 'raftstore_peer_round_trip_duration_seconds_bucket{job="a", instance="n1", peer="n3", le="2.5"}', values: 0+100x40 }
      - { series: 'raftstore_peer_round_trip_duration_seconds_bucket{job="a", instance="n1", peer="n3", le="+Inf"}', values: 0+100x40 }
    alert_rule_test:
      - { alertname: RaftStorePeerSlow, eval_time: 9m }
      - alertname: RaftStorePeerSlow
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, peer: n2, severity: warning }
            exp_annotations:
              summary: More than 1% of the round trips from n1 to n2 take over 250 ms.
              runbook_url: docs/runbooks.md#raftstorepeerslow

  - name: RaftStoreQuotaNearlyFull
    interval: 1m
    input_series:
      - { series: 'raftstore_quota_alarm{job="a", instance="n1"}', values: 0x4 1x40 }
      - { series: 'raftstore_quota_alarm{job="a", instance="n2"}', values: 0x45 }
    alert_rule_test:
      - { alertname: RaftStoreQuotaNearlyFull, eval_time: 9m }
      - alertname: RaftStoreQuotaNearlyFull
        eval_time: 10m
        exp_alerts:
          - exp_labels: { job: a, severity: critical }
            exp_annotations:
              summary: a has used 90% of its quota, or is read-only.
              runbook_url: docs/runbooks.md#raftstorequotanearlyfull

  - name: RaftStorePrefixQuotaNearlyFull
    interval: 1m
    input_series:
      - { series: 'raftstore_prefix_quota_used_bytes{job="a", instance="n1", prefix="x/"}', values: 89x4 90x40 }
      - { series: 'raftstore_prefix_quota_limit_bytes{job="a", instance="n1", prefix="x/"}', values: 100x45 }
      - { series: 'raftstore_prefix_quota_used_bytes{job="a", instance="n1", prefix="y/"}', values: 1x45 }
      - { series: 'raftstore_prefix_quota_limit_bytes{job="a", instance="n1", prefix="y/"}', values: 100x45 }
      - { series: 'raftstore_prefix_quota_used_keys{job="a", instance="n1", prefix="y/"}', values: 8x4 10x40 }
      - { series: 'raftstore_prefix_quota_limit_keys{job="a", instance="n1", prefix="y/"}', values: 10x45 }
    alert_rule_test:
      - { alertname: RaftStorePrefixQuotaNearlyFull, eval_time: 9m }
      - alertname: RaftStorePrefixQuotaNearlyFull
        eval_time: 10m
        exp_alerts:
          - exp_labels: { job: a, prefix: x/, severity: warning }
            exp_annotations:
              summary: The prefix 'x/' of a has used 90% of its quota.
              runbook_url: docs/runbooks.md#raftstoreprefixquotanearlyfull
          - exp_labels: { job: a, prefix: y/, severity: warning }
            exp_annotations:
              summary: The prefix 'y/' of a has used 90% of its quota.
              runbook_url: docs/runbooks.md#raftstoreprefixquotanearlyfull

  - name: RaftStoreDiskFull
    interval: 1m
    input_series:
      - { series: 'raftstore_log_has_space{job="a", instance="n1"}', values: 1x4 0x40 }
      - { series: 'raftstore_log_has_space{job="a", instance="n2"}', values: 1x45 }
    alert_rule_test:
      - { alertname: RaftStoreDiskFull, eval_time: 5m }
      - alertname: RaftStoreDiskFull
        eval_time: 6m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, severity: critical }
            exp_annotations:
              summary: The disk of n1 is full.
              runbook_url: docs/runbooks.md#raftstorediskfull

  - name: RaftStoreMemoryLow
    interval: 1m
    input_series:
      - { series: 'raftstore_has_memory{job="a", instance="n1"}', values: 1x4 0x40 }
      - { series: 'raftstore_has_memory{job="a", instance="n2"}', values: 1x45 }
    alert_rule_test:
      - { alertname: RaftStoreMemoryLow, eval_time: 9m }
      - alertname: RaftStoreMemoryLow
        eval_time: 10m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, severity: warning }
            exp_annotations:
              summary: n1 is close to its memory budget.
              runbook_url: docs/runbooks.md#raftstorememorylow

  - name: RaftStoreConnectionsNearLimit
    interval: 1m
    input_series:
      - { series: 'raftstore_client_connections{job="a", instance="n1"}', values: 85x4 95x40 }
      - { series: 'raftstore_client_connections{job="a", instance="n2"}', values: 85x45 }
      - { series: 'raftstore_client_connections_limit{job="a", instance="n1"}', values: 100x45 }
      - { series: 'raftstore_client_connections_limit{job="a", instance="n2"}', values: 100x45 }
    alert_rule_test:
      - { alertname: RaftStoreConnectionsNearLimit, eval_time: 9m }
      - alertname: RaftStoreConnectionsNearLimit
        eval_time: 10m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, severity: warning }
            exp_annotations:
              summary: n1 has used 90% of its client connections.
              runbook_url: docs/runbooks.md#raftstoreconnectionsnearlimit

  - name: RaftStoreCertificateExpiring
    interval: 1m
    input_series:
      - { series: 'raftstore_certificate_expiry_timestamp_seconds{job="a", instance="n1", for="nodes"}', values: 1210200x45 }
      - { series: 'raftstore_certificate_expiry_timestamp_seconds{job="a", instance="n1", for="clients"}', values: 9000000x45 }
    alert_rule_test:
      - { alertname: RaftStoreCertificateExpiring, eval_time: 10m }
      - alertname: RaftStoreCertificateExpiring
        eval_time: 11m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, for: nodes, severity: warning }
            exp_annotations:
              summary: The certificate of n1 for nodes expires within 14 days.
              runbook_url: docs/runbooks.md#raftstorecertificateexpiring

  - name: RaftStoreAuditLinesDropped
    interval: 1m
    input_series:
      - { series: 'raftstore_audit_lines_dropped_total{job="a", instance="n1"}', values: 0x4 3x40 }
      - { series: 'raftstore_audit_lines_dropped_total{job="a", instance="n2"}', values: 0x45 }
    alert_rule_test:
      - { alertname: RaftStoreAuditLinesDropped, eval_time: 4m }
      - alertname: RaftStoreAuditLinesDropped
        eval_time: 5m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, severity: warning }
            exp_annotations:
              summary: n1 cannot write its audit log.
              runbook_url: docs/runbooks.md#raftstoreauditlinesdropped

  - name: RaftStoreBackupFailing
    interval: 1m
    input_series:
      - { series: 'raftstore_backup_failing{job="a", instance="n1"}', values: 0x4 1x40 }
      - { series: 'raftstore_backup_failing{job="a", instance="n2"}', values: 0x45 }
    alert_rule_test:
      - { alertname: RaftStoreBackupFailing, eval_time: 19m }
      - alertname: RaftStoreBackupFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: a, severity: warning }
            exp_annotations:
              summary: The backups of a fail.
              runbook_url: docs/runbooks.md#raftstorebackupfailing

  - name: RaftStoreBackupOverdue
    interval: 1m
    input_series:
      - { series: 'raftstore_backup_last_success_timestamp_seconds{job="a", instance="n1"}', values: 60x60 }
      - { series: 'raftstore_backup_interval_seconds{job="a", instance="n1"}', values: 600x60 }
      - { series: 'raftstore_backup_last_success_timestamp_seconds{job="b", instance="n1"}', values: 60x60 }
      - { series: 'raftstore_backup_last_success_timestamp_seconds{job="b", instance="n2"}', values: 0+60x60 }
      - { series: 'raftstore_backup_interval_seconds{job="b", instance="n1"}', values: 600x60 }
    alert_rule_test:
      - { alertname: RaftStoreBackupOverdue, eval_time: 36m }
      - alertname: RaftStoreBackupOverdue
        eval_time: 37m
        exp_alerts:
          - exp_labels: { job: a, severity: critical }
            exp_annotations:
              summary: a has had no backup for two intervals.
              runbook_url: docs/runbooks.md#raftstorebackupoverdue
