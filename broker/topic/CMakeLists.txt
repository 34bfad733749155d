# Topics: their log, subscriptions and producers, and who gets what.
gem_library(gem_broker_topic
    SOURCES
        admission.c
        bundle_loading.c
        chunks.c
        closing.c
        deleted/keeping.c
        deleted_partitions.c
        delivery.c
        departures.c
        dispatch.c
        entry.c
        entry_properties.c
        events.c
        bundle_closing.c
        first_ready_consumer.c
        key_stats.c
        keys.c
        limits.c
        loading.c
        log_rules.c
        messages.c
        topic_policies.c
        feature.c
        pieces.c
        place.c
        properties.c
        non_persistent.c
        slot_index.c
        publish.c
        pulsar_form.c
        ordinal_set.c
        ordinal_queue.c
        rate.c
        read_window.c
        search.c
        stats.c
        subscribing.c
        subscription/acknowledging.c
        subscription/active_consumer.c
        subscription/consumers.c
        subscription/progress.c
        subscription/redelivery.c
        subscription/mirror.c
        subscription/mixed_keys.c
        subscription/oversized.c
        subscription/subscription.c
        subscription/unclaimed.c
        ready_consumers.c
        topic.c
        topics.c
        trimming.c
        blocked_reason.c
    DEPENDS gem_broker_schemas gem_broker_auth gem_broker_topic_policies gem_broker_owners gem_broker_policies gem_broker_managed gem_ledger gem_bookie_client gem_meta_client
        gem_broker_log_configs gem_proto gem_runtime
        gem_broker_storage gem_broker_forms gem_broker_base gem::jansson)
gem_planted_bugs(gem_broker_topic subscribing.c subscription/consumers.c subscription/redelivery.c)
