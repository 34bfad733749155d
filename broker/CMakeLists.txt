# Used by all folders.
gem_library(gem_broker_base
    SOURCES definition.c half_names.c json.c messaging.c names.c partitions.c pulsar_codes.c recovery.c refusal.c schema.c settings.c shards.c
        topic_identity.c turns.c typed_names.c
    DEPENDS gem_meta_client gem_proto gem_runtime gem::jansson)

gem_folders(forms storage config auth cluster catalog topic balancer parts coordinators service backup standby health listeners http node proxy mqtt_front)
