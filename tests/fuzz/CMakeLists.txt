# Each file has one fuzz target. Fuzzing of target NAME starts from the inputs in corpus/NAME.
gem_fuzz_target(avro SOURCES fuzz_avro.c
    DEPENDS gem_broker_schemas gem_broker_avro gem_runtime RUNS 2000)
gem_fuzz_target(registry_avro SOURCES registry/fuzz_avro.c registry/formats.c DEPENDS gem_broker_registry_formats RUNS 3000)
gem_fuzz_target(registry_descriptor SOURCES registry/fuzz_descriptor.c registry/formats.c DEPENDS gem_broker_registry_formats RUNS 3000)
gem_fuzz_target(registry_json SOURCES registry/fuzz_json.c registry/formats.c DEPENDS gem_broker_registry_formats RUNS 3000)
gem_fuzz_target(registry_protobuf SOURCES registry/fuzz_protobuf.c registry/formats.c DEPENDS gem_broker_registry_formats RUNS 3000)
gem_fuzz_target(bookie_answers SOURCES fuzz_bookie_answers.c
    DEPENDS gem_bookie_client gem_sim gem_proto gem_runtime RUNS 3000)
gem_fuzz_target(bookie_connection
    SOURCES fuzz_bookie_connection.c ../unit/bookie_core/fake_journal.c
        ../unit/bookie_core/fake_store.c
    DEPENDS gem_bookie_protocol gem_bookie_core gem_sim gem_proto gem_runtime RUNS 3000)
gem_fuzz_target(bookkeeper_request SOURCES fuzz_bookkeeper_request.c
    DEPENDS gem_proto gem_runtime)
gem_fuzz_target(bookkeeper_response SOURCES fuzz_bookkeeper_response.c
    DEPENDS gem_proto gem_runtime)
gem_fuzz_target(bookie_extent SOURCES fuzz_bookie_extent.c DEPENDS gem_bookie_store gem_runtime)
gem_fuzz_target(bookie_journal SOURCES fuzz_bookie_journal.c
    DEPENDS gem_bookie_journal gem_sim gem_runtime RUNS 3000)
gem_fuzz_target(bookie_records SOURCES fuzz_bookie_records.c
    DEPENDS gem_bookie_core gem_bookie_store gem_runtime)
gem_fuzz_target(bookie_shard_rule SOURCES fuzz_bookie_shard_rule.c
    DEPENDS gem_bookie_protocol gem_proto gem_runtime)
gem_fuzz_target(broker_access SOURCES fuzz_broker_access.c
    DEPENDS gem_broker_server gem_broker_auth gem_runtime RUNS 20000)
gem_fuzz_target(client_answers SOURCES fuzz_client_answers.c
    DEPENDS gem_client gem_sim gem_proto gem_runtime RUNS 3000)
gem_fuzz_target(config SOURCES fuzz_config.c DEPENDS gem_runtime)
gem_fuzz_target(entry_decoder SOURCES fuzz_entry_decoder.c
    DEPENDS gem_broker_handles gem_proto gem_runtime RUNS 20000)
gem_fuzz_target(proxy_header SOURCES fuzz_proxy_header.c DEPENDS gem_runtime)
gem_fuzz_target(issuer_documents SOURCES broker/fuzz_issuer_documents.c
    DEPENDS gem_broker_auth gem_client_core gem_runtime RUNS 5000)
gem_fuzz_target(token SOURCES fuzz_token.c DEPENDS gem_broker_auth gem_runtime)
gem_fuzz_target(packages SOURCES broker/fuzz_packages.c
    DEPENDS gem_broker_admin gem_runtime gem::jansson RUNS 20000)
