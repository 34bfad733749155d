gem_folders(objects log offload backup)

gem_library(gem_broker_storage SOURCES shared_store.c storage.c topic_creation.c
    DEPENDS gem_broker_restore gem_broker_offload gem_broker_managed gem_ledger gem_bookie_client gem_meta_client gem_runtime
        gem_broker_base gem::jansson)
