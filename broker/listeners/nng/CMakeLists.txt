# The listener for programs that use nng.
gem_library(gem_broker_nng
    SOURCES broadcasting.c calls.c handles.c key_waits.c listener.c publishing.c push_flow.c receiving.c reply.c request.c
        settings.c users.c
    DEPENDS gem_broker_handles gem_broker_reach gem_broker_service gem_broker_config gem_broker_base gem_proto gem_runtime)
