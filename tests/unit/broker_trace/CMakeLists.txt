gem_unit_test(broker_trace
    SOURCES test_chapter.c test_history_record.c test_ids.c test_keys.c ${PROJECT_SOURCE_DIR}/broker/http/trace/trace_ids.c
    DEPENDS gem_broker_features gem_proto gem_runtime)
