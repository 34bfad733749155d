# Pulsar's WebSocket API.
gem_library(gem_broker_websocket SOURCES connection.c consumer.c delivered.c messages.c producer.c query.c websocket.c
    DEPENDS gem_broker_handles gem_broker_reach gem_broker_service gem_broker_base gem_proto gem_runtime gem::jansson)
