gem_unit_test(broker_node SOURCES test_listener_keys.c test_rate_shares.c test_standby_formats.c test_storage.c
    DEPENDS gem_test_lib gem_broker_node gem_sim gem_runtime)
