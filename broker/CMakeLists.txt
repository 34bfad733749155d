# Used by all other folders.
gem_library(gem_broker_base
    SOURCES names/mqtt_filters.c names/staging_topics.c names/topic.c names/user_input.c
        records/definition.c records/follower.c records/partitions.c records/recovery.c records/topic_identity.c records/tree_walk.c
        types/admin_reply.c types/messaging.c types/pulsar_codes.c types/refusal.c types/schema.c types/topic_loop.c types/topic_settings.c
    DEPENDS gem_meta_client gem_proto gem_runtime)

gem_folders(forms storage config auth cluster catalog topic balancer features coordinators service backup standby health listeners http node proxy mqtt_front)
