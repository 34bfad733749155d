gem_unit_test(broker_definitions SOURCES test_record.c test_settle.c
    DEPENDS gem_broker_definitions gem_broker_base gem_runtime gem::jansson)
