# Subscriptions on a topic whose managed ledger is in memory. The linker redirects calls to storage to stage_faults.c.
gem_unit_test(broker_dispatch SOURCES test_chunks.c test_churn.c test_damaged.c test_dedup.c test_delayed.c test_failover.c test_figures.c test_limits.c test_lost.c test_many_cursors.c test_memory.c test_migration.c test_features.c test_policies.c test_publish_rate.c test_rate.c test_remote.c test_replicated_subscriptions.c test_replicated_topic.c test_replicator.c test_restart.c
    test_search.c test_sparse.c test_stamping.c test_takers.c test_ack_replay.c test_pending_acks.c test_transaction_buffer.c test_transactions.c test_txn_snapshots.c test_upkeep.c test_why.c stage.c stage_faults.c
    DEPENDS gem_test_lib gem_broker_features gem_broker_topic gem_proto gem_runtime)
if(TARGET unit_broker_dispatch)
    foreach(name broker_ack_log_open broker_ack_log_trim broker_ack_log_close broker_snapshot_get broker_snapshot_put managed_ledger_read managed_ledger_append managed_ledger_terminate managed_ledger_trim managed_ledger_truncate managed_cursor_changed
            managed_cursor_flush managed_cursor_delete
            managed_ledger_set_property meta_record_read managed_cursor_open broker_topic_end broker_topic_discard
            broker_sequence_ids_of replication_remote_join replication_remote_leave replication_peer_hold replication_peer_drop replication_memory_reserve replication_memory_set
            broker_producer_publish client_producer_open client_producer_send_entry client_producer_close
            client_producer_partitions client_producer_replication_level
            client_open client_close client_credentials_of meta_record_follow meta_records_unwatch
            meta_records_are_reachable managed_ledger_discard managed_caches_expire)
        target_link_options(unit_broker_dispatch PRIVATE -Wl,--wrap=${name})
    endforeach()
endif()
