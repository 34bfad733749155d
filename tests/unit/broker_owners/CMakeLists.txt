gem_unit_test(broker_owners SOURCES test_bundles.c test_claim.c test_registration.c test_verdict.c
    DEPENDS gem_broker_reach gem_broker_owners gem_broker_config gem_broker_topic gem_runtime)