gem_fuzz_target(object_profile SOURCES fuzz_object_profile.c DEPENDS gem_broker_objects gem_runtime)
gem_fuzz_target(object_xml SOURCES fuzz_object_xml.c DEPENDS gem_broker_objects gem_runtime)
gem_fuzz_target(fetch_wire SOURCES fuzz_fetch_wire.c DEPENDS gem_broker_fetch gem_proto gem_runtime)
gem_fuzz_target(owner_result SOURCES broker/fuzz_owner_result.c DEPENDS gem_broker_offsets gem_runtime)
gem_fuzz_target(lease_wire SOURCES broker/fuzz_lease_wire.c DEPENDS gem_broker_leases gem_runtime)
gem_fuzz_target(offset_segments SOURCES kafka/fuzz_offset_segments.c
    DEPENDS gem_broker_features gem_broker_forms gem_proto gem_runtime)
if(TARGET fuzz_offset_segments)
    target_link_options(fuzz_offset_segments PRIVATE -Wl,--wrap=managed_ledger_spans
        -Wl,--wrap=broker_stats_now_ms)
endif()
gem_fuzz_target(ledger_pages SOURCES broker/fuzz_ledger_pages.c
    DEPENDS gem_broker_managed gem_proto gem_runtime)
gem_fuzz_target(http_request SOURCES fuzz_http_request.c DEPENDS gem_runtime)
gem_fuzz_target(http_response SOURCES fuzz_http_response.c DEPENDS gem_runtime)
gem_fuzz_target(ledger_metadata SOURCES fuzz_ledger_metadata.c DEPENDS gem_proto gem_runtime)
gem_fuzz_target(meta_apply SOURCES fuzz_meta_apply.c
    DEPENDS gem_meta_tree gem_proto gem_runtime RUNS 300)
gem_fuzz_target(meta_command SOURCES fuzz_meta_command.c
    DEPENDS gem_meta_tree gem_proto gem_runtime)
gem_fuzz_target(meta_connection
    SOURCES fuzz_meta_connection.c ${PROJECT_SOURCE_DIR}/tests/unit/meta_zk/fake_replica.c
    DEPENDS gem_meta_zk gem_sim gem_proto gem_runtime RUNS 5000)
gem_fuzz_target(meta_peer_wire SOURCES fuzz_meta_peer_wire.c
    DEPENDS gem_meta_replica gem_proto gem_runtime)
gem_fuzz_target(offload SOURCES fuzz_offload.c
    DEPENDS gem_broker_offload gem_proto gem_runtime)
gem_fuzz_target(offload_fine SOURCES broker/fuzz_offload_fine.c DEPENDS gem_broker_offload gem_proto gem_runtime)
gem_fuzz_target(trace_records SOURCES broker/fuzz_trace_records.c ${PROJECT_SOURCE_DIR}/broker/http/trace/trace_ids.c
    DEPENDS gem_broker_features gem_proto gem_runtime)
gem_fuzz_target(tenant_report SOURCES broker/fuzz_tenant_report.c DEPENDS gem_broker_service gem_runtime)
gem_fuzz_target(keeper SOURCES broker/fuzz_keeper.c DEPENDS gem_keeper gem::jansson gem_runtime RUNS 3000)
gem_fuzz_target(cgroup SOURCES fuzz_cgroup.c DEPENDS gem_runtime)
gem_fuzz_target(definition SOURCES broker/fuzz_definition.c DEPENDS gem_broker_base gem_runtime gem::jansson)
gem_fuzz_target(half_record SOURCES broker/fuzz_half_record.c DEPENDS gem_broker_features gem_client gem_proto gem_runtime)
gem_fuzz_target(damage_list SOURCES runtime/fuzz_damage_list.c DEPENDS gem_runtime)
gem_fuzz_target(backup SOURCES broker/fuzz_backup.c DEPENDS gem_broker_restore gem_runtime)
gem_fuzz_target(pattern SOURCES fuzz_pattern.c DEPENDS gem_runtime)
gem_fuzz_target(filter SOURCES broker/fuzz_filter.c DEPENDS gem_broker_features gem_proto gem_runtime)
gem_fuzz_target(message_search SOURCES broker/fuzz_message_search.c DEPENDS gem_broker_admin gem_proto gem_runtime gem::jansson)
gem_fuzz_target(proxy_target SOURCES fuzz_proxy_target.c DEPENDS gem_broker_proxy gem_runtime)
gem_fuzz_target(proxy_census SOURCES broker/fuzz_proxy_census.c
    DEPENDS gem_broker_proxy gem_client gem_sim gem::jansson gem_runtime RUNS 2000)
