# The model of the whole system: up to three regions and an object store.
gem_sim_test(system
    SOURCES
        acts.c audiences.c clients.c damage.c disks.c disturbances.c elasticity.c ending.c evictions.c faults.c features.c fetchers.c halves.c last_values.c library.c
        listener.c machines.c metadata.c nng_clients.c nng_one_way.c nng_wire.c oracle.c plan.c proxies.c
        queue_changes.c queue_rules.c queue_setup.c queue_trace.c replica_faults.c rest.c run.c servers.c
        shrink.c store.c test_excuses.c test_last_values.c test_system.c tools.c transactions.c ../ledger/nodes.c
        undeletion/undeletion.c backups.c ../../../cli/backup/restore_dir.c
        kafka/acts.c kafka/consumers.c kafka/members.c kafka/offsets.c kafka/process.c kafka/producers.c
        kafka/sharers.c ../kafka/link.c ../kafka/requests.c
        mqtt/acts.c mqtt/bugs.c mqtt/delivery_rules.c mqtt/ending.c mqtt/fleet.c mqtt/history.c mqtt/pulsar_clients.c
        mqtt/setup.c mqtt/stored_rules.c mqtt/survivors.c mqtt/test_mqtt.c ../mqtt/device.c ../mqtt/device_session.c
        amqp/acts.c amqp/applications.c amqp/connection.c amqp/ending.c amqp/flows.c amqp/probes.c amqp/rules.c
        amqp/bindings.c amqp/setup.c amqp/streams.c amqp/test_amqp.c
        rocketmq/acts.c rocketmq/consumers.c rocketmq/link.c rocketmq/orders.c rocketmq/producers.c
        rocketmq/test_rocketmq.c
        scripts/plan_text.c scripts/script.c scripts/test_backups.c scripts/test_schemas.c
        standby/acts.c standby/compare.c standby/pair.c standby/test_standby.c
        together/amqp_guest.c together/mqtt_guest.c together/search.c together/setup.c together/test_together.c
        together/test_bugs.c together/test_survivors.c together/trends.c
    DEPENDS gem_broker_service_planted gem_broker_topic_planted gem_broker_standby_planted
        gem_broker_node gem_broker_amqp gem_broker_mqtt gem_broker_fetch gem_broker_rpc gem_broker_proxy
        gem_broker_config gem_client gem_autorecovery gem_bookie_repairer gem_ledger
        gem_bookie_node gem_meta_move gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime
    TIMEOUT 1500)
if(TARGET sim_system)
    foreach(name image_write_session record_add_id record_remove_id record_deliver record_clear_will record_connect record_scan
            shard_end_open shard_end_close)
        target_link_options(sim_system PRIVATE -Wl,--wrap=mqtt_${name})
    endforeach()
    foreach(name from_publish new compact read hold drop would_cycle)
        target_link_options(sim_system PRIVATE -Wl,--wrap=amqp_message_${name})
    endforeach()
    foreach(name broker_spill_read proto_amqp_method_decode search_payload_matches trend_table_add
            ledger_client_fullest managed_draft_delete managed_ledger_bytes_behind
            broker_recovery_of rt_conn_dial)
        target_link_options(sim_system PRIVATE -Wl,--wrap=${name})
    endforeach()
endif()
