gem_unit_test(broker_forms SOURCES samples.c test_conversions.c test_copies.c test_framing.c test_produced.c
    DEPENDS gem_broker_forms gem_proto gem_runtime)
