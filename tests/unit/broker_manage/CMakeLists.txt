gem_unit_test(broker_manage SOURCES test_bulk_end.c test_credentials.c test_errors.c test_peer_answers.c
    test_shadow_source.c test_stopping.c
    DEPENDS gem_test_lib gem_sim gem_broker_manage gem_broker_config gem_broker_topic gem_runtime)
if(TARGET unit_broker_manage)
    foreach(name broker_owners_own_topic broker_topic_end broker_topic_get manage_permit)
        target_link_options(unit_broker_manage PRIVATE -Wl,--wrap=${name})
    endforeach()
endif()
