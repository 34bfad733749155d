gem_unit_test(broker_policies SOURCES test_topic_policies.c test_effects.c test_evidence.c test_policies.c test_values.c
    test_namespaces.c ../meta_client/fake.c ../meta_client/stage.c
    DEPENDS gem_broker_policies gem_broker_config gem_broker_topic gem_meta_client gem_sim gem_proto gem_runtime)
if(TARGET unit_broker_policies)
    set_source_files_properties(test_evidence.c PROPERTIES COMPILE_DEFINITIONS TESTS_FOLDER="${PROJECT_SOURCE_DIR}/tests")
endif()
