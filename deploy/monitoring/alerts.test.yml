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
              runbook_url: docs/troubleshooting.md#raftstorequorumlost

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
              runbook_url: docs/troubleshooting.md#raftstoreclusterdown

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
              runbook_url: docs/troubleshooting.md#raftstoremembersdown

  - name: RaftStoreNodeOutOfService
    interval: 1m
    input_series:
      - { series: 'raftstore_health_check_failing{job="a", instance="n1", check="cluster_id", impact="out-of-service"}', values: 0x4 1x40 }
      - { series: 'raftstore_health_check_failing{job="a", instance="n2", check="cluster_id", impact="out-of-service"}', values: 0x45 }
      - { series: 'raftstore_health_check_failing{job="a", instance="n2", check="other", impact="warning"}', values: 1x45 }
    alert_rule_test:
      - { alertname: RaftStoreNodeOutOfService, eval_time: 6m }
      - alertname: RaftStoreNodeOutOfService
        eval_time: 7m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, check: cluster_id, impact: out-of-service, severity: critical }
            exp_annotations:
              summary: n1 is out of service, because its check cluster_id fails.
              runbook_url: docs/troubleshooting.md#raftstorenodeoutofservice

  - name: RaftStoreNodeDegraded
    interval: 1m
    input_series:
      - { series: 'raftstore_health_check_failing{job="a", instance="n1", check="disk_space", impact="degraded"}', values: 0x4 1x40 }
      - { series: 'raftstore_health_check_failing{job="a", instance="n2", check="disk_space", impact="degraded"}', values: 0x45 }
      - { series: 'raftstore_health_check_failing{job="a", instance="n2", check="other", impact="warning"}', values: 1x45 }
    alert_rule_test:
      - { alertname: RaftStoreNodeDegraded, eval_time: 6m }
      - alertname: RaftStoreNodeDegraded
        eval_time: 7m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, check: disk_space, impact: degraded, severity: critical }
            exp_annotations:
              summary: n1 is degraded, because its check disk_space fails.
              runbook_url: docs/troubleshooting.md#raftstorenodedegraded

  - name: RaftStoreNodeWarning
    interval: 1m
    input_series:
      - { series: 'raftstore_health_check_failing{job="a", instance="n1", check="backups", impact="warning"}', values: 0x4 1x40 }
      - { series: 'raftstore_health_check_failing{job="a", instance="n2", check="backups", impact="warning"}', values: 0x45 }
      - { series: 'raftstore_health_check_failing{job="a", instance="n2", check="other", impact="degraded"}', values: 1x45 }
    alert_rule_test:
      - { alertname: RaftStoreNodeWarning, eval_time: 6m }
      - alertname: RaftStoreNodeWarning
        eval_time: 7m
        exp_alerts:
          - exp_labels: { job: a, instance: n1, check: backups, impact: warning, severity: warning }
            exp_annotations:
              summary: n1 needs attention, because its check backups fails.
              runbook_url: docs/troubleshooting.md#raftstorenodewarning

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
              runbook_url: docs/troubleshooting.md#raftstorefrequentleaderchanges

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
              runbook_url: docs/troubleshooting.md#raftstoremixedversions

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
              runbook_url: docs/troubleshooting.md#raftstorerequestsfailing
          - exp_labels: { job: a, instance: n3, severity: warning }
            exp_annotations:
              summary: More than 5% of the requests to n3 fail.
              runbook_url: docs/troubleshooting.md#raftstorerequestsfailing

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
              runbook_url: docs/troubleshooting.md#raftstorerequestsslow
          - exp_labels: { job: a, instance: n3, severity: warning }
            exp_annotations:
              summary: More than 1% of the reads and writes on n3 take over 500 ms.
              runbook_url: docs/troubleshooting.md#raftstorerequestsslow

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
              runbook_url: docs/troubleshooting.md#raftstorediskslow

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
              runbook_url: docs/troubleshooting.md#raftstorepeerslow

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
              runbook_url: docs/troubleshooting.md#raftstoreprefixquotanearlyfull
          - exp_labels: { job: a, prefix: y/, severity: warning }
            exp_annotations:
              summary: The prefix 'y/' of a has used 90% of its quota.
              runbook_url: docs/troubleshooting.md#raftstoreprefixquotanearlyfull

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
              runbook_url: docs/troubleshooting.md#raftstoreconnectionsnearlimit