gem_fuzz_target(short_texts SOURCES broker/fuzz_short_texts.c
    DEPENDS gem_broker_proxy gem_broker_mqtt gem_broker_features gem_broker_config gem_client
        gem::jansson gem_runtime RUNS 5000)
gem_fuzz_target(pulsar_frame SOURCES fuzz_pulsar_frame.c DEPENDS gem_proto gem_runtime)
gem_fuzz_target(level_record SOURCES broker/fuzz_level_record.c DEPENDS gem_broker_features gem_broker_managed gem_runtime)
gem_fuzz_target(reports SOURCES broker/fuzz_reports.c DEPENDS gem_broker_features gem_broker_replication gem_broker_topic gem_proto gem_runtime)
gem_fuzz_target(retries SOURCES broker/fuzz_retries.c DEPENDS gem_broker_features gem_broker_topic gem_proto gem_runtime)
gem_fuzz_target(split SOURCES broker/fuzz_split.c DEPENDS gem_broker_features gem_broker_topic gem_proto gem_runtime)
gem_fuzz_target(raft_message SOURCES fuzz_raft_message.c
    DEPENDS gem_meta_raft gem_proto gem_runtime)
gem_fuzz_target(zookeeper_files SOURCES fuzz_zookeeper_files.c DEPENDS gem_proto gem_runtime)
gem_fuzz_target(meta_import SOURCES fuzz_meta_import.c DEPENDS gem_meta_move gem_sim gem_proto gem_runtime RUNS 3000)
gem_fuzz_target(kafka_batch SOURCES kafka/fuzz_kafka_batch.c DEPENDS gem_broker_forms gem_proto gem_runtime)
gem_fuzz_target(kafka_configs SOURCES kafka/fuzz_kafka_configs.c DEPENDS gem_broker_kafka gem_broker_log_configs gem::jansson gem_runtime)
gem_fuzz_target(kafka_forms SOURCES kafka/fuzz_kafka_forms.c DEPENDS gem_broker_forms gem_proto gem_runtime)
gem_fuzz_target(kafka_message SOURCES kafka/fuzz_kafka_message.c DEPENDS gem_proto gem_runtime)
gem_fuzz_target(zookeeper_login SOURCES fuzz_zookeeper_login.c DEPENDS gem_proto gem_runtime)
gem_fuzz_target(kafka_assigned SOURCES kafka/fuzz_kafka_assigned.c DEPENDS gem_broker_kafka gem::jansson gem_runtime)
gem_fuzz_target(kafka_producers SOURCES kafka/fuzz_kafka_producers.c DEPENDS gem_broker_features gem_proto gem_runtime)
gem_fuzz_target(zookeeper_request SOURCES fuzz_zookeeper_request.c DEPENDS gem_proto gem_runtime)
gem_fuzz_target(stream_frames SOURCES fuzz_stream_frames.c DEPENDS gem_sim gem_runtime RUNS 3000)
gem_fuzz_target(websocket_frames SOURCES fuzz_websocket_frames.c
    DEPENDS gem_broker_websocket gem_runtime)
gem_fuzz_target(kafka_transactions SOURCES kafka/fuzz_kafka_transactions.c
    DEPENDS gem_broker_kafka gem_broker_txn_calls gem_broker_rpc gem_runtime)
gem_fuzz_target(json_load SOURCES json/fuzz_json_load.c DEPENDS gem::jansson gem_runtime RUNS 20000)
gem_fuzz_target(message_json
    SOURCES fuzz_message_json.c ${PROJECT_SOURCE_DIR}/cli/messages/message_json.c
        ${PROJECT_SOURCE_DIR}/cli/zk/zk_print.c
    DEPENDS gem_broker_base gem::jansson gem_proto gem_runtime)
