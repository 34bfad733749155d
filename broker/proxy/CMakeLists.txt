# The proxy in front of the brokers.
gem_library(gem_broker_proxy
    SOURCES
        admission.c discovery.c client.c config.c directory.c frames.c link.c login.c lookups.c metrics.c options.c
        proxy.c relay.c session.c shard.c target.c tunnel.c unsupported_keys.c users.c web.c web_call.c web_forward.c
    DEPENDS gem_broker_service gem_broker_auth gem_broker_config gem_broker_base gem_client gem_proto gem_runtime gem::jansson)
