# The pure parts of MQTT: its codec and those of the listener.
file(GLOB sources CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" *.c)
gem_unit_test(mqtt SOURCES ${sources} DEPENDS gem_broker_mqtt gem::jansson gem_proto gem_runtime)
