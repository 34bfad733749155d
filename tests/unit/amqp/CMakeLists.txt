# The codec of AMQP and parts of the listener. Each file is a program, so it may replace functions.
file(GLOB sources CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" test_*.c)
foreach(source IN LISTS sources)
    string(REGEX REPLACE "test_(.*)\\.c" "\\1" name "${source}")
    gem_unit_test(amqp_${name} SOURCES "${source}"
        DEPENDS gem_broker_amqp gem_sim gem::jansson gem_proto gem_runtime)
endforeach()
