gem_unit_test(broker_offload
    SOURCES test_backup_format.c test_custody.c test_fine_index.c test_format.c test_places.c
        test_restore_tree.c test_settings.c
    DEPENDS gem_broker_restore gem_broker_offload gem_broker_forms gem_proto gem_runtime)
