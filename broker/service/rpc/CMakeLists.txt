# Calls between brokers.
gem_library(gem_broker_rpc
    SOURCES brokers.c broadcast.c fan_out.c frames.c remote.c remote_wire.c retry.c stream_client.c stream_server.c
    DEPENDS gem_broker_machines gem_broker_service gem_broker_topic gem_client_core gem_proto gem_runtime gem::jansson)
