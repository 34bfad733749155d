# The coordinators of consumer groups that store offsets.
gem_library(gem_broker_groups
    SOURCES arrivals.c changes.c coordinator.c formats.c groups.c mirroring.c probing.c topics.c upkeep.c
    DEPENDS gem_broker_mirrors gem_broker_offsets gem_broker_rpc gem_broker_service gem_broker_config gem_runtime gem::jansson)
