gem_unit_test(broker_split SOURCES test_levels.c test_splitter.c
    DEPENDS gem_test_lib gem_broker_features gem_broker_topic gem_proto gem_runtime)
