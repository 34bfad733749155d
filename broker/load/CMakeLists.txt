# Distributes bundles over the brokers by load. The first library decides, the second one measures and acts.
gem_library(gem_broker_load SOURCES averages.c cluster.c host_usage.c isolation.c levelling.c moves.c placement.c rounds.c rules.c settings.c
    shedding.c splitting.c
    DEPENDS gem_runtime gem_broker_base gem::jansson)
gem_library(gem_broker_load_manager SOURCES history.c manager.c measuring.c
    DEPENDS gem_broker_load gem_broker_owners gem_broker_topic gem_runtime gem_broker_base gem::jansson)
