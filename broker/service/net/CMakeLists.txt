# The ports and connections of listeners.
gem_library(gem_broker_net
    SOURCES conn.c endpoints.c http_port.c ports.c stop.c
    DEPENDS gem_broker_service gem_runtime)
