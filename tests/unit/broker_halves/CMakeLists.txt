gem_unit_test(broker_halves SOURCES test_items.c test_names.c test_record.c test_table.c
    DEPENDS gem_broker_features gem_client gem_proto gem_runtime)
