gem_unit_test(broker_auth SOURCES test_base64.c test_grants.c test_key_set.c test_origins.c test_passwords.c test_rules.c
    DEPENDS gem_broker_auth gem_broker_topic gem_runtime)
