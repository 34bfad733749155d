# The one executable.
include(Version)

gem_program(geminga ""
    cmd_config.c cmd_context.c cmd_init.c cmd_tokens.c cmd_version.c main.c memory.c
    init_files.c init_secrets.c init_store.c init_texts.c
    admin/admin_commands.c admin/admin_complete.c admin/admin_deletions.c admin/admin_lookups.c
    admin/admin_messages.c admin/admin_offload.c admin/admin_offload_scan.c admin/admin_output.c
    admin/admin_policy_commands.c admin/admin_session.c admin/admin_topic_commands.c admin/admin_words.c
    admin/admin_trace.c
    admin/admin_choice.c admin/admin_help.c admin/admin_help_texts.c admin/cmd_admin.c
    admin/admin_amqp.c admin/admin_amqp_commands.c
    admin/admin_kafka.c admin/admin_kafka_commands.c
    admin/admin_mqtt.c admin/admin_mqtt_commands.c
    admin/admin_half_commands.c admin/admin_dead_letters.c admin/admin_queue_commands.c admin/admin_queue_settings.c
    apply/amqp_kinds.c apply/changes.c apply/cluster.c apply/cmd_apply.c apply/document.c apply/file.c
    apply/guards.c apply/items.c apply/kinds.c apply/policy_kinds.c apply/requests.c
    backup/cmd_backup.c backup/cmd_backup_check.c
    backup/deleted_topics.c
    backup/opened_backup.c backup/topic_commits.c backup/topic_policies.c
    backup/group_offsets.c backup/log_replay.c
    backup/topic_copy.c backup/topics_from_backup.c
    backup/cmd_restore_status.c backup/restore_dir.c
    backup/cmd_restore.c backup/cmd_restore_adopt.c backup/cmd_restore_topics.c backup/topics_plan.c
    bookie/bookie_cluster.c bookie/bookie_commands.c bookie/bookie_cookie.c bookie/bookie_decommission.c
    bookie/bookie_drain.c bookie/bookie_dump_journal.c bookie/bookie_ledgers.c bookie/bookie_metadata.c
    bookie/bookie_rebuild.c bookie/bookie_remote.c bookie/bookie_stored.c bookie/bookie_tool.c
    bookie/bookie_verify.c bookie/bookie_wire.c bookie/entry_print.c bookie/ledger_print.c
    keeper/cmd_keeper.c keeper/keeper_act.c keeper/keeper_api.c keeper/keeper_disks.c keeper/keeper_ledgers.c
    keeper/keeper_secret.c keeper/keeper_set.c keeper/keeper_start.c keeper/keeper_tier.c
    messages/cmd_consume.c messages/cmd_produce.c messages/message_print.c messages/transaction_run.c
    messages/message_choice.c messages/message_files.c messages/message_json.c
    migrate/cmd_migrate.c migrate/plan.c migrate/plan_brokers.c migrate/plan_files.c migrate/plan_metadata.c
    migrate/plan_steps.c migrate/plan_tree.c migrate/schemas.c
    perf/cmd_perf.c perf/perf_check.c perf/perf_consume.c perf/perf_stats.c perf/perf_produce.c
    perf/perf_payloads.c perf/perf_topics.c perf/perf_transactions.c
    perf/mqtt_device.c perf/mqtt_fleet.c perf/mqtt_run.c perf/mqtt_traffic.c perf/perf_mqtt.c
    perf/amqp_client.c perf/amqp_replies.c perf/amqp_run.c perf/amqp_traffic.c perf/perf_amqp.c perf/perf_load.c
    perf/canary_brokers.c perf/canary_checks.c perf/canary_count.c perf/canary_probe.c perf/perf_canary.c
    region/cmd_export.c region/export_ledger.c region/export_sessions.c region/export_topic.c
    region/cmd_region.c region/region.c
    region/cmd_status.c region/status_view.c
    region/cmd_standby.c region/cmd_switch.c region/cmd_promote.c
    region/pair_call.c region/pair_view.c
    servers/broker_login.c servers/broker_stores.c servers/open_ports.c
    servers/cmd_autorecovery.c servers/cmd_bookie.c servers/cmd_broker.c servers/cmd_meta.c
    servers/cmd_mqtt_front.c
    servers/cmd_proxy.c
    servers/standalone_listeners.c servers/process.c servers/stateless.c
    servers/cmd_standalone.c servers/loops.c servers/meta_commands.c servers/meta_members.c servers/serving.c
    servers/meta_move.c servers/meta_waits.c
    servers/changed_defaults.c
    status/bundle.c status/bundle_mask.c status/bundle_tar.c
    servers/sizing.c servers/standalone.c servers/standalone_bookie.c servers/standalone_options.c
    shared/client_conf.c shared/http_fetch.c shared/log_options.c shared/own_flags.c shared/command.c shared/pulsar_auth.c shared/pulsar_run.c
    shared/client_conf_file.c shared/machine.c shared/standby_key.c shared/unknown_word.c
    status/cmd_doctor.c status/cmd_status.c status/doctor_host.c status/doctor_server.c
    status/status_ask.c status/status_json.c status/status_view.c
    shared/password.c users/cmd_import.c users/cmd_rules.c users/cmd_users.c users/import.c users/users.c
    users/import_rabbitmq.c
    users/import_mosquitto.c users/mosquitto_conf.c
    users/import_kafka.c users/kafka_source.c
    topics/cmd_groups.c topics/cmd_topics.c topics/group_changes.c topics/groups.c topics/survey.c
    topics/topic_changes.c topics/view.c
    zk/cmd_zk.c zk/zk_commands.c zk/zk_print.c zk/zk_session.c zk/zk_words.c)
gem_ban_calls(geminga)
gem_administrative(geminga EXCEPT "^(bookie|messages|perf)/")
# `geminga init --hosts` recognizes the package's sample files by their MD5 sums.
foreach(sample zoo.cfg bookkeeper.conf broker.conf standalone.conf)
    set(path "${PROJECT_SOURCE_DIR}/packaging/conf/${sample}")
    file(MD5 "${path}" sum)
    string(APPEND sample_sums "${sum},")
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${path}")
endforeach()
set_source_files_properties(init_files.c PROPERTIES COMPILE_DEFINITIONS "INIT_SAMPLE_SUMS=\"${sample_sums}\"")
gem_version_header(geminga)
gem_link(geminga gem_keeper gem_broker_health gem_broker_proxy gem_broker_mqtt_front gem_broker_node gem_autorecovery gem_bookie_repairer gem_bookie_node gem_meta_node gem_meta_client gem_client
    gem_runtime)
target_link_libraries(geminga PRIVATE gem::yaml)
target_link_options(geminga PRIVATE ${GEMINGA_LTO_LINK})
if(TARGET gem::jemalloc)
    # Named by nobody, wanted by everybody: it replaces malloc.
    target_link_options(geminga PRIVATE
        "LINKER:--push-state,--no-as-needed,${GEMINGA_JEMALLOC_LIBRARY},--pop-state")
endif()
# ./test builds single targets, and gets the checks this way. ./run in a fresh clone does not wait for them.
if(TARGET checks AND GEMINGA_TESTS STREQUAL "ON")
    add_dependencies(geminga checks)
endif()
