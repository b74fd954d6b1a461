# Each alert fires for the instance bad, and none for the instance good.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'up{instance="bad", job="envelopedb"}', values: 0+0x30 }
      - { series: 'up{instance="good", job="envelopedb"}', values: 1+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBNodeDown", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_shard_readable{instance="bad"}', values: 0+0x30 }
      - { series: 'envelopedb_shard_readable{instance="good"}', values: 1+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBShardUnavailable", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_shard_writable{instance="bad"}', values: 0+0x30 }
      - { series: 'envelopedb_shard_writable{instance="good"}', values: 1+0x30 }
      - { series: 'envelopedb_shard_readable{instance="bad"}', values: 1+0x30 }
      - { series: 'envelopedb_shard_readable{instance="good"}', values: 1+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBWritesRefused", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_peer_connected{instance="bad"}', values: 0+0x30 }
      - { series: 'envelopedb_peer_connected{instance="good"}', values: 1+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBMemberUnreachable", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_raft_leader_changes_total{instance="bad"}', values: 0+1x30 }
      - { series: 'envelopedb_raft_leader_changes_total{instance="good"}', values: 9+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBFrequentElections", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_raft_lag_entries{instance="bad"}', values: 20000+0x30 }
      - { series: 'envelopedb_raft_lag_entries{instance="good"}', values: 50+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBReplicaLags", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_peer_stuck{instance="bad", peer="n3", cause="room"}', values: 1+0x30 }
      - { series: 'envelopedb_peer_stuck{instance="good", peer="n3", cause="room"}', values: _x24 1 stale }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBReplicaStuck", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_quarantined_files{instance="bad"}', values: 1+0x30 }
      - { series: 'envelopedb_quarantined_files{instance="good"}', values: 0+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBDamage", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_differing_replicas{instance="bad"}', values: 3+0x30 }
      - { series: 'envelopedb_differing_replicas{instance="good"}', values: 0+0x20 1 0+0x8 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBReplicasDiffer", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_replica_differences_total{instance="bad"}', values: 0+0x10 1+0x19 }
      - { series: 'envelopedb_replica_differences_total{instance="good"}', values: 1+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBDifferenceFound", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_disk_free_bytes{instance="bad"}', values: 10+0x30 }
      - { series: 'envelopedb_disk_free_bytes{instance="good"}', values: 50+0x30 }
      - { series: 'envelopedb_disk_size_bytes{instance="bad"}', values: 100+0x30 }
      - { series: 'envelopedb_disk_size_bytes{instance="good"}', values: 100+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBDiskAlmostFull", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_disk_full{instance="bad", shard="0"}', values: 1+0x30 }
      - { series: 'envelopedb_disk_full{instance="good", shard="0"}', values: 0+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBDiskFull", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_log_sync_duration_seconds_sum{instance="bad"}', values: 0+10x30 }
      - { series: 'envelopedb_log_sync_duration_seconds_sum{instance="good"}', values: 0+0.1x30 }
      - { series: 'envelopedb_log_sync_duration_seconds_count{instance="bad"}', values: 0+100x30 }
      - { series: 'envelopedb_log_sync_duration_seconds_count{instance="good"}', values: 0+100x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBSlowSyncs", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_write_delay_seconds{instance="bad"}', values: 0.01+0x30 }
      - { series: 'envelopedb_write_delay_seconds{instance="good"}', values: 0+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBCompactionBehind", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_errors_total{instance="bad", code="UNKNOWN"}', values: 0+60x30 }
      - { series: 'envelopedb_errors_total{instance="good", code="UNKNOWN"}', values: 500+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBOperationsFail", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_connections{instance="bad", protocol="resp"}', values: 95+0x30 }
      - { series: 'envelopedb_connections{instance="good", protocol="resp"}', values: 50+0x30 }
      - { series: 'envelopedb_connections_max{instance="bad"}', values: 100+0x30 }
      - { series: 'envelopedb_connections_max{instance="good"}', values: 100+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBConnectionsNearLimit", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_logins_refused_total{instance="bad"}', values: 0+120x30 }
      - { series: 'envelopedb_logins_refused_total{instance="good"}', values: 0+1x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBLoginsFail", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_clock_behind_seconds{instance="bad"}', values: -3+0x30 }
      - { series: 'envelopedb_clock_behind_seconds{instance="good"}', values: 0+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBClockSkew", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_certificate_expiry_timestamp_seconds{instance="bad"}', values: 86400+0x30 }
      - { series: 'envelopedb_certificate_expiry_timestamp_seconds{instance="good"}', values: 8640000+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBCertificateExpires", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_quorum_phase{instance="bad",phase="settled"}', values: 0+0x30 }
      - { series: 'envelopedb_quorum_phase{instance="good",phase="settled"}', values: 0+0x30 }
      - { series: 'envelopedb_peer_connected{instance="bad",peer="n2"}', values: 0+0x30 }
      - { series: 'envelopedb_peer_connected{instance="good",peer="n2"}', values: 1+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing",peer=""})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBMoveWaits", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_quorum_hint_bytes{instance="bad"}', values: 90+0x30 }
      - { series: 'envelopedb_quorum_hint_bytes{instance="good"}', values: 10+0x30 }
      - { series: 'envelopedb_quorum_hint_bytes_max{instance="bad"}', values: 100+0x30 }
      - { series: 'envelopedb_quorum_hint_bytes_max{instance="good"}', values: 100+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBHintsNearLimit", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_quorum_hints_total{instance="bad",outcome="dropped"}', values: 0+5x30 }
      - { series: 'envelopedb_quorum_hints_total{instance="good",outcome="dropped"}', values: 7+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBHintsDropped", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_quorum_sweep_age_seconds{instance="bad"}', values: 100000+60x30 }
      - { series: 'envelopedb_quorum_sweep_age_seconds{instance="good"}', values: 0+60x30 }
      - { series: 'envelopedb_quorum_sweep_interval_seconds{instance="bad"}', values: 3600+0x30 }
      - { series: 'envelopedb_quorum_sweep_interval_seconds{instance="good"}', values: 3600+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBSweepOverdue", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_quorum_hosts{instance="bad"}', values: 2+0x30 }
      - { series: 'envelopedb_quorum_hosts{instance="good"}', values: 3+0x30 }
      - { series: 'envelopedb_quorum_replicas_max{instance="bad"}', values: 3+0x30 }
      - { series: 'envelopedb_quorum_replicas_max{instance="good"}', values: 3+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBTooFewOwners", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_quorum_lacking_buckets{instance="bad"}', values: 1+0x30 }
      - { series: 'envelopedb_quorum_lacking_buckets{instance="good"}', values: 0+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBReplicaLacksData", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_clock_behind_seconds{instance="bad"}', values: 0+0x21 2000+0x9 }
      - { series: 'envelopedb_clock_behind_seconds{instance="good"}', values: 0+0x30 }
      - { series: 'envelopedb_quorum_hosts{instance="bad"}', values: 3+0x30 }
      - { series: 'envelopedb_quorum_hosts{instance="good"}', values: 3+0x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBClockNearLimit", instance="bad"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'envelopedb_queue_oldest_due_seconds{instance="old", queue="bad"}', values: 0+60x21 stale }
      - { series: 'envelopedb_queue_oldest_due_seconds{instance="new", queue="bad"}', values: _x23 1380+60x7 }
      - { series: 'envelopedb_queue_oldest_due_seconds{instance="new", queue="good"}', values: 60+0x30 }
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="EnvelopeDBJobsWait", queue="bad"}', value: 1 }]
