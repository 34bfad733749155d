# One Criterion program per folder.
gem_folders(assertions bookie_client bookie_core bookie_journal bookie_node bookie_protocol bookie_store broker_http broker_manage
        bookie_upkeep broker_auth broker_avro broker_compaction broker_config broker_dispatch broker_front broker_placement broker_log broker_node broker_objects broker_offload broker_owners broker_policies broker_replication broker_topic broker_transactions broker_websocket cli client example
        keeper ledger
        meta_client meta_log meta_move meta_node meta_replica meta_tree broker_schemas
    meta_watch meta_zk proto raft runtime)
gem_folders(kafka_security)
gem_folders(broker_halves)
gem_folders(kafka_groups)
gem_folders(kafka_topics)
gem_folders(kafka_transactions)
gem_folders(broker_trace)
gem_folders(broker_topic_policies broker_unit_table)
gem_folders(broker_expiry broker_handles)
gem_folders(broker_offsets broker_split)
gem_folders(kafka_assigned registry)
gem_folders(broker_forms)
gem_folders(broker_filters)
gem_folders(broker_nng)
gem_folders(broker_idempotence)
gem_folders(broker_retries)
gem_folders(mqtt mqtt_front)
gem_folders(amqp)
gem_folders(broker_definitions broker_records)
gem_folders(rocketmq_topics)
