gem_unit_test(broker_retries SOURCES test_retry_record.c test_retry_schedule.c test_retry_table.c
    DEPENDS gem_broker_features gem_broker_topic gem_proto gem_runtime)
