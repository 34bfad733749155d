gem_unit_test(broker_front
    SOURCES test_shards.c test_forwarded_client.c test_route.c
    DEPENDS gem_broker_front gem_broker_server gem_broker_features gem_broker_compaction gem_broker_topic gem_proto gem_runtime)
