gem_unit_test(kafka_topics SOURCES test_configs.c DEPENDS gem_broker_kafka gem_broker_log_configs gem::jansson gem_runtime)
