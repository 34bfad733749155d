# What holds for topics: policies of namespaces, and options that change while the broker runs.
gem_library(gem_broker_policies SOURCES apply.c defaults.c dynamic.c policies.c namespaces.c topic_claims.c values.c
    DEPENDS gem_broker_config gem_broker_topic gem_ledger gem_meta_client gem_runtime gem_broker_base gem::jansson)
