gem_unit_test(broker_placement SOURCES cluster.c model.c test_averages.c test_cluster.c test_host_usage.c test_levelling.c test_placement.c test_rules.c test_shedding.c test_splitting.c test_spreading.c
    DEPENDS gem_broker_load_manager gem_runtime)
