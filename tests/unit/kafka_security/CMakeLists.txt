gem_unit_test(kafka_security SOURCES test_endpoints.c test_sasl.c DEPENDS gem_broker_kafka gem::jansson gem_runtime)
