gem_unit_test(kafka_assigned
    SOURCES test_assignors.c test_leases.c test_reconcile.c test_values.c
    DEPENDS gem_broker_kafka gem_broker_leases gem::jansson gem_runtime)
