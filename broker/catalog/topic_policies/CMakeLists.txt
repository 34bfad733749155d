# Policies of single topics in the system topic __change_events.
gem_library(gem_broker_topic_policies SOURCES event.c event_schema.c in_force.c migration.c reader.c record.c
        table.c topic_policies.c writer.c
    DEPENDS gem_broker_avro gem_broker_forms gem_broker_policies gem_broker_schemas gem_client gem_meta_client gem_runtime gem_broker_base gem::jansson)
