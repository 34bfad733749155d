gem_unit_test(broker_replication SOURCES test_cluster_data.c test_markers.c test_memory_share.c test_policy.c test_reports.c
    DEPENDS gem_broker_features gem_broker_replication gem_broker_topic gem_proto gem_runtime)
