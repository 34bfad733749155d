# Which broker has which topics.
gem_library(gem_broker_owners SOURCES adoption.c aside.c bundle_ranges.c bundle.c bundles.c claim.c groups.c hand_over.c liveness.c peers.c owners.c registration.c rule_records.c unit_bundle.c units.c unit_split.c unit_watch.c
    DEPENDS gem_broker_units gem_broker_config gem_broker_load gem_broker_topic gem_ledger gem_meta_client gem_runtime gem_broker_base gem::jansson)
