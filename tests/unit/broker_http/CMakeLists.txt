gem_unit_test(broker_http SOURCES test_access.c test_namespace_removal.c test_otlp.c test_positions.c test_scrapes.c
        test_package_store.c test_telemetry.c
    DEPENDS gem_test_lib gem_sim gem_broker_admin gem_broker_config gem_broker_topic gem_runtime)
if(TARGET unit_broker_http)
    foreach(name admin_delete admin_list admin_update broker_service_tables broker_subscription_skip
            broker_table_edit_start managed_cursor_flush rt_machine_environment topic_cursor topic_refuse topic_run)
        target_link_options(unit_broker_http PRIVATE -Wl,--wrap=${name})
    endforeach()
endif()