gem_fuzz_target(kafka_groups SOURCES kafka/fuzz_kafka_groups.c DEPENDS gem_broker_kafka gem::jansson gem_runtime)
gem_fuzz_target(kafka_sasl SOURCES kafka/fuzz_kafka_sasl.c DEPENDS gem_broker_kafka gem::jansson gem_runtime)
gem_fuzz_target(nng_request SOURCES fuzz_nng_request.c
    DEPENDS gem_broker_nng gem_broker_base gem_proto gem_runtime)

gem_fuzz_target(mosquitto_import
    SOURCES mqtt/fuzz_mosquitto_import.c ${PROJECT_SOURCE_DIR}/cli/users/import_mosquitto.c
        ${PROJECT_SOURCE_DIR}/cli/users/mosquitto_conf.c
    DEPENDS gem::jansson gem_proto gem_runtime)
file(GLOB mqtt_targets CONFIGURE_DEPENDS mqtt/*.c)
list(FILTER mqtt_targets EXCLUDE REGEX "fuzz_mqtt_connection|fuzz_mosquitto")
foreach(source IN LISTS mqtt_targets)
    string(REGEX REPLACE ".*/fuzz_(.*)\\.c" "\\1" name "${source}")
    gem_fuzz_target(${name} SOURCES "${source}" DEPENDS gem_broker_mqtt gem_sim gem::jansson gem_proto gem_runtime)
endforeach()
gem_fuzz_target(rocketmq_convert
    SOURCES rocketmq/fuzz_rocketmq_convert.c DEPENDS gem_broker_rocketmq gem_sim gem_proto gem_runtime)
target_link_options(fuzz_rocketmq_convert PRIVATE -Wl,--wrap=broker_service_message_size_max)
gem_fuzz_target(mqtt_connection
    SOURCES mqtt/fuzz_mqtt_connection.c ../unit/mqtt_front/echo_session.c ../unit/mqtt_front/rig.c
    DEPENDS gem_broker_mqtt gem_sim gem::jansson gem_proto gem_runtime RUNS 5000)

set(stage_sources broker/stage.c ../sim/ledger/founder.c ../sim/ledger/nodes.c ../sim/ledger/stack.c)
set(stage_libraries gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger
    gem_bookie_node gem_meta_node gem_meta_client gem_sim gem::jansson gem_proto gem_runtime)
file(GLOB conversation_sources CONFIGURE_DEPENDS conversation/*.c)
gem_fuzz_target(conversation RUNS 50
    SOURCES ${conversation_sources} ${stage_sources} DEPENDS ${stage_libraries})
foreach(name managed_cursor_copy_position_properties proto_pb_decode broker_remote_call_start
        broker_remote_answer broker_own_log_append mqtt_entry_decode)
    target_link_options(fuzz_conversation PRIVATE -Wl,--wrap=${name})
endforeach()
foreach(name cmp8 const_cmp1 const_cmp4 const_cmp8)
    target_link_options(fuzz_conversation PRIVATE -Wl,--wrap=__sanitizer_cov_trace_${name})
endforeach()
gem_fuzz_target(amqp_connection RUNS 100
    SOURCES amqp/connection/fuzz_connection.c amqp/connection/script.c ${stage_sources}
    DEPENDS ${stage_libraries})
file(GLOB amqp_targets CONFIGURE_DEPENDS amqp/fuzz_*.c)
foreach(source IN LISTS amqp_targets)
    string(REGEX REPLACE ".*/fuzz_(amqp_)?(.*)\\.c" "amqp_\\2" name "${source}")
    gem_fuzz_target(${name} SOURCES "${source}" DEPENDS gem_broker_amqp gem_sim gem::jansson gem_proto gem_runtime)
endforeach()
gem_fuzz_target(rocketmq_frame SOURCES rocketmq/fuzz_rocketmq_frame.c DEPENDS gem_proto gem_runtime)
