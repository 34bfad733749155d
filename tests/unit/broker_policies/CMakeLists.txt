gem_unit_test(broker_policies SOURCES test_topic_policies.c test_effects.c test_policies.c test_values.c
    DEPENDS gem_broker_admin gem_broker_policies gem_broker_config gem_broker_topic gem_runtime)
