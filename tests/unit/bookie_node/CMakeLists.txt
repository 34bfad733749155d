# Whole bookies with their metadata service, in the simulator.
gem_unit_test(bookie_node
    SOURCES test_admin_json.c test_config.c test_cookies.c test_damage.c test_disks.c test_http_access.c test_drill.c test_identity.c test_histories.c test_migration.c test_order.c test_registration.c test_loss_check.c cluster.c
        cluster_ask.c
    DEPENDS gem_bookie_node gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)
