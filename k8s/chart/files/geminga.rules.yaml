# Alert rules for Prometheus. docs/run-book.md says what each of them means and what to do.
groups:
  - name: geminga
    rules:
      - alert: GemingaServerDown
        expr: up{job="geminga"} == 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} does not answer", runbook_url: "docs/run-book.md#server-alerts"}
      # The findings of geminga status. Only the leading broker has the metric, and another one may take over.
      - alert: GemingaBrokerMissing
        expr: max by (cluster, kind) (geminga_health_findings{entry="GemingaBrokerMissing"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "A broker of {{ $labels.cluster }} has ended without a shutdown, or hangs", runbook_url: "docs/run-book.md#server-alerts"}
      - alert: GemingaBookieDown
        expr: max by (cluster, kind) (geminga_health_findings{entry="GemingaBookieDown"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "A bookie of {{ $labels.cluster }} is down, or too few are writable", runbook_url: "docs/run-book.md#storage-alerts"}
      - alert: GemingaBrokersDiffer
        expr: max by (cluster, kind) (geminga_health_findings{entry="GemingaBrokersDiffer"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "The brokers of {{ $labels.cluster }} differ in their settings or versions", runbook_url: "docs/run-book.md#server-alerts"}
      - alert: GemingaOffloadFails
        expr: max by (cluster, kind) (geminga_health_findings{entry="GemingaOffloadFails"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Topics of {{ $labels.cluster }} cannot offload to tiered storage", runbook_url: "docs/run-book.md#storage-alerts"}
      - alert: GemingaBackupsFail
        expr: max by (cluster, kind) (geminga_health_findings{entry="GemingaBackupsFail"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The scheduled backups of {{ $labels.cluster }} fail", runbook_url: "docs/run-book.md#backup-and-replication-alerts"}
      - alert: GemingaProducersRefused
        expr: max by (cluster, kind) (geminga_health_findings{entry="GemingaProducersRefused"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Topics of {{ $labels.cluster }} refuse their producers", runbook_url: "docs/run-book.md#publisher-alerts"}
      - alert: GemingaProblem
        expr: max by (cluster, kind) (geminga_health_findings{entry="GemingaProblem"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "geminga status shows the problem {{ $labels.kind }} in {{ $labels.cluster }}", runbook_url: "docs/run-book.md#server-alerts"}
      - alert: GemingaHealthUnknown
        expr: max by (cluster, kind) (geminga_health_findings{entry="GemingaHealthUnknown"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "A part of {{ $labels.cluster }} cannot be checked", runbook_url: "docs/run-book.md#server-alerts"}
      - alert: GemingaMetricsWithheld
        expr: geminga_broker_metrics_withheld == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} shows Prometheus no metrics of topics: it needs a login with a role in metricsRoles", runbook_url: "docs/run-book.md#server-alerts"}
      - alert: GemingaCertificateExpires
        expr: geminga_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "The certificate {{ $labels.file }} of {{ $labels.instance }} expires within two weeks, or has expired", runbook_url: "docs/run-book.md#server-alerts"}
      - alert: GemingaNoMetadataService
        expr: geminga_metadata_connected == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has no session with the metadata service", runbook_url: "docs/run-book.md#server-alerts"}
      - alert: GemingaNoMetadataLeader
        expr: sum by (cluster) (geminga_meta_leader) != 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The metadata service has no leader", runbook_url: "docs/run-book.md#server-alerts"}
      - alert: GemingaMetadataServerMissing
        expr: geminga_meta_peers_connected < quorum_size - 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} does not reach all metadata servers", runbook_url: "docs/run-book.md#server-alerts"}
      - alert: GemingaBookieNotWritable
        expr: bookie_SERVER_STATUS != 1
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Bookie {{ $labels.instance }} is read-only or not registered", runbook_url: "docs/run-book.md#storage-alerts"}
      - alert: GemingaBookieDiskFull
        expr: geminga_bookie_disk_free_bytes / geminga_bookie_disk_bytes < 0.15
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "A disk of bookie {{ $labels.instance }} has {{ $value | humanizePercentage }} free", runbook_url: "docs/run-book.md#storage-alerts"}
      - alert: GemingaLedgersNotDeleted
        expr: increase(geminga_bookie_failed_collections[1h]) > 0
        labels: {severity: warning}
        annotations: {summary: "Bookie {{ $labels.instance }} cannot delete ledgers", runbook_url: "docs/run-book.md#storage-alerts"}
      - alert: GemingaLedgersLackCopies
        expr: replication_auditor_NUM_UNDER_REPLICATED_LEDGERS_GUAGE > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} ledgers lack copies", runbook_url: "docs/run-book.md#storage-alerts"}
      - alert: GemingaLedgersInTooFewRacks
        expr: replication_auditor_NUM_LEDGERS_NOT_ADHERING_TO_PLACEMENT_POLICY > 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} ledgers have their copies in too few racks", runbook_url: "docs/run-book.md#storage-alerts"}
      - alert: GemingaDamagedData
        expr: increase(geminga_bookie_corrupt_extents[1h]) > 0
        labels: {severity: critical}
        annotations: {summary: "A disk of bookie {{ $labels.instance }} returns damaged data", runbook_url: "docs/run-book.md#damage-and-loss-alerts"}
      - alert: GemingaDataLost
        expr: max without (instance, pod) (geminga_damage_reports{kind="lost"}) > 0
        labels: {severity: critical}
        annotations: {summary: "Data is lost; geminga status names the topics", runbook_url: "docs/run-book.md#damage-and-loss-alerts"}
      - alert: GemingaDamageReported
        expr: max without (instance, pod, kind) (geminga_damage_reports{kind!="lost"}) > 0
        labels: {severity: warning}
        annotations: {summary: "Servers have found damaged data; geminga status shows their reports", runbook_url: "docs/run-book.md#damage-and-loss-alerts"}
      - alert: GemingaBackupIsOld
        expr: min without (instance, pod) (geminga_backup_age_seconds) > 3 * max without (instance, pod) (geminga_backup_interval_seconds > 0)
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "The last backup is {{ $value }} seconds old", runbook_url: "docs/run-book.md#backup-and-replication-alerts"}
      - alert: GemingaBrokerSteppedAside
        expr: geminga_broker_stepped_aside == 1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "Broker {{ $labels.instance }} is cut off and serves no clients", runbook_url: "docs/run-book.md#server-alerts"}
      - alert: GemingaBrokersUnreachable
        expr: geminga_broker_unreachable_brokers > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Broker {{ $labels.instance }} cannot reach {{ $value }} other brokers", runbook_url: "docs/run-book.md#server-alerts"}
      - alert: GemingaTopicsStalled
        expr: geminga_broker_stalled_topics > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} topics on {{ $labels.instance }} cannot store messages", runbook_url: "docs/run-book.md#server-alerts"}
      - alert: GemingaBookieInDoubt
        expr: geminga_bookie_in_doubt == 1
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Bookie {{ $labels.instance }} still checks what it lost in a crash", runbook_url: "docs/run-book.md#storage-alerts"}
      - alert: GemingaEntriesLost
        expr: increase(geminga_bookie_lost_ranges[1h]) > 0
        labels: {severity: critical}
        annotations: {summary: "No bookie has some entries of ledgers on {{ $labels.instance }}", runbook_url: "docs/run-book.md#damage-and-loss-alerts"}
      - alert: GemingaLostEntriesSkipped
        expr: increase(geminga_broker_lost_entries_total[5m]) > 0
        labels: {severity: critical}
        annotations: {summary: "Subscriptions on {{ $labels.instance }} meet entries that no bookie has", runbook_url: "docs/run-book.md#damage-and-loss-alerts"}
      # Only the subscriptions of Pulsar's consumers have geminga_subscription_stalled_seconds.
      - alert: GemingaBacklogGrows
        expr: pulsar_subscription_back_log > 100000 and deriv(pulsar_subscription_back_log[30m]) > 0 and geminga_subscription_stalled_seconds
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "The backlog of {{ $labels.subscription }} on {{ $labels.topic }} grows: {{ $value }}", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaNoConsumer
        expr: pulsar_subscription_back_log{namespace!="pulsar/system"} > 0 and pulsar_subscription_consumers_count == 0 and geminga_subscription_stalled_seconds
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "Nobody consumes {{ $labels.subscription }} on {{ $labels.topic }}", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaNoAcknowledgements
        expr: pulsar_subscription_unacked_messages > 0 and geminga_subscription_stalled_seconds > 300
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Consumers of {{ $labels.subscription }} on {{ $labels.topic }} do not acknowledge", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaBacklogQuota
        expr: pulsar_storage_backlog_size / (pulsar_storage_backlog_quota_limit > 0) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The backlog of {{ $labels.topic }} has nearly reached its quota", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaReplicationDisconnected
        expr: pulsar_replication_connected_count == 0 and max_over_time(pulsar_replication_backlog[10m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.topic }} is not replicated to {{ $labels.remote_cluster }}", runbook_url: "docs/run-book.md#backup-and-replication-alerts"}
      - alert: GemingaRegionAtRisk
        expr: geminga_region_loss_seconds > 300 or geminga_region_unknown_topics > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Geo-replication of {{ $labels.namespace }} from {{ $labels.cluster }} is over 5 minutes behind, or its lag is unknown", runbook_url: "docs/run-book.md#backup-and-replication-alerts"}
      # Only the leading broker has these metrics, and another one may take over.
      - alert: GemingaStandbyBehind
        expr: max without (instance, pod) (geminga_standby_problem == 1 unless on (job, instance) geminga_standby_role{standby_role="fenced"})
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The standby of {{ $labels.cluster }} has no recent cut, or lacks a bookie; geminga region status says why", runbook_url: "docs/run-book.md#backup-and-replication-alerts"}
      - alert: GemingaClusterFenced
        expr: max without (instance, pod) (geminga_standby_role{standby_role="fenced"})
        labels: {severity: critical}
        annotations: {summary: "The former primary of {{ $labels.cluster }} is fenced, and may have messages that the promoted cluster lacks", runbook_url: "docs/run-book.md#backup-and-replication-alerts"}
      - alert: GemingaPrimaryWaits
        expr: max without (instance, pod) (geminga_standby_role{standby_role="waiting"})
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The primary of {{ $labels.cluster }} serves no clients until its standby answers", runbook_url: "docs/run-book.md#backup-and-replication-alerts"}
      - alert: GemingaClusterIsCopy
        expr: geminga_cluster_is_copy > 0
        labels: {severity: warning}
        annotations: {summary: "Cluster {{ $labels.cluster }} is taken for a copy of another one", runbook_url: "docs/run-book.md#backup-and-replication-alerts"}
      - alert: GemingaSlowStorage
        expr: increase(pulsar_storage_write_latency_overflow[5m]) > 0
        labels: {severity: warning}
        annotations: {summary: "Storing messages of {{ $labels.topic }} took more than a second", runbook_url: "docs/run-book.md#storage-alerts"}
      - alert: GemingaMemoryFull
        expr: geminga_memory_budget_used_bytes / geminga_memory_budget_limit_bytes > 0.9
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} reads no more from some connections", runbook_url: "docs/run-book.md#server-alerts"}
      - alert: GemingaFileDescriptors
        expr: process_open_fds / process_max_fds > 0.8
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} will soon refuse connections", runbook_url: "docs/run-book.md#server-alerts"}
      - alert: GemingaDeadLettersStuck
        expr: geminga_queue_dead_letters_waiting > 0 and increase(geminga_queue_dead_letter_failures_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Dead letters of {{ $labels.subscription }} on {{ $labels.topic }} cannot be stored", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaHalfMessagesParked
        expr: geminga_half_parked > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} half messages on {{ $labels.topic }} have no verdict and are not checked any more", runbook_url: "docs/run-book.md#publisher-alerts"}
      - alert: GemingaHalfMessagesStuck
        expr: geminga_half_committed_waiting > 0 and increase(geminga_half_delivered_total[5m]) == 0 or geminga_scheduled_stuck > 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} committed half messages or delayed messages on {{ $labels.topic }} do not reach their topic", runbook_url: "docs/run-book.md#publisher-alerts"}
      - alert: GemingaKafkaGroupDead
        expr: sum without (instance, pod, partition) (geminga_kafka_group_lag_records and geminga_kafka_group_stalled_seconds > 300 and geminga_kafka_group_empty == 1)
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Kafka group {{ $labels.group }} has no member, and {{ $value }} records of {{ $labels.topic }} in {{ $labels.namespace }} wait", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaKafkaGroupStuck
        expr: max without (instance, pod, partition) (geminga_kafka_group_stalled_seconds > 300 and geminga_kafka_group_empty == 0)
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Kafka group {{ $labels.group }} has not advanced on a partition of {{ $labels.topic }} in {{ $labels.namespace }} for {{ $value | humanizeDuration }}", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaKafkaGroupBehind
        expr: max without (instance, pod, partition) (geminga_kafka_group_lag_seconds > 900 and deriv(geminga_kafka_group_lag_seconds[30m]) > 0 unless geminga_kafka_group_stalled_seconds > 300)
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "Kafka group {{ $labels.group }} falls behind on {{ $labels.topic }} in {{ $labels.namespace }}: {{ $value | humanizeDuration }}", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaRocketmqGroupDead
        expr: sum without (instance, pod, queue) (geminga_rocketmq_group_lag_messages and geminga_rocketmq_group_stalled_seconds > 300 and geminga_rocketmq_group_empty == 1)
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "RocketMQ group {{ $labels.group }} has no member, and {{ $value }} messages of {{ $labels.topic }} in {{ $labels.namespace }} wait", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaRocketmqGroupStuck
        expr: max without (instance, pod, queue) (geminga_rocketmq_group_stalled_seconds > 300 and geminga_rocketmq_group_empty == 0)
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "RocketMQ group {{ $labels.group }} has not advanced on a queue of {{ $labels.topic }} in {{ $labels.namespace }} for {{ $value | humanizeDuration }}", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaRocketmqGroupBehind
        expr: max without (instance, pod, queue) (geminga_rocketmq_group_lag_seconds > 900 and deriv(geminga_rocketmq_group_lag_seconds[30m]) > 0 unless geminga_rocketmq_group_stalled_seconds > 300)
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "RocketMQ group {{ $labels.group }} falls behind on {{ $labels.topic }} in {{ $labels.namespace }}: {{ $value | humanizeDuration }}", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaMqttSharedSubscriptionStalled
        expr: max without (instance, pod, topic) (geminga_mqtt_shared_stalled_seconds > 300)
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "No MQTT client takes the messages of {{ $labels.group }} in {{ $labels.namespace }}", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaMqttMessagesDropped
        expr: increase(geminga_mqtt_dropped_full_total[10m]) + increase(geminga_mqtt_dropped_too_large_total[10m]) > 0
        labels: {severity: warning}
        annotations: {summary: "MQTT sessions on {{ $labels.instance }} did not get messages; geminga status names those that are full", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaMqttMessagesUnstored
        expr: increase(geminga_mqtt_messages_unstored_total[10m]) > 0
        labels: {severity: warning}
        annotations: {summary: "Data topics refuse messages of MQTT devices on {{ $labels.instance }}", runbook_url: "docs/run-book.md#publisher-alerts"}
      - alert: GemingaAmqpMessagesRefused
        expr: increase(geminga_amqp_messages_refused_total[10m]) > 0
        labels: {severity: warning}
        annotations: {summary: "Queues refuse messages of AMQP publishers or MQTT devices on {{ $labels.instance }}", runbook_url: "docs/run-book.md#publisher-alerts"}
      - alert: GemingaAmqpPublishersBlocked
        expr: geminga_amqp_blocked_connections > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} AMQP connections on {{ $labels.instance }} cannot publish", runbook_url: "docs/run-book.md#publisher-alerts"}
      - alert: GemingaAmqpDeadLettersStuck
        expr: geminga_amqp_queue_dead_letters_waiting > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Dead letters of queue {{ $labels.queue }} in {{ $labels.namespace }} keep waiting", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaAmqpQueueStalled
        expr: geminga_amqp_queue_messages_ready > 0 and geminga_amqp_queue_consumers > 0 and increase(geminga_amqp_queue_delivered_total[15m]) == 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Consumers of queue {{ $labels.queue }} in {{ $labels.namespace }} take no messages", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaAmqpConsumerStuck
        expr: geminga_amqp_queue_unacked_seconds > 300
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A consumer of queue {{ $labels.queue }} in {{ $labels.namespace }} has settled no message for {{ $value | humanizeDuration }}", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaAmqpNoConsumer
        expr: geminga_amqp_queue_messages_ready > 0 and geminga_amqp_queue_consumers == 0 and increase(geminga_amqp_queue_delivered_total[15m]) == 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "Nobody consumes the {{ $value }} messages of queue {{ $labels.queue }} in {{ $labels.namespace }}", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaAmqpQueueGrows
        expr: geminga_amqp_queue_messages_ready > 100000 and deriv(geminga_amqp_queue_messages_ready[30m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "The queue {{ $labels.queue }} in {{ $labels.namespace }} grows: {{ $value }} messages", runbook_url: "docs/run-book.md#consumer-alerts"}
      - alert: GemingaCanaryGaps
        expr: increase(geminga_canary_gaps_total[1h]) > 0
        labels: {severity: critical}
        annotations: {summary: "Messages of {{ $labels.topic }} were not delivered", runbook_url: "docs/run-book.md#canary-alerts"}
      - alert: GemingaCanaryCopies
        expr: increase(geminga_canary_copies_total[1h]) > 0
        labels: {severity: warning}
        annotations: {summary: "Messages of {{ $labels.topic }} were stored twice or out of order", runbook_url: "docs/run-book.md#canary-alerts"}
      - alert: GemingaCanarySilent
        expr: geminga_canary_silence_seconds > 60
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "No message has come through broker {{ $labels.broker }} for {{ $value }} s", runbook_url: "docs/run-book.md#canary-alerts"}
      - alert: GemingaCanarySlow
        expr: histogram_quantile(0.99, rate(geminga_canary_latency_seconds_bucket[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Messages through broker {{ $labels.broker }} take more than a second", runbook_url: "docs/run-book.md#canary-alerts"}
      - alert: GemingaCanaryBlind
        expr: geminga_canary_check_age_seconds > 300
        labels: {severity: warning}
        annotations: {summary: "Canary {{ $labels.instance }} cannot follow the brokers", runbook_url: "docs/run-book.md#canary-alerts"}
