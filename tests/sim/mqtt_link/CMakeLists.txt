# Both ends of the MQTT link, with calls that are delayed, lost and repeated.
gem_sim_test(mqtt_link SOURCES calls.c test_link.c
    DEPENDS gem_broker_mqtt gem_sim gem::jansson gem_proto gem_runtime)
