# Alert rules for Prometheus. They expect one scrape job for each cluster, with a name that begins with "tidemark".
#
# increase() misses an event before the first scrape, such as a repair during startup. The rules for rare events
# therefore also fire for a counter above 0 in a new process, or in a new series if the start time is unknown (macOS).
groups:
  - name: tidemark
    rules:
      - alert: TidemarkDown
        expr: up{job=~"tidemark.*"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot reach the node"
          description: "Run systemctl status tidemark, and read the node's log. tidemark why on another node shows the impact on the cluster."
      - alert: TidemarkNotReady
        expr: tidemark_ready == 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "The broker is still starting or stopping"
          description: "/ready on the admin port shows the progress of recovery, or the voters that startup is waiting for."
      - alert: TidemarkNoActiveController
        expr: tidemark_quorum_leader < 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "This node knows of no active controller, so no leader or topic can change"
          description: "Start a majority of the voters, and check the network between them. /ready on the admin port lists the missing voters."
      - alert: TidemarkControllerUnreachable
        expr: tidemark_controller_reachable == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No active controller responds to this broker, so its leaders and topics are not updated"
          description: "Run tidemark why. Start a majority of the voters, or check the network between the broker and them."
      - alert: TidemarkVoterMissing
        expr: max without (instance) (tidemark_quorum_voter_missing) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Voter {{ $labels.voter }} does not respond to the other controllers"
          description: "Start it, or check its controller listener. Do not stop another voter in the meantime. If it is permanently lost, start an empty node with its id."
      - alert: TidemarkVoterWithoutVote
        expr: tidemark_quorum_standing{standing=~"no_vote|catching_up|disk_full"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "This voter is running, but cannot vote ({{ $labels.standing }})"
          description: "/ready on the admin port shows the reason. Do not stop another voter in the meantime."
      - alert: TidemarkControllerNotAVoter
        expr: tidemark_quorum_standing{standing="not_a_voter"} == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "This controller is not a voter, so it cannot become the active controller"
          description: "Run kafka-metadata-quorum add-controller, or remove the controller role from the node."
      - alert: TidemarkQuorumMixed
        expr: max without (instance) (tidemark_quorum_mixed) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Some voters run Kafka and some Tidemark, so losing one voter can block all metadata changes"
          description: "Finish the rolling migration, so that all voters run the same software. /ready on the admin port lists the Kafka voters."
      - alert: TidemarkElectsOften
        expr: max without (instance) (changes(tidemark_quorum_epoch[10m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The active controller keeps changing"
          description: "Check the network between the voters and the disks of their metadata logs, or raise controller.quorum.fetch.timeout.ms."
      - alert: TidemarkLogDirectoryOffline
        expr: tidemark_log_directory_offline == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Log directory {{ $labels.dir }} is offline"
          description: "/ready on the admin port shows the cause."
      - alert: TidemarkPartitionsOffline
        expr: tidemark_partitions_offline > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions are offline"
          description: "/ready on the admin port and the broker's log show the cause."
      - alert: TidemarkPartitionsLeaderless
        expr: max without (instance, state) (tidemark_cluster_partitions{state="leaderless"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader"
          description: "Start the brokers that were last in sync. To list the partitions: tidemark kafka-topics --bootstrap-server HOST:PORT --describe --unavailable-partitions"
      - alert: TidemarkUnderMinISR
        expr: tidemark_partitions_under_min_isr > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions reject writes with acks=all"
          description: "To see which brokers are missing: tidemark kafka-topics --bootstrap-server HOST:PORT --describe --under-min-isr-partitions"
      - alert: TidemarkUnderReplicated
        expr: tidemark_partitions_under_replicated > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions have a replica that is not in sync"
          description: "The replicas of a standby always count. To list the partitions: tidemark kafka-topics --bootstrap-server HOST:PORT --describe --under-replicated-partitions"
      - alert: TidemarkReplicationStalled
        expr: tidemark_partitions_stalled > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "This broker cannot replicate {{ $value }} partitions"
          description: "The broker's log shows the leader or the partition, and the cause."
      - alert: TidemarkFollowerLags
        expr: tidemark_max_fetch_lag > 10000 and deriv(tidemark_max_fetch_lag[10m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A follower lags by {{ $value }} offsets and is not catching up"
          description: "Check the disk and the network, or raise num.replica.fetchers."
      - alert: TidemarkISRShrinksOften
        expr: increase(tidemark_isr_shrinks_total[10m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Followers keep dropping out of the ISR"
          description: "The broker's log shows the partitions. Check the disks and the network of their followers."
      - alert: TidemarkCommittedRecordsLost
        expr: |
          increase(tidemark_unclean_truncations_total[1h]) > 0
          or tidemark_unclean_truncations_total > 0 and time() - process_start_time_seconds < 3600
          or tidemark_unclean_truncations_total > 0 unless last_over_time(tidemark_unclean_truncations_total[1d] offset 1h) unless process_start_time_seconds
        labels: {severity: critical}
        annotations:
          summary: "A new leader lacks records that were committed"
          description: "The broker's log shows the partition. Save the cut-* files in its partition directory: they hold the records."
      - alert: TidemarkDiskFull
        expr: increase(tidemark_disk_full_refusals_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The broker rejects writes because a disk is full"
          description: "Free space, or lower a topic's retention, which deletes its older records. The broker recovers automatically."
      - alert: TidemarkDiskAlmostFull
        expr: tidemark_log_directory_free_bytes / tidemark_log_directory_capacity_bytes < 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.dir }} has {{ $value | humanizePercentage }} free"
          description: "tidemark_topic_size_bytes shows the largest topics, and tidemark log stats shows what retention will delete."
      - alert: TidemarkDamagedData
        expr: tidemark_damages > 0
        labels: {severity: critical}
        annotations:
          summary: "Stored records are corrupt"
          description: "Check the disk. Replicated partitions repair themselves, and tidemark why shows any corruption that remains."
      - alert: TidemarkReplicaUnrepaired
        expr: tidemark_partitions_unrepaired > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} corrupt replicas cannot be repaired, usually because no intact copy is reachable"
          description: "Start the brokers that have the other replicas. tidemark why shows the partitions, and what to do if no copy is left."
      - alert: TidemarkSegmentsRepaired
        expr: |
          increase(tidemark_segments_repaired_total[1h]) > 0
          or tidemark_segments_repaired_total > 0 and time() - process_start_time_seconds < 3600
          or tidemark_segments_repaired_total > 0 unless last_over_time(tidemark_segments_repaired_total[1d] offset 1h) unless process_start_time_seconds
        labels: {severity: warning}
        annotations:
          summary: "Corrupt or missing segments were restored from other replicas"
          description: "The broker's log shows the partitions. Check the disk, and replace it if this happens again."
      - alert: TidemarkReplicaBackfilled
        expr: |
          increase(tidemark_replica_backfills_total[1h]) > 0
          or tidemark_replica_backfills_total > 0 and time() - process_start_time_seconds < 3600
          or tidemark_replica_backfills_total > 0 unless last_over_time(tidemark_replica_backfills_total[1d] offset 1h) unless process_start_time_seconds
        labels: {severity: warning}
        annotations:
          summary: "A follower fetched records again that were missing from its log"
          description: "The broker's log shows the partitions. Check the disk, and whether another program deletes files in the log directories."
      - alert: TidemarkMetadataLogRepaired
        expr: |
          increase(tidemark_metadata_log_repairs_total[1h]) > 0
          or tidemark_metadata_log_repairs_total > 0 and time() - process_start_time_seconds < 3600
          or tidemark_metadata_log_repairs_total > 0 unless last_over_time(tidemark_metadata_log_repairs_total[1d] offset 1h) unless process_start_time_seconds
        labels: {severity: warning}
        annotations:
          summary: "The node replaced its corrupt metadata log"
          description: "Check the disk. Delete the cut-*.old files once tidemark why reports no problem; they may have the only copy of the records that were cut."
      - alert: TidemarkUncleanRecovery
        expr: |
          increase(tidemark_controller_unclean_recoveries_total[1h]) > 0
          or tidemark_controller_unclean_recoveries_total > 0 and time() - process_start_time_seconds < 3600
          or tidemark_controller_unclean_recoveries_total > 0 unless last_over_time(tidemark_controller_unclean_recoveries_total[1d] offset 1h) unless process_start_time_seconds
        labels: {severity: critical}
        annotations:
          summary: "A partition lost all in-sync replicas, and the one with the most complete log was elected"
          description: "Records that no replica had flushed may be lost. The controller's log shows the partitions."
      - alert: TidemarkNodeUnhealthy
        expr: tidemark_unhealthy == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The node cannot serve its partitions ({{ $labels.cause }})"
          description: "tidemark why shows the disk or network link at fault. The node returns by itself once that works."
      - alert: TidemarkBrokerSteppedAside
        expr: |
          increase(tidemark_step_asides_total[1h]) > 0
          or tidemark_step_asides_total > 0 and time() - process_start_time_seconds < 3600
          or tidemark_step_asides_total > 0 unless last_over_time(tidemark_step_asides_total[1d] offset 1h) unless process_start_time_seconds
        labels: {severity: warning}
        annotations:
          summary: "The broker gave up its leaderships because it was unhealthy"
          description: "The broker's log shows the cause, even if it has ended. Check the disks and the network."
      - alert: TidemarkMemoryRejections
        expr: |
          increase(tidemark_memory_rejections_total[15m]) > 0
          or tidemark_memory_rejections_total > 0 and time() - process_start_time_seconds < 900
          or tidemark_memory_rejections_total > 0 unless last_over_time(tidemark_memory_rejections_total[1d] offset 15m) unless process_start_time_seconds
        labels: {severity: warning}
        annotations:
          summary: "The node rejected requests or connections to stay below its memory limit"
          description: "Raise the limit, or delete unused groups and topics."
      - alert: TidemarkDeadLettersDropped
        expr: |
          increase(tidemark_share_dead_letters_dropped_total[1h]) > 0
          or tidemark_share_dead_letters_dropped_total > 0 and time() - process_start_time_seconds < 3600
          or tidemark_share_dead_letters_dropped_total > 0 unless last_over_time(tidemark_share_dead_letters_dropped_total[1d] offset 1h) unless process_start_time_seconds
        labels: {severity: warning}
        annotations:
          summary: "Records could not be written to a dead-letter queue"
          description: "The broker's log shows the share group and the reason."
      - alert: TidemarkShareStateUnavailable
        expr: rate(tidemark_share_state_retries_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Share groups cannot read or write their state"
          description: "Check that __share_group_state exists and has leaders. Creating it takes three brokers by default."
      - alert: TidemarkCompactionSkipsSegments
        expr: tidemark_cleaner_left_out_segments > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Compaction skips {{ $value }} segments that it cannot read"
          description: "The broker's log shows the segments. Check the disk, and run tidemark why."
      - alert: TidemarkSlowDisk
        expr: histogram_quantile(0.9, rate(tidemark_flush_seconds_bucket[30m])) > 10
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Flushes take {{ $value | humanizeDuration }}"
          description: "Check the disk and the other programs that write to it."
      - alert: TidemarkScrapeBlocked
        expr: tidemark_scrape_blocked == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The broker cannot read the state of its partitions"
          description: "A disk is probably hung. Check the kernel log and the broker's log."
      - alert: TidemarkMoveStopped
        expr: tidemark_partition_moves{state="stopped"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} moves to another log directory have stopped"
          description: "The broker's log shows the partition and the cause. Repeat the reassignment, or cancel it."
      - alert: TidemarkRemoteCopyLags
        expr: min_over_time(tidemark_remote_copy_lag_bytes[30m]) > 0 and deriv(tidemark_remote_copy_lag_bytes[30m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The upload backlog keeps growing, and is now {{ $value | humanize1024 }}B or more"
          description: "They stay on the disk until they are uploaded. tidemark why reports object storage errors; otherwise check the network, remote.log.manager.copy.max.bytes.per.second and remote.log.manager.copier.thread.pool.size."
      - alert: TidemarkRemoteTasksFail
        expr: tidemark_remote_failing_partitions > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions cannot upload or delete remote segments"
          description: "tidemark why shows the object storage error. Segments that have not been uploaded stay on the disk, and can fill it."
      - alert: TidemarkRemoteReadsFail
        expr: rate(tidemark_remote_failed_reads_total[5m]) > 0 or sum without (operation) (rate(tidemark_store_errors_total{operation="get"}[5m])) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Clients cannot read remote records"
          description: "tidemark why shows the object and the object storage error. Local records are not affected."
      - alert: TidemarkRemoteMetadataUnreadable
        expr: tidemark_remote_metadata_unreadable == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The broker cannot read __remote_log_metadata"
          description: "Remote records may be unavailable, and local segments are not deleted. tidemark why shows the cause."
      - alert: TidemarkRemoteMetadataLost
        expr: tidemark_remote_metadata_lost_partitions > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "__remote_log_metadata does not list the remote segments of {{ $value }} partitions"
          description: "tidemark why shows the offsets. Rebuild the remote log metadata from object storage with tidemark log repair."
      - alert: TidemarkRemoteMetadataExpires
        expr: tidemark_remote_metadata_outliving_topics > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "__remote_log_metadata can expire before the segments that it lists"
          description: "Set its retention.ms and retention.bytes to -1."
      - alert: TidemarkHangingTransaction
        expr: tidemark_partitions_with_late_transactions > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A transaction blocks read_committed consumers"
          description: "Run kafka-transactions find-hanging --broker-id ID with this broker's id, then kafka-transactions abort."
      - alert: TidemarkGroupLags
        expr: tidemark_group_lag_seconds > 600 and tidemark_group_members > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} lags by {{ $value | humanizeDuration }}"
          description: "To see the partition and its consumer: tidemark kafka-consumer-groups --bootstrap-server HOST:PORT --describe --group GROUP"
      - alert: TidemarkGroupWithoutMembersLags
        expr: tidemark_group_lag_seconds > 600 and tidemark_group_members == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has no members, and lags by {{ $value | humanizeDuration }}"
          description: "Start its consumers; tidemark why --group shows details. Silence this alert for a group that runs only occasionally, or that assigns its partitions itself."
      - alert: TidemarkGroupsRebalanceOften
        expr: increase(tidemark_group_rebalances_total{protocol!="share"}[10m]) > 30
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Groups keep rebalancing"
          description: "The broker's log shows the group. Check max.poll.interval.ms of its consumers."
      - alert: TidemarkProducesFail
        expr: rate(tidemark_failed_produces_total[5m]) / rate(tidemark_produces_total[5m]) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the produced batches are rejected"
          description: "tidemark_errors_total shows the error, and tidemark_topic_failed_produces_total or the audit log shows the topic."
      - alert: TidemarkCompactionFails
        expr: tidemark_cleaner_uncleanable_partitions > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions are no longer compacted"
          description: "The broker's log shows the partition and the cause."
      - alert: TidemarkCertificateExpires
        expr: tidemark_certificate_expiry_seconds < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "A certificate of listener {{ $labels.listener }} expires in {{ $value | humanizeDuration }}"
          description: "Replace the keystore. The broker reloads it within a minute, or logs why it cannot."
      - alert: TidemarkCertificateRejected
        expr: tidemark_certificate_reload_rejected > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Listener {{ $labels.listener }} cannot use its changed keystore or truststore, and keeps the previous ones"
          description: "Correct the file before the node restarts, because a restart loads it. tidemark why and the log have the reason."
      - alert: TidemarkHandlerPanics
        expr: |
          increase(tidemark_handler_panics_total[15m]) > 0
          or tidemark_handler_panics_total > 0 and time() - process_start_time_seconds < 900
          or tidemark_handler_panics_total > 0 unless last_over_time(tidemark_handler_panics_total[1d] offset 15m) unless process_start_time_seconds
        labels: {severity: warning}
        annotations:
          summary: "A request hit a bug in the broker"
          description: "Report the stack trace from the broker's log."
      - alert: TidemarkGroupMetricsOmitted
        expr: tidemark_metrics_omitted_series{detail="group"} > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Scrapes omit the lag of each group, so the lag alerts cannot fire"
          description: "A node with an authorizer shows names only with a token: set tidemark.admin.token.file, and send it with each scrape. If a token is set, there are too many groups: raise tidemark.metrics.max.series, delete unused groups, or alert on tidemark_max_lag_seconds."
      - alert: TidemarkMetricsOmitted
        expr: tidemark_metrics_omitted_series{detail!="group"} > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Scrapes omit the {{ $value }} series of the detail {{ $labels.detail }}"
          description: "A node with an authorizer shows names only with a token: set tidemark.admin.token.file, and send it with each scrape. If a token is set, raise tidemark.metrics.max.series, or silence this alert for a detail that you do not need."
