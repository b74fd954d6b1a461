# Alert rules for Prometheus. `promtool test rules alerts.test.yml` tests them.
groups:
  - name: envelopedb
    rules:
      - alert: EnvelopeDBNodeDown
        expr: up{job=~"envelopedb.*"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: Check the process, its log, and the login of Prometheus.
      - alert: EnvelopeDBShardUnavailable
        expr: envelopedb_shard_readable == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} knows no leader of shard {{ $labels.shard }}"
          description: Start the missing members, or repair the network between them.
      - alert: EnvelopeDBWritesRefused
        expr: envelopedb_shard_writable == 0 and envelopedb_shard_readable == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Shard {{ $labels.shard }} refuses writes through {{ $labels.instance }}"
          description: Disks are full or hang. Writes resume when they have room and answer.
      - alert: EnvelopeDBMemberUnreachable
        expr: envelopedb_peer_connected == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $labels.peer }}"
          description: Another loss may cost the majority. Start or replace the member.
      - alert: EnvelopeDBFrequentElections
        expr: increase(envelopedb_raft_leader_changes_total[10m]) > 6
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} sees the leader of shard {{ $labels.shard }} change often"
          description: Look for slow disks, lost packets and busy processors, or raise electionMs.
      - alert: EnvelopeDBReplicaLags
        expr: envelopedb_raft_lag_entries > 10000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} is far behind in shard {{ $labels.shard }}"
          description: Run envelopedb doctor for its progress or the likely cause. Do not restart other members now.
      - alert: EnvelopeDBReplicaStuck
        expr: envelopedb_peer_stuck == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} does not catch up (cause: {{ $labels.cause }})"
          description: Run envelopedb doctor for the remedy. Do not restart other members now.
      - alert: EnvelopeDBDamage
        expr: envelopedb_quarantined_files > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "Shard {{ $labels.shard }} on {{ $labels.instance }} has damage that is not repaired"
          description: See docs/guide/troubleshooting.md, and check the disk.
      - alert: EnvelopeDBReplicasDiffer
        expr: envelopedb_differing_replicas > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The replicas of shard {{ $labels.shard }} differ, and are not repaired"
          description: Run envelopedb cluster check, and see docs/reference/recovery.md.
      - alert: EnvelopeDBDifferenceFound
        expr: increase(envelopedb_replica_differences_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has found a replica with different data"
          description: Its log names the replica. Check the memory and the disk of that machine.
      - alert: EnvelopeDBDiskAlmostFull
        expr: envelopedb_disk_free_bytes / envelopedb_disk_size_bytes < 0.15
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has less than 15 % of its disk free"
          description: Compaction needs free space. Enlarge the disk or delete data.
      - alert: EnvelopeDBDiskFull
        expr: max without (shard) (envelopedb_disk_full) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} is full, so it stores no writes"
          description: Enlarge the disk or remove other files from it. The node catches up by itself.
      - alert: EnvelopeDBSlowSyncs
        expr: rate(envelopedb_log_sync_duration_seconds_sum[5m]) / rate(envelopedb_log_sync_duration_seconds_count[5m]) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Syncs of shard {{ $labels.shard }} on {{ $labels.instance }} take over 50 ms on average"
          description: Give the node a faster disk, or one of its own.
      - alert: EnvelopeDBCompactionBehind
        expr: envelopedb_write_delay_seconds > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Shard {{ $labels.shard }} on {{ $labels.instance }} delays writes for compaction"
          description: Disk or cores do not keep up. Add compactors, or write less.
      - alert: EnvelopeDBOperationsFail
        expr: rate(envelopedb_errors_total{code=~"TRYAGAIN|UNKNOWN|IOERR|BUSY"}[5m]) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps answering {{ $labels.code }}"
          description: docs/reference/errors.md explains the code.
      - alert: EnvelopeDBConnectionsNearLimit
        expr: sum without (protocol) (envelopedb_connections) / envelopedb_connections_max > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses over 90 % of its connections"
          description: Raise connectionsMax and the limit of open files, or find the client that leaks them.
      - alert: EnvelopeDBLoginsFail
        expr: rate(envelopedb_logins_refused_total[5m]) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses many logins"
          description: The audit log has users and addresses.
      - alert: EnvelopeDBClockSkew
        expr: abs(envelopedb_clock_behind_seconds) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by more than a second"
          description: Keys expire early or late. Run NTP.
      - alert: EnvelopeDBCertificateExpires
        expr: envelopedb_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A certificate that {{ $labels.instance }} depends on ends within 30 days"
          description: envelopedb_certificate_expiry_info and doctor name it. The node reads new files without a restart.
      - alert: EnvelopeDBMoveWaits
        expr: envelopedb_quorum_phase{phase="settled"} == 0 and on (job, instance) envelopedb_peer_connected == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot finish a move of quorum buckets while a member is down"
          description: Start the member, or remove it with cluster remove --force.
      - alert: EnvelopeDBHintsNearLimit
        expr: envelopedb_quorum_hint_bytes > 0.8 * envelopedb_quorum_hint_bytes_max
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The hints on {{ $labels.instance }} take over 80 % of hintBytes"
          description: Bring back the absent member. A sweep delivers the writes whose hints are dropped.
      - alert: EnvelopeDBHintsDropped
        expr: increase(envelopedb_quorum_hints_total{outcome="dropped"}[10m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps dropping hints"
          description: Bring back the absent member, or raise hintBytes. A sweep delivers these writes.
      - alert: EnvelopeDBSweepOverdue
        expr: envelopedb_quorum_sweep_age_seconds > envelopedb_quorum_sweep_interval_seconds + 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has finished no whole sweep for over a day"
          description: Owners may differ, and tombstones stay. Run envelopedb doctor.
      - alert: EnvelopeDBTooFewOwners
        expr: envelopedb_quorum_hosts < envelopedb_quorum_replicas_max and envelopedb_quorum_hosts > 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A quorum bucket asks for more replicas than there are nodes"
          description: Add nodes. Until then its keys have fewer replicas.
      - alert: EnvelopeDBReplicaLacksData
        expr: envelopedb_quorum_lacking_buckets > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has lost data of quorum buckets, and counts for no level"
          description: It is filled when all members are up. See docs/guide/quorum-buckets.md.
      - alert: EnvelopeDBClockNearLimit
        expr: abs(envelopedb_clock_behind_seconds) > 1800 and envelopedb_quorum_hosts > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by more than half an hour"
          description: Quorum buckets refuse writes between clocks that differ by an hour. Set the clock now.
      - alert: EnvelopeDBJobsWait
        # Without the instance, the alert lasts through a change of the leader.
        expr: max without (instance) (max_over_time(envelopedb_queue_oldest_due_seconds[2m])) > 900
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A job of the queue {{ $labels.queue }} in {{ $labels.bucket }} has been due for over 15 minutes"
          description: Its workers are down or too slow. Start more of them, or raise their concurrency.
