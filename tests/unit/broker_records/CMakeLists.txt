# The helpers that read records, against the scripted servers of the metadata client's tests.
gem_unit_test(broker_records
    SOURCES test_follower.c test_tree_walk.c ../meta_client/fake.c ../meta_client/stage.c
    DEPENDS gem_broker_base gem_meta_client gem_sim gem_proto gem_runtime)
