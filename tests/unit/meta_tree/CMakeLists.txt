# The replicated tree, on the real machine and on the simulated one.
gem_unit_test(meta_tree
    SOURCES test_acl.c test_apply.c test_apply_multi.c test_apply_order.c test_apply_random.c
        test_apply_put.c test_apply_session.c test_command.c test_node_record.c test_quota.c test_read.c
        test_read_worker.c
        test_session_table.c test_store.c test_store_crash.c
        applier.c model.c stage.c ${PROJECT_SOURCE_DIR}/tests/sim/machine/disk_world.c
    DEPENDS gem_meta_tree gem_sim gem_proto gem_runtime)
