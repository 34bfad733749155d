gem_unit_test(kafka_groups SOURCES test_classic.c test_formats.c DEPENDS gem_broker_kafka gem::jansson gem_runtime)
