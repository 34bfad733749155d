# Listing, creating, configuring and deleting topics.
gem_library(gem_broker_manage
    SOURCES
        branches.c
        bulk_end.c
        creation.c
        deletion.c
        emptiness.c
        errors.c
        grants.c
        growth.c
        job.c
        listing.c
        manage.c
        management.c
        namespaces.c
        new_topics.c
        owner.c
        peer_credentials.c
        peer_request.c
        offload_policy.c
        policy_check.c
        policy_rules.c
        properties.c
        queue_topics.c
        remote_partitions.c
        shadow_source.c
        shared_deletion.c
        steps.c
        stored_policies.c
        topic_cleanup.c
        topic_policies.c
        topic_walk.c
        table_edits.c
        user_removal.c
    DEPENDS gem_broker_service gem_broker_auth gem_broker_config gem_broker_owners gem_broker_features gem_broker_schemas gem_broker_topic
        gem_broker_topic_policies gem_meta_client gem_runtime gem::jansson)
gem_administrative(gem_broker_manage)
