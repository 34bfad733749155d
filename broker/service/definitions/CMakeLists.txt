# Definitions that travel between clusters.
gem_library(gem_broker_definitions
    SOURCES access_kinds.c definitions.c intake.c workers.c namespace_kinds.c owner_kind.c peers.c settle.c space.c
        subject.c subscription_kind.c survey.c table.c topic_kinds.c withdrawal.c
    DEPENDS gem_broker_documents gem_broker_manage gem_broker_service gem_broker_features gem_broker_auth gem_client gem_runtime gem::jansson)
gem_administrative(gem_broker_definitions)
