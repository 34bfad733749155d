gem_unit_test(broker_expiry SOURCES entries.c test_deadline.c test_mover_entry.c test_mover_targets.c
    DEPENDS gem_broker_features gem_client gem_proto gem_runtime)
