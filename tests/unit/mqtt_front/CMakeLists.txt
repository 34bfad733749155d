# The front of the MQTT listener, on the simulator and without shards.
gem_unit_test(mqtt_front SOURCES echo_session.c rig.c test_front.c
    DEPENDS gem_broker_mqtt gem_sim gem::jansson gem_proto gem_runtime)
