gem_unit_test(broker_filters SOURCES entries.c test_cut.c test_expression.c
    DEPENDS gem_broker_features gem_proto gem_runtime)
