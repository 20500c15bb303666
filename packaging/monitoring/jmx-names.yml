# Recording rules that give Tidemark's metrics the names that the Prometheus JMX exporter's example configuration gives
# to Kafka's, so that existing alerts keep working. They keep all target labels. They differ from Kafka's as follows:
#
# - kafka_controller_*: Only the active controller reports the counts, so sum and max agree. Standby controllers report
#   0, and omit the numbers of active brokers, topics and partitions.
# - activecontrollercount: 1 on a single node too, so sum it per cluster.
# - uncleanleaderelections_total: Includes unclean recoveries, even those that lose nothing.
# - brokerstate: 1 (starting), 3 (running) or 7 (shutting down).
# - kafka_cluster_partition_under*: Only affected partitions have a series. If no partition is affected, or there are
#   too many for the series limit, the broker reports its total without topic and partition.
# - kafka_server_brokertopicmetrics_*: As in Kafka, there is a series per topic and a total, so select topic="" or
#   topic!="" in a sum. Coordinators' writes are not counted, and bytesrejected counts all rejected batches.
# - kafka_network_requestmetrics_*: No version label and no error="NONE". Some API names differ in case, such as
#   InitProducerID.
# - totaltimems: The quantiles 0.50, 0.95, 0.99 and 0.999 over five minutes. They are estimated from buckets that grow
#   by a factor of 4, up to 26 seconds.
# - uncleanable_*: Per broker, without logDirectory.
groups:
  - name: tidemark-jmx-names
    rules:
      # Standby controllers report 0 problems, so that a sum counts each problem once.
      - record: kafka_controller_kafkacontroller_activecontrollercount
        expr: tidemark_controller_active
      - record: kafka_controller_kafkacontroller_offlinepartitionscount
        expr: tidemark_controller_offline_partitions or 0 * tidemark_controller_active
      - record: kafka_controller_kafkacontroller_preferredreplicaimbalancecount
        expr: tidemark_controller_imbalanced_partitions or 0 * tidemark_controller_active
      - record: kafka_controller_kafkacontroller_fencedbrokercount
        expr: sum without (state) (tidemark_controller_brokers{state="fenced"}) or 0 * tidemark_controller_active
      - record: kafka_controller_controllerstats_uncleanleaderelections_total
        expr: tidemark_controller_unclean_elections_total or 0 * tidemark_controller_active

      # Standby controllers omit the size of the cluster, because a 0 would trigger alerts such as "fewer than 3".
      - record: kafka_controller_kafkacontroller_activebrokercount
        expr: sum without (state) (tidemark_controller_brokers{state="active"})
      - record: kafka_controller_kafkacontroller_globaltopiccount
        expr: tidemark_controller_topics
      - record: kafka_controller_kafkacontroller_globalpartitioncount
        expr: tidemark_controller_partitions

      # 3 is RUNNING, 7 is SHUTTING_DOWN and 1 is STARTING.
      - record: kafka_server_kafkaserver_brokerstate
        expr: |
          (3 * (tidemark_ready == 1) or 7 + 0 * (tidemark_start_milliseconds > 0) or 1 + tidemark_ready)
          and tidemark_broker_role == 1

      # Replication
      - record: kafka_server_replicamanager_partitioncount
        expr: tidemark_partitions and tidemark_broker_role == 1
      - record: kafka_server_replicamanager_leadercount
        expr: tidemark_partitions_led
      - record: kafka_server_replicamanager_underreplicatedpartitions
        expr: tidemark_partitions_under_replicated
      - record: kafka_server_replicamanager_underminisrpartitioncount
        expr: tidemark_partitions_under_min_isr
      - record: kafka_server_replicamanager_atminisrpartitioncount
        expr: tidemark_partitions_at_min_isr
      - record: kafka_server_replicamanager_offlinereplicacount
        expr: tidemark_partitions_offline
      - record: kafka_server_replicamanager_isrshrinks_total
        expr: tidemark_isr_shrinks_total
      - record: kafka_server_replicamanager_isrexpands_total
        expr: tidemark_isr_expands_total
      - record: kafka_server_replicamanager_failedisrupdates_total
        expr: tidemark_failed_isr_changes_total
      - record: kafka_server_replicafetchermanager_maxlag
        expr: tidemark_max_fetch_lag
        labels: {clientId: Replica}
      - record: kafka_server_replicafetchermanager_failedpartitionscount
        expr: tidemark_partitions_stalled
        labels: {clientId: Replica}

      # A broker that lists no partitions, because none or too many are affected, reports its total instead.
      - record: kafka_cluster_partition_underreplicated
        expr: tidemark_partition_under_replicated or ignoring (topic, partition) tidemark_partitions_under_replicated
      - record: kafka_cluster_partition_underminisr
        expr: tidemark_partition_under_min_isr or ignoring (topic, partition) tidemark_partitions_under_min_isr

      # Transactions
      - record: kafka_server_replicamanager_partitionswithlatetransactionscount
        expr: tidemark_partitions_with_late_transactions
      - record: kafka_server_replicamanager_produceridcount
        expr: tidemark_producer_ids
      - record: kafka_cluster_partition_laststableoffsetlag
        expr: tidemark_partition_last_stable_offset_lag

      # As in Kafka, the series without a topic label is the broker's total.
      - record: kafka_server_brokertopicmetrics_bytesin_total
        expr: tidemark_bytes_in_total or tidemark_topic_bytes_in_total
      - record: kafka_server_brokertopicmetrics_bytesout_total
        expr: tidemark_bytes_out_total or tidemark_topic_bytes_out_total
      - record: kafka_server_brokertopicmetrics_messagesin_total
        expr: tidemark_records_in_total or tidemark_topic_records_in_total
      - record: kafka_server_brokertopicmetrics_bytesrejected_total
        expr: tidemark_bytes_rejected_total or tidemark_topic_bytes_rejected_total
      - record: kafka_server_brokertopicmetrics_totalproducerequests_total
        expr: tidemark_produces_total or tidemark_topic_produces_total
      - record: kafka_server_brokertopicmetrics_totalfetchrequests_total
        expr: tidemark_fetches_total or tidemark_topic_fetches_total
      - record: kafka_server_brokertopicmetrics_failedproducerequests_total
        expr: tidemark_failed_produces_total or tidemark_topic_failed_produces_total
      - record: kafka_server_brokertopicmetrics_failedfetchrequests_total
        expr: tidemark_failed_fetches_total or tidemark_topic_failed_fetches_total
      - record: kafka_server_brokertopicmetrics_replicationbytesin_total
        expr: tidemark_replication_bytes_in_total
      - record: kafka_server_brokertopicmetrics_replicationbytesout_total
        expr: tidemark_replication_bytes_out_total

      # Requests
      - record: kafka_network_requestmetrics_requests_total
        expr: sum without (api) (label_replace(tidemark_requests_total, "request", "$1", "api", "(.*)"))
      - record: kafka_network_requestmetrics_errors_total
        expr: sum without (api) (label_replace(tidemark_errors_total, "request", "$1", "api", "(.*)"))
      - record: kafka_network_requestmetrics_totaltimems_count
        expr: sum without (api) (label_replace(tidemark_request_seconds_count, "request", "$1", "api", "(.*)"))

      # The quantile of an idle API is NaN, which the comparison drops in favor of 0.
      - record: kafka_network_requestmetrics_totaltimems
        expr: |
          sum without (api) (label_replace(
            1000 * histogram_quantile(0.50, rate(tidemark_request_seconds_bucket[5m])) >= 0
            or 0 * tidemark_request_seconds_count, "request", "$1", "api", "(.*)"))
        labels: {quantile: "0.50"}
      - record: kafka_network_requestmetrics_totaltimems
        expr: |
          sum without (api) (label_replace(
            1000 * histogram_quantile(0.95, rate(tidemark_request_seconds_bucket[5m])) >= 0
            or 0 * tidemark_request_seconds_count, "request", "$1", "api", "(.*)"))
        labels: {quantile: "0.95"}
      - record: kafka_network_requestmetrics_totaltimems
        expr: |
          sum without (api) (label_replace(
            1000 * histogram_quantile(0.99, rate(tidemark_request_seconds_bucket[5m])) >= 0
            or 0 * tidemark_request_seconds_count, "request", "$1", "api", "(.*)"))
        labels: {quantile: "0.99"}
      - record: kafka_network_requestmetrics_totaltimems
        expr: |
          sum without (api) (label_replace(
            1000 * histogram_quantile(0.999, rate(tidemark_request_seconds_bucket[5m])) >= 0
            or 0 * tidemark_request_seconds_count, "request", "$1", "api", "(.*)"))
        labels: {quantile: "0.999"}

      # Logs and compaction
      - record: kafka_log_logmanager_offlinelogdirectorycount
        expr: sum without (dir) (tidemark_log_directory_offline)
      - record: kafka_log_log_size
        expr: tidemark_partition_size_bytes
      - record: kafka_log_log_logstartoffset
        expr: tidemark_partition_start_offset
      - record: kafka_log_log_logendoffset
        expr: tidemark_partition_end_offset
      - record: kafka_log_log_numlogsegments
        expr: tidemark_partition_segments
      - record: kafka_log_logcleanermanager_uncleanable_partitions_count
        expr: tidemark_cleaner_uncleanable_partitions and tidemark_broker_role == 1
      - record: kafka_log_logcleanermanager_uncleanable_bytes
        expr: tidemark_cleaner_uncleanable_bytes
      - record: kafka_log_logcleanermanager_max_dirty_percent
        expr: floor(100 * tidemark_cleaner_max_dirty_ratio) and tidemark_broker_role == 1
      - record: kafka_log_logcleanermanager_time_since_last_run_ms
        expr: (1000 * tidemark_cleaner_idle_seconds >= 0 or 0 * tidemark_broker_role) and tidemark_broker_role == 1
