# The output of commands. No library contains the files of the executable, so this test compiles
# them itself.
gem_unit_test(cli
    SOURCES test_admin_words.c test_escape.c test_perf_check.c test_print.c test_health.c test_status.c ${PROJECT_SOURCE_DIR}/cli/status/status_view.c ${PROJECT_SOURCE_DIR}/cli/admin/admin_commands.c ${PROJECT_SOURCE_DIR}/cli/admin/admin_topic_commands.c
        ${PROJECT_SOURCE_DIR}/cli/admin/admin_policy_commands.c ${PROJECT_SOURCE_DIR}/cli/admin/admin_words.c ${PROJECT_SOURCE_DIR}/cli/bookie/entry_print.c ${PROJECT_SOURCE_DIR}/cli/bookie/ledger_print.c
        ${PROJECT_SOURCE_DIR}/cli/perf/perf_check.c
        ${PROJECT_SOURCE_DIR}/cli/admin/admin_half_commands.c
        ${PROJECT_SOURCE_DIR}/cli/admin/admin_amqp_commands.c
        ${PROJECT_SOURCE_DIR}/cli/admin/admin_kafka_commands.c
        ${PROJECT_SOURCE_DIR}/cli/admin/admin_mqtt_commands.c
        ${PROJECT_SOURCE_DIR}/cli/admin/admin_queue_commands.c
        test_canary_count.c ${PROJECT_SOURCE_DIR}/cli/perf/canary_count.c
        test_topics_plan.c ${PROJECT_SOURCE_DIR}/cli/backup/topics_plan.c
        test_loops.c ${PROJECT_SOURCE_DIR}/cli/servers/loops.c
        test_perf_payloads.c ${PROJECT_SOURCE_DIR}/cli/perf/perf_payloads.c
        test_zk_words.c ${PROJECT_SOURCE_DIR}/cli/zk/zk_words.c ${PROJECT_SOURCE_DIR}/cli/zk/zk_print.c
        test_admin_help.c test_client_conf.c test_message_json.c
        ${PROJECT_SOURCE_DIR}/cli/admin/admin_choice.c ${PROJECT_SOURCE_DIR}/cli/admin/admin_help.c
        ${PROJECT_SOURCE_DIR}/cli/admin/admin_help_texts.c ${PROJECT_SOURCE_DIR}/cli/messages/message_json.c
        ${PROJECT_SOURCE_DIR}/cli/shared/client_conf.c ${PROJECT_SOURCE_DIR}/cli/shared/client_conf_file.c
        ${PROJECT_SOURCE_DIR}/cli/shared/command.c ${PROJECT_SOURCE_DIR}/cli/status/status_json.c
    DEPENDS gem_broker_health gem_broker_topic gem_client gem_proto gem_runtime)
